package check

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

func TestReplicationCheckerRejectsAnotherState(t *testing.T) {
	table := func(session bool) *core.Core {
		c, err := core.New(core.Config{Limits: core.DefaultLimits()})
		if err != nil {
			t.Fatal(err)
		}
		if session {
			c.Apply(stateEvery, 1, []*dlmv1.Request{openRequest(1)})
		}
		return c
	}
	w := &complaints{t: t}
	g := newReplicationChecker(w, 3)
	g.Applied(0, stateEvery, table(true))
	g.Applied(2, stateEvery, table(true))
	g.Applied(1, stateEvery-1, table(false)) // not there yet
	if len(w.got) != 0 {
		t.Fatalf("complains %q of servers that agree", w.got)
	}
	g.Applied(1, stateEvery, table(false))
	if !w.first("G5") {
		t.Errorf("complains %q of a server with another state, want G5", w.got)
	}
}

func TestReplicationCheckerRejectsMinorities(t *testing.T) {
	w := &complaints{t: t}
	g := newReplicationChecker(w, 5)
	for server, last := range []uint64{9, 7, 9, 7, 6} {
		g.Synced(server, last)
	}
	g.Answered(1, 7)
	if len(w.got) != 0 {
		t.Fatalf("complains %q of an answer that four of five have on the disk", w.got)
	}
	g.Synced(0, 8)
	g.Synced(2, 6) // replaced by another leader's
	g.Answered(1, 7)
	if len(w.got) != 0 {
		t.Fatalf("complains %q of an answer that three of five have on the disk", w.got)
	}
	g.Answered(1, 8)
	if !w.first("G5") {
		t.Errorf("complains %q of an answer that one of five has on the disk, want G5", w.got)
	}
}

func TestReplicationCheckerRejectsMinoritiesOfMembers(t *testing.T) {
	w := &complaints{t: t}
	g := newReplicationChecker(w, 3)
	g.Majority = func(index uint64, _ []uint64) bool { return index <= 7 }
	g.Answered(1, 7)
	g.Answered(1, 8)
	w.requireFirst("position 8 is answered before a majority")
}

func TestReplicationCheckerRejectsEntriesOfAnotherTerm(t *testing.T) {
	w := &complaints{t: t}
	g := newReplicationChecker(w, 3)
	for server, term := range []uint64{3, 2} {
		g.Synced(server, 6)
		g.Wrote(server, []*raftpb.Entry{{Index: new(uint64(7)), Term: new(term)}})
	}
	g.Answered(1, 6)
	g.Answered(3, 7)
	w.requireFirst("position 7 leaves, and 1 of 3 servers have it")
}
