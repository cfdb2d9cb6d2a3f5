package check

import (
	"dlm/core"
	"dlm/sim/internal/observe"
)

// snapshotChecker requires that each snapshot of one server holds the state at its index, whatever
// was applied while it was being encoded (G5).
type snapshotChecker struct {
	hashes map[uint64]uint64 // of the state when a snapshot began, by index
	data   []byte            // the parts that were written so far
}

func watchSnapshots(s *Suite) {
	all := make([]snapshotChecker, len(s.Servers))
	s.On.ServerExiting.Subscribe(func(e observe.Exit) { all[e.Server.ID()] = snapshotChecker{} })
	s.On.SnapshotBegan.Subscribe(func(e observe.LogIndex) { all[e.Server.ID()].began(s, e) })
	s.On.SnapshotWritten.Subscribe(func(p observe.SnapshotPart) { all[p.Server.ID()].written(s, p) })
}

func (c *snapshotChecker) began(report observe.Reporter, e observe.LogIndex) {
	if c.hashes == nil {
		c.hashes = map[uint64]uint64{}
	}
	c.hashes[e.Index] = e.Server.Table().Hash()
	if applied := e.Server.Node().Applied(); applied != e.Index {
		report.Fail("G5", "a snapshot of position %d is begun at position %d", e.Index, applied)
	}
}

func (c *snapshotChecker) written(report observe.Reporter, part observe.SnapshotPart) {
	if part.First {
		c.data = nil
	}
	c.data = append(c.data, part.Data...)
	if !part.Last {
		return
	}
	report.Checked("G5 image")
	restored, err := core.Restore(c.data)
	switch {
	case err != nil:
		report.Fail("G5", "the written snapshot of position %d cannot be restored: %v", part.Index, err)
	case restored.Hash() != c.hashes[part.Index]:
		report.Fail("G5", "the snapshot of position %d does not hold the state at that position", part.Index)
	}
}
