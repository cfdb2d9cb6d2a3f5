package wal

import (
	"fmt"
	"reflect"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// joint gives a snapshot the members of a group in the middle of a change.
func joint(sn Snapshot) Snapshot {
	sn.SetConfState(&raftpb.ConfState{
		Voters: []uint64{7, 8, 9}, Learners: []uint64{4}, VotersOutgoing: []uint64{7, 8, 5}, LearnersNext: []uint64{5}, AutoLeave: new(true),
	})
	return sn
}

// The recorded data directories of test/compat have snapshots of version 1.
func TestSnapshotKeepsEachMembership(t *testing.T) {
	for _, conf := range []*raftpb.ConfState{
		{Voters: []uint64{7}},
		{Voters: []uint64{7, 8}},
		{Voters: []uint64{7}, Learners: []uint64{8}},
		{Voters: []uint64{7}, VotersOutgoing: []uint64{8}},
		{Voters: []uint64{7}, VotersOutgoing: []uint64{7, 8}, LearnersNext: []uint64{8}, AutoLeave: new(true)},
		{Voters: []uint64{7, 8, 9}, Learners: []uint64{4, 3}, VotersOutgoing: []uint64{7, 8, 5}, LearnersNext: []uint64{5}, AutoLeave: new(true)},
	} {
		w := started(t)
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(2, 1, "x")}})
		want := Snapshot{Index: 2, Term: 1, Data: []byte("state")}
		want.SetConfState(conf)
		if err := w.store.SaveSnapshot(want); err != nil {
			t.Fatal(err)
		}
		rec, err := reopen(t, w)
		if err != nil {
			t.Fatal(err)
		}
		got := rec.Snapshot.ConfState()
		if got.GetAutoLeave() != conf.GetAutoLeave() || fmt.Sprint(got.GetVoters(), got.GetLearners(), got.GetVotersOutgoing(), got.GetLearnersNext()) !=
			fmt.Sprint(conf.GetVoters(), conf.GetLearners(), conf.GetVotersOutgoing(), conf.GetLearnersNext()) || !reflect.DeepEqual(rec.Snapshot, want) {
			t.Errorf("%v came back as %v", conf, got)
		}
	}
}

// If Raft adds a field to ConfState, the snapshot must store it too.
func TestConfStateIsComplete(t *testing.T) {
	if n := (&raftpb.ConfState{}).ProtoReflect().Descriptor().Fields().Len(); n != 5 {
		t.Errorf("raft's ConfState has %d fields, a snapshot writes 5", n)
	}
}
