package check

import (
	"slices"
	"time"

	"dlm/sim/internal/observe"
)

// upgradeNoticedWithin is how long a leader may take to learn that all members are upgraded, once no
// fault keeps one of them silent.
const upgradeNoticedWithin = 3 * time.Second

// versionChecker follows a rolling upgrade.
type versionChecker struct {
	supported []uint64      // the newest batch version, by server
	allowed   []uint64      // the same, of any incarnation so far
	index     uint64        // of the newest entry
	written   uint64        // the newest in the log
	changedAt time.Duration // the last upgrade or the end of the faults, whichever is later
}

func watchVersions(s *Suite) {
	c := &versionChecker{supported: make([]uint64, len(s.Servers)), allowed: make([]uint64, len(s.Servers))}
	s.versions = c
	s.On.FaultsEnded.Subscribe(func(now time.Duration) { c.changedAt = now })
	s.On.Recovered.Subscribe(func(r observe.Recovery) {
		if id := r.Server.ID(); c.supported[id] != r.BatchVersion {
			c.supported[id], c.changedAt = r.BatchVersion, s.Now()
		}
		c.allowed[r.Server.ID()] = max(c.allowed[r.Server.ID()], r.BatchVersion)
		differs := func(other observe.Server) bool { return other.Up() && c.supported[other.ID()] != r.BatchVersion }
		if s.AnyServer(differs) {
			s.Count("members of different versions")
		}
	})
	s.On.EntryApplied.Subscribe(func(e observe.Entry) {
		if s.Config.LimitedLives != 0 && e.Index > c.index {
			c.checkLimits(s, e)
		}
		if c.written != 0 && e.Output.Version > c.written {
			s.Count("a group goes on with a newer version")
		}
		c.written = max(c.written, e.Output.Version)
	})
}

// checkLimits requires that a new entry keeps to each server's limit, unless that would lower the version.
func (c *versionChecker) checkLimits(s *Suite, e observe.Entry) {
	c.index = e.Index
	s.Checked("G5 version limits")
	most := max(slices.Min(c.allowed), observe.FirstBatchVersion(s.Config))
	if version := e.Output.Version; version < c.written || version > most {
		s.Fail("G5", "position %d has version %d, but the log and the servers' limits allow %d to %d",
			e.Index, version, c.written, most)
	}
}

// CheckVersion requires that a cluster has logged the newest version that all members support, once it
// could know that. It needs no request for it.
func (s *Suite) CheckVersion() {
	c := s.versions
	if s.Now() < c.changedAt+upgradeNoticedWithin {
		return
	}
	s.Checked("G5 versions")
	if common := slices.Min(c.supported); c.written < common {
		s.Fail("G5", "all members apply version %d, and the cluster still writes version %d", common, c.written)
	}
}
