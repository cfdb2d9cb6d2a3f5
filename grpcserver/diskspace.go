package grpcserver

import (
	"dlm/grpcserver/internal/startup"
	"dlm/replica"
)

// tellDisk logs each change of the disk's room: what is refused from now on, and when that is over.
func (s *Server) tellDisk(d replica.Disk) {
	s.noRoom.Store(d.Level == replica.DiskFull)
	args := []any{"dir", s.opts.Dir, "free_bytes", d.Free, "reserve_bytes", d.Reserve, "log_bytes", d.Log}
	switch d.Level {
	case replica.DiskOK:
		s.opts.Logger.Info("the disk has free space again: all requests are accepted", args...)
	case replica.DiskTight:
		s.opts.Logger.Warn("the disk is nearly full: appends are refused until space is freed", args...)
	case replica.DiskLow:
		s.opts.Logger.Warn("the disk is full: appends, new sessions and acquires are refused; renewals, releases and closes use the log's remaining space", args...)
	case replica.DiskFull:
		s.opts.Logger.Error("the disk and the log are full: all requests are refused until space is freed", args...)
	}
}

// tellDiskMove logs and counts that this leader hands over because of its disk.
func (s *Server) tellDiskMove(to uint64, reason string) {
	s.metrics.diskMoves.WithLabelValues(reason).Inc()
	s.opts.Logger.Warn("transferring leadership to a member with a better disk", "reason", reason, "member", startup.MemberName(to), "dir", s.opts.Dir)
}
