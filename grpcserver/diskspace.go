package grpcserver

import (
	"dlm/internal/memberid"
	"dlm/replica"
)

// tellDisk records and logs a change in how full the disk is (its level), which determines which
// requests are refused.
func (s *Server) tellDisk(d replica.Disk) {
	s.noInodes.Store(d.LacksInodes)
	s.noRoom.Store(d.Level == replica.DiskFull)
	args := []any{
		"dir", s.opts.Dir, "free_bytes", d.Free, "reserve_bytes", d.Reserve, "log_bytes", d.Log, "lacks_inodes", d.LacksInodes,
	}
	switch {
	case d.Level == replica.DiskOK:
		s.opts.Logger.Info("the disk has free space again: all requests are accepted", args...)
	case d.Level == replica.DiskTight && d.LacksInodes:
		s.opts.Logger.Warn("the disk has few inodes left: new files are refused until some are deleted", args...)
	case d.Level == replica.DiskTight:
		s.opts.Logger.Warn("the disk is nearly full: appends are refused until space is freed", args...)
	case d.Level == replica.DiskLow:
		s.opts.Logger.Warn("the disk is full: appends, new sessions and acquires are refused; renewals, releases and closes use the log's remaining space", args...)
	default:
		s.opts.Logger.Error("the disk and the log are full: all requests are refused until space is freed", args...)
	}
}

// tellMove logs that this leader has decided to transfer leadership, and counts the transfer if its
// disk is the reason.
func (s *Server) tellMove(to uint64, reason string) {
	log := s.opts.Logger.With("reason", reason, "member", memberid.Format(to))
	switch reason {
	case "blocked":
		log.Warn("giving up leadership: this server's log entries reach no quorum, but another member's would; check the network and the disks")
	case "starved":
		log.Warn("transferring leadership: this server gets too little CPU time; check its CPU limit and the other processes on its machine")
	case "spare":
		log.Info("transferring leadership, to give this server's vote back to a member that has returned")
	default:
		s.metrics.CountDiskTransfer(reason)
		log.Warn("transferring leadership to a member with a better disk", "dir", s.opts.Dir)
	}
}
