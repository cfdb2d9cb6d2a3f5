package check

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// TwinChecker checks that a snapshot and the log after it give the same state hashes and
// responses as the whole log (G5).
//
//	log     whole log, from the first entry on ------------------------------------------>
//	twin    snapshot --entries--> compare, snapshot --entries--> compare, snapshot --entries-->
//	server  snapshot of its disk --entries of its disk--> compare at each start and each comparison of the twin
type TwinChecker struct {
	w         Reporter
	log, twin *core.Core
	index     uint64 // of the newest entry
	since     int    // entries since the twin's snapshot
	state     uint64 // hash of the whole log's lock table
	stateAt   uint64 // the position that it is of
}

// twinEvery is how many entries the twin gets after each snapshot: enough for what a snapshot lost to be asked for.
const twinEvery = 24

// NewTwinChecker returns a checker for a cluster with this initial configuration.
func NewTwinChecker(w Reporter, cfg core.Config) (*TwinChecker, error) {
	log, err := core.New(cfg)
	if err != nil {
		return nil, err
	}
	t := &TwinChecker{w: w, log: log}
	t.renew()
	return t, nil
}

// Entry replays an entry that a server has applied. hash covers the server's outputs.
func (t *TwinChecker) Entry(index uint64, b *dlmv1.Batch, hash uint64, server *core.Core) {
	if index <= t.index {
		if index == t.index {
			t.compare(server)
		}
		return
	}
	t.index = index
	if HashEntry(b.GetStamp(), b.GetRequests(), t.log.Replay(index, b)) != hash {
		t.w.Fail("G5", "position %d brings about something else by the whole log than by the server's snapshot and the log after it", index)
	}
	t.w.Checked("G5 twin")
	if HashEntry(b.GetStamp(), b.GetRequests(), t.twin.Replay(index, b)) != hash {
		t.w.Fail("G5", "position %d brings about something else by a snapshot of position %d and the log after it than by the whole log", index, index-uint64(t.since)-1)
	}
	if t.since++; t.since >= twinEvery {
		t.compare(server)
		if t.twin.Hash() != t.logState() {
			t.w.Fail("G5", "the state at position %d is another by a snapshot of about %d entries before and the log after it than by the whole log", index, t.since)
		}
		t.renew()
	}
}

// renew gives the twin a new snapshot to begin with.
func (t *TwinChecker) renew() {
	twin, err := core.Restore(t.log.Snapshot())
	if err != nil {
		t.w.Fail("G5", "the snapshot of position %d cannot be restored: %v", t.index, err)
		return
	}
	t.twin, t.since = twin, 0
	if t.twin.Hash() != t.logState() {
		t.w.Fail("G5", "the state at position %d is another one after a snapshot", t.index)
	}
}

// compare holds the server's lock table, which has come to the newest entry, against the whole log's.
func (t *TwinChecker) compare(server *core.Core) {
	if server.Damaged() {
		return // the other servers have to find that out
	}
	t.w.Checked("G5 state")
	if server.Hash() != t.logState() {
		t.w.Fail("G5", "the server's state at position %d is not that of the whole log", t.index)
	}
}

// logState is the hash of the whole log's lock table, which every server is held against.
func (t *TwinChecker) logState() uint64 {
	if t.stateAt != t.index || t.index == 0 {
		t.state, t.stateAt = t.log.Hash(), t.index
	}
	return t.state
}

// Started compares a server that has just started, if its snapshot alone holds everything.
func (t *TwinChecker) Started(server *core.Core) {
	if at := server.Read(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetIndex(); at == t.index && at > 0 {
		t.compare(server)
	}
}
