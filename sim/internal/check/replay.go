package check

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
)

// replayChecker checks that a snapshot and the log after it give the same state hashes and
// responses as the whole log (G5).
//
// It replays the whole log into a table of its own. A second table, the twin, is restored from a new
// snapshot every twinEvery entries. The twin and the servers are compared with the first table.
type replayChecker struct {
	report    observe.Reporter
	log, twin *core.Core
	index     uint64 // of the newest entry
	since     int    // entries since the twin's snapshot
	state     uint64 // hash of the whole log's lock table
	stateAt   uint64 // the index of that hash
}

func watchReplay(s *Suite) {
	c, err := newReplayChecker(s.Report, s.initial)
	if err != nil {
		s.Fail("sim", "the initial state is invalid: %v", err)
		return
	}
	s.On.ServerStarted.Subscribe(func(r observe.Recovery) { c.Started(r.Server.Table()) })
	s.On.EntryApplied.Subscribe(func(e observe.Entry) {
		table, out := e.Server.Table(), &e.Output
		batch := &dlmv1.Batch{
			Version: out.Version, Stamp: e.Stamp, Requests: e.Requests, Callers: out.Callers,
			Members: table.Members(), UnixMillis: out.UnixMillis, TokenFloor: out.TokenFloor,
		}
		c.Entry(e.Index, batch, e.Hash, table)
	})
}

// twinEvery is how many entries the twin applies after each snapshot. That is enough for some request
// to depend on what the snapshot has lost.
const twinEvery = 24

// newReplayChecker returns a checker for a cluster with this initial configuration.
func newReplayChecker(w observe.Reporter, cfg core.Config) (*replayChecker, error) {
	log, err := core.New(cfg)
	if err != nil {
		return nil, err
	}
	t := &replayChecker{report: w, log: log}
	t.renew()
	return t, nil
}

// Entry replays an entry that a server has applied. hash covers the server's outputs.
func (t *replayChecker) Entry(index uint64, b *dlmv1.Batch, hash uint64, server observe.Table) {
	if index <= t.index {
		if index == t.index {
			t.compare(server)
		}
		return
	}
	t.index = index
	if digest.Entry(b.GetStamp(), b.GetRequests(), t.log.Replay(index, b)) != hash {
		t.report.Fail("G5", "position %d has other results on the server than in a replay of the whole log", index)
	}
	t.report.Checked("G5 twin")
	if digest.Entry(b.GetStamp(), b.GetRequests(), t.twin.Replay(index, b)) != hash {
		t.report.Fail("G5", "position %d has other results after a snapshot of position %d than after the whole log",
			index, index-uint64(t.since)-1)
	}
	t.since++
	if t.since >= twinEvery {
		t.compare(server)
		if t.twin.Hash() != t.logState() {
			t.report.Fail("G5", "the state at position %d differs between the whole log and a snapshot %d entries old",
				index, t.since)
		}
		t.renew()
	}
}

// renew gives the twin a new snapshot to begin with.
func (t *replayChecker) renew() {
	twin, err := core.Restore(t.log.Snapshot())
	if err != nil {
		t.report.Fail("G5", "the snapshot of position %d cannot be restored: %v", t.index, err)
		return
	}
	t.twin, t.since = twin, 0
	if t.twin.Hash() != t.logState() {
		t.report.Fail("G5", "the state at position %d is another one after a snapshot", t.index)
	}
}

// compare checks the lock table of a server that has applied the newest entry.
func (t *replayChecker) compare(server observe.Table) {
	if server.Damaged() {
		return // the other servers have to find that out
	}
	t.report.Checked("G5 state")
	if server.Hash() != t.logState() {
		t.report.Fail("G5", "the server's state at position %d is not that of the whole log", t.index)
	}
}

// logState returns the state hash after the whole log, and caches it.
func (t *replayChecker) logState() uint64 {
	if t.stateAt != t.index || t.index == 0 {
		t.state, t.stateAt = t.log.Hash(), t.index
	}
	return t.state
}

// Started compares a server that has just started, if its snapshot alone holds everything.
func (t *replayChecker) Started(server observe.Table) {
	at := server.Read(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetIndex()
	if at == t.index && at > 0 {
		t.compare(server)
	}
}
