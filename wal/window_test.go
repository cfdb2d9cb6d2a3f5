package wal

import (
	"bytes"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// Frames may cross the end of the read window, or be larger than the window.
func TestSegmentsLargerThanAWindow(t *testing.T) {
	w := started(t)
	open := func() *Recovered {
		t.Helper()
		w.disk.Crash()
		s, rec, err := Open(w.disk.FS(), testDir, Options{SegmentBytes: 8 * windowBytes})
		if err != nil {
			t.Fatal(err)
		}
		w.store = s
		return rec
	}
	open()
	sizes := []int{1, 700_000, windowBytes - 60, 5, 3*windowBytes + 17, 4096, 300_000, 2 * windowBytes, 9}
	for i, size := range sizes {
		data := bytes.Repeat([]byte{byte(i + 1)}, size)
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{{Index: new(uint64(i + 2)), Term: new(uint64(1)), Data: data}}})
	}
	for range 2 { // the second time they are as the first recovery has copied them
		rec := open()
		if len(rec.Entries) != len(sizes) {
			t.Fatalf("%d entries, want %d", len(rec.Entries), len(sizes))
		}
		for i, e := range rec.Entries {
			if !bytes.Equal(e.GetData(), bytes.Repeat([]byte{byte(i + 1)}, sizes[i])) {
				t.Errorf("entry %d has %d bytes, or others than it should", i+2, len(e.GetData()))
			}
		}
	}
}
