package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/observe"
)

const (
	// freedWithin is how long a deleted file may stay on a disk that is short of space.
	freedWithin = 4 * time.Second
	// freedAtRestWithin is the same for a disk that has space.
	freedAtRestWithin = time.Minute
	// spaceNoticedWithin is how long a node may take to measure its disk again, behind slow tasks.
	spaceNoticedWithin = 10 * time.Second
)

func shortOfSpace(s observe.Server) bool {
	if !s.Up() {
		return false
	}
	_, low := s.SpaceLevel()
	return low
}

// fullDiskChecker checks G10. A request is refused for lack of space only if the disk was recently
// full; for an append, that may be another member's disk. A request that renews or releases is refused
// only if the log itself could not be written. The repeat of a granted acquire never is (G8).
type fullDiskChecker struct {
	*Suite
	essential map[[2]uint64]bool // by session and sequence: it renews or releases
	appends   map[[2]uint64]bool // likewise: it is an append in some instance of the session
}

func watchFullDisks(s *Suite) {
	c := &fullDiskChecker{s, map[[2]uint64]bool{}, map[[2]uint64]bool{}}
	s.On.RequestSent.Subscribe(func(r observe.Request) { c.requestSent(r.Request) })
	s.On.NaiveRequestSent.Subscribe(c.requestSent)
	s.On.AnswerSent.Subscribe(c.answerSent)
}

// requestSent marks a sequence as essential only if it is so in all instances of the session, because
// a refusal does not name the instance.
func (c *fullDiskChecker) requestSent(r *dlmv1.Request) {
	id := [2]uint64{r.GetSession(), r.GetSequence()}
	switch r.GetOp().(type) {
	case *dlmv1.Request_KeepAlive, *dlmv1.Request_Renew,
		*dlmv1.Request_Release, *dlmv1.Request_Close, *dlmv1.Request_Cancel:
		if _, seen := c.essential[id]; !seen {
			c.essential[id] = true
		}
	default:
		c.essential[id] = false
	}
	if r.GetAppend() != nil {
		c.appends[id] = true
	}
}

func (c *fullDiskChecker) isEssential(a *dlmv1.Answer) bool {
	return a.GetSequence() != 0 && c.essential[[2]uint64{a.GetSession(), a.GetSequence()}]
}

func (c *fullDiskChecker) answerSent(a observe.ServerAnswer) {
	switch level, low := a.Server.SpaceLevel(); {
	case a.GetReason() == dlmv1.Reason_REASON_DISK_FULL:
		c.Count("refused on a disk that is " + level)
		c.checkRefusal(a.Server, a.Answer)
	case low && a.GetIndex() != 0 && c.isEssential(a.Answer):
		c.Checked("G10 reserve")
		c.Count("renewed or given back on a disk that is " + level)
	}
}

func (c *fullDiskChecker) checkRefusal(s observe.Server, a *dlmv1.Answer) {
	c.Checked("G10 disk full")
	if a.GetIndex() != 0 {
		c.Fail("G4", "a refusal for lack of space says that it is logged: %v", a)
	}
	hadSpaceFor := c.hadSpaceFor(s)
	if c.appends[[2]uint64{a.GetSession(), a.GetSequence()}] {
		hadSpaceFor = min(hadSpaceFor, c.othersHadSpaceFor(s))
	}
	if hadSpaceFor > spaceNoticedWithin {
		c.Fail("G10", "refused for lack of space, and there was enough for %v: %v", hadSpaceFor, a)
	}
	if c.isEssential(a) && !s.DiskState().LogFull {
		c.Fail("G10", "the log has space, and a renewal or a release is refused: %v", a)
	}
	if c.hasGranted(s, a) {
		c.Fail("G8", "an acquire is refused for lack of space, although its session holds the lock: %v", a)
	}
}

// hasGranted reports whether a server's table has a hold from the request that it answers.
func (c *fullDiskChecker) hasGranted(s observe.Server, a *dlmv1.Answer) bool {
	lock, token := c.Log.HoldFrom(a.GetSession(), a.GetSequence())
	if token == 0 {
		return false
	}
	op := &dlmv1.CheckToken{Lock: lock, Token: token}
	return s.Table().Read(&dlmv1.Read{Op: &dlmv1.Read_CheckToken{CheckToken: op}}).GetCurrent()
}

// hadSpaceFor returns how long a server has been able to notice that its disk has space. That takes a
// running process, and a disk that completes its tasks.
func (c *fullDiskChecker) hadSpaceFor(s observe.Server) time.Duration {
	disk := s.DiskState()
	if disk.Limited {
		return 0
	}
	return c.Now() - max(disk.LimitedUntil, disk.HungUntil, s.LastStallEnd())
}

// othersHadSpaceFor returns the least hadSpaceFor among the other servers whose disks were ever full.
func (c *fullDiskChecker) othersHadSpaceFor(leader observe.Server) time.Duration {
	least := c.Now()
	for _, s := range c.Servers {
		disk := s.DiskState()
		wasFull := disk.Limited || disk.LimitedUntil > 0
		if s.ID() != leader.ID() && wasFull {
			least = min(least, c.hadSpaceFor(s))
		}
	}
	return least
}

// watchDeletedFiles requires in quiet plans that deleting a file frees its space (G10).
func watchDeletedFiles(s *Suite) {
	if !s.Config.Quiet {
		return
	}
	type kept struct{ total, whileShort time.Duration }
	all := make([]kept, len(s.Servers))
	s.pollDuringFaults(func() {
		for id, server := range s.Servers {
			if !server.Up() || server.Table().DeletedFiles() == 0 {
				continue
			}
			s.Checked("G10 space freed")
			k := &all[id]
			if !keepsDeletedFile(server) {
				*k = kept{}
				continue
			}
			k.total += pollInterval
			if shortOfSpace(server) {
				k.whileShort += pollInterval
			}
			if k.whileShort > freedWithin {
				s.Fail("G10", "server %d is short of space, and has kept a deleted file for %v", id, k.whileShort)
			} else if k.total > freedAtRestWithin {
				s.Fail("G10", "server %d is quiet, and has not removed a deleted file in %v", id, k.total)
			}
		}
	})
}

func keepsDeletedFile(s observe.Server) bool {
	live := map[uint64]bool{}
	s.Table().EachFile(func(r core.FileRecord) { live[r.ID] = true })
	return slices.ContainsFunc(s.FileNames(observe.FilesDir), func(name string) bool {
		id, ok := observe.DataFileID(name)
		return ok && !live[id]
	})
}
