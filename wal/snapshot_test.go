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

// Both versions can be read, and each membership is written in the version that it needs.
func TestSnapshotVersions(t *testing.T) {
	for _, c := range []struct {
		conf    *raftpb.ConfState
		version uint32
	}{
		{&raftpb.ConfState{Voters: []uint64{7}}, 1},
		{&raftpb.ConfState{Voters: []uint64{7, 8}}, 2},
		{&raftpb.ConfState{Voters: []uint64{7}, Learners: []uint64{8}}, 2},
		{&raftpb.ConfState{Voters: []uint64{7}, VotersOutgoing: []uint64{8}}, 2},
		{&raftpb.ConfState{Voters: []uint64{7}, VotersOutgoing: []uint64{7, 8}, LearnersNext: []uint64{8}, AutoLeave: new(true)}, 2},
		{&raftpb.ConfState{Voters: []uint64{7, 8, 9}, Learners: []uint64{4, 3}, VotersOutgoing: []uint64{7, 8, 5}, LearnersNext: []uint64{5}, AutoLeave: new(true)}, 2},
	} {
		w := started(t)
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(2, 1, "x")}})
		want := Snapshot{Index: 2, Term: 1, Data: []byte("state")}
		want.SetConfState(c.conf)
		if err := w.store.SaveSnapshot(want); err != nil {
			t.Fatal(err)
		}
		if got := le.Uint32(w.disk.Bytes(snapshotName(testDir, 2))[8:]); got != c.version {
			t.Errorf("%v is written in version %d, want %d", c.conf, got, c.version)
		}
		rec, err := reopen(t, w)
		if err != nil {
			t.Fatal(err)
		}
		got := rec.Snapshot.ConfState()
		if got.GetAutoLeave() != c.conf.GetAutoLeave() || fmt.Sprint(got.GetVoters(), got.GetLearners(), got.GetVotersOutgoing(), got.GetLearnersNext()) !=
			fmt.Sprint(c.conf.GetVoters(), c.conf.GetLearners(), c.conf.GetVotersOutgoing(), c.conf.GetLearnersNext()) || !reflect.DeepEqual(rec.Snapshot, want) {
			t.Errorf("%v came back as %v", c.conf, got)
		}
	}
}

// If Raft adds a field to ConfState, the snapshot must store it too.
func TestConfStateIsComplete(t *testing.T) {
	if n := (&raftpb.ConfState{}).ProtoReflect().Descriptor().Fields().Len(); n != 5 {
		t.Errorf("raft's ConfState has %d fields, a snapshot writes 5", n)
	}
}

// A single server writes exactly the bytes that release 0.1 reads.
func TestSnapshotOfOneServerIsAsReleased(t *testing.T) {
	head := encodeSnapshotHeader(testID, Snapshot{Index: 5, Term: 2, Voters: []uint64{7}})
	const want = "444c4d2d736e700a" + "01000000" + "00000000" + "01020300000000000000000000000000" + "0700000000000000" +
		"0500000000000000" + "0200000000000000" + "01000000" + "00000000" + "0700000000000000"
	if got := fmt.Sprintf("%x", head); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
