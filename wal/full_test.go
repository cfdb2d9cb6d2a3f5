package wal

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// TestFullDisk tries each amount of free space. A call that does not fit has no effect, and succeeds
// once there is space. Neither a crash in between nor a restart on the full disk loses data.
func TestFullDisk(t *testing.T) {
	full, short := 0, 0
	for free := int64(0); free < 20<<10; free += 512 {
		for _, power := range []bool{true, false} {
			w := newWorld(uint64(free), uint64(free/512))
			if err := errors.Join(w.start(), w.run(20)); err != nil {
				t.Fatal(err)
			}
			w.disk.SetFree(free)
			for range 40 {
				switch err := w.step(); {
				case errors.Is(err, ErrFull):
					full++
				case err != nil:
					t.Fatalf("%d bytes free: %v", free, err)
				}
			}
			w.restart(power)
			err := w.open()
			if errors.Is(err, ErrFull) {
				short++
				w.disk.SetFree(-1)
				w.restart(power)
				err = w.open()
			}
			if err != nil {
				t.Fatalf("%d bytes free, power %v: %v", free, power, err)
			}
			w.disk.SetFree(-1)
			if err := w.run(20); err != nil {
				t.Fatalf("%d bytes free, power %v, with room again: %v", free, power, err)
			}
		}
	}
	t.Logf("%d calls did not fit, and %d recoveries", full, short)
	if full < 100 {
		t.Errorf("only %d calls did not fit", full)
	}
}

// Batches need no free space until the preallocated segment is full. Recovery reuses that segment's
// space.
func TestPreparedSegmentIsReserved(t *testing.T) {
	w := started(t)
	for {
		done, err := w.store.PrepareSegment()
		if err != nil {
			t.Fatal(err)
		}
		if done {
			break
		}
	}
	w.disk.SetFree(0)
	before, ready := w.store.Room()
	if !ready || before < 6000 {
		t.Fatalf("room %d, ready %v", before, ready)
	}
	index := uint64(2)
	for used := int64(0); used+sectorSize <= before; used += sectorSize {
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(index, 1, "x")}})
		index++
	}
	if room, ready := w.store.Room(); ready || room >= sectorSize {
		t.Fatalf("%d bytes are left, ready %v", room, ready)
	}
	for range 3 {
		if err := w.store.Append(Batch{Entries: []*raftpb.Entry{entry(index, 1, "y")}}); !errors.Is(err, ErrFull) {
			t.Fatalf("appended without room: %v", err)
		}
	}
	w.disk.SetFree(minSegmentBytes + int64(headroom(minSegmentBytes)))
	mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(index, 1, "y")}})
	w.disk.SetFree(-1)
	rec, err := reopen(t, w)
	if err != nil || len(rec.Entries) != int(index-1) {
		t.Fatal(rec, err)
	}
}

// On a full disk, recovery uses the space of the preallocated segment, or makes a minimal copy.
func TestRecoveryOnAFullDisk(t *testing.T) {
	w := started(t)
	mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(2, 1, "x")}})
	if err := w.prepare(); err != nil {
		t.Fatal(err)
	}
	w.disk.SetFree(0)
	for range 3 { // the second time nothing was prepared: only a short copy fits
		if rec, err := reopen(t, w); err != nil || len(rec.Entries) != 1 {
			t.Fatal(rec, err)
		}
		w.disk.SetFree(4 * sectorSize)
	}
	w.disk.SetFree(0)
	if _, err := reopen(t, w); !errors.Is(err, ErrFull) {
		t.Fatal(err)
	}
	w.disk.SetFree(-1)
	if rec, err := reopen(t, w); err != nil || len(rec.Entries) != 1 {
		t.Fatal(rec, err)
	}
}

// With copy-on-write, a full disk fails even writes to the active segment. The store resumes once
// there is space.
func TestFullDiskThatCopiesOnWrite(t *testing.T) {
	w := started(t)
	if err := w.store.Close(); err != nil {
		t.Fatal(err)
	}
	w.disk.CopyOnWrite(true)
	open := func() (*Store, *Recovered) {
		t.Helper()
		s, rec, err := Open(w.system(), testDir, Options{SegmentBytes: 8 * sectorSize})
		if err != nil {
			t.Fatal(err)
		}
		return s, rec
	}
	store, _ := open()
	index := uint64(2)
	for round := range 40 {
		for !func() bool { done, err := store.PrepareSegment(); return done && err == nil }() {
		}
		room, ready := store.Room()
		if !ready {
			t.Fatal("no segment is ready")
		}
		w.disk.SetFree(0)
		b := Batch{Entries: []*raftpb.Entry{entry(index, 1, strings.Repeat("x", 3*sectorSize/2))}}
		if err := store.Append(b); !errors.Is(err, ErrFull) {
			t.Fatalf("round %d: appended without room, %d bytes of log were there: %v", round, room, err)
		}
		// A segment that was made ahead and could not be begun gives its room.
		if err := store.Seal(); !errors.Is(err, ErrFull) && (err != nil || w.disk.Free() == 0) {
			t.Fatalf("round %d: sealed without room: %v", round, err)
		}
		w.disk.SetFree(-1)
		if round%4 == 3 {
			w.disk.PowerCut()
			var rec *Recovered
			if store, rec = open(); len(rec.Entries) != int(index-2) {
				t.Fatalf("round %d: %d entries, want %d", round, len(rec.Entries), index-2)
			}
		}
		if err := store.Append(b); err != nil {
			t.Fatal(err)
		}
		index++
	}
}
