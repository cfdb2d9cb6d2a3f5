package core_test

import (
	"encoding/binary"
	"hash/crc32"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// The first snapshots of version 6 do not say by which version of batches the state was made.
func TestSnapshotWithoutVersionOfBatches(t *testing.T) {
	w := tell(t)
	a := w.open()
	w.send(a.lock("l"))
	w.core.Replay(w.core.Index()+1, &dlmv1.Batch{Version: core.Version2, Stamp: w.core.Now()})
	data := w.core.Snapshot()
	data = data[:len(data)-crc32.Size-1]
	data[len("dlmcore")] = 17 // it has today's layout, and allows an old version
	data = binary.LittleEndian.AppendUint32(data, crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
	restored, err := core.Restore(data)
	if err != nil || restored.Hash() != w.core.Hash() {
		t.Fatalf("it is another state, or does not open: %v", err)
	}
}

// Numbers of starts are at the end of a snapshot, and missing where no member has one.
func TestSnapshotOfStarts(t *testing.T) {
	for _, starts := range [][2]uint64{{}, {1 << 30, 0}, {1 << 30, 5}} {
		w := tell(t)
		w.core.Replay(w.core.Index()+1, &dlmv1.Batch{Version: core.Version2, Stamp: w.core.Now() + 1, Members: &dlmv1.Members{
			Members: []*dlmv1.Member{{Id: 1, Name: "a", Start: starts[0]}, {Id: 2, Name: "b", Start: starts[1]}},
		}})
		restored, err := core.Restore(w.core.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		if got := restored.Members(); !proto.Equal(got, w.core.Members()) {
			t.Errorf("restored: %v, before: %v", got, w.core.Members())
		}
	}
}
