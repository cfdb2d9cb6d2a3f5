package wal

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/simdisk"
	"dlm/test/kit/testsize"
)

var fileContent = bytes.Repeat([]byte("x"), 3*BlockSize+10)

func onlyFile3(id uint64) bool { return id == 3 }

// withThreeFiles returns a store whose durable snapshot depends on the files 1 to 3.
func withThreeFiles(t *testing.T, seed uint64) *world {
	t.Helper()
	w := newWorld(seed, 1)
	must(t, w.start())
	for id := range uint64(3) {
		must(t, w.store.WriteFile(id+1, 0, fileContent))
	}
	must(t, w.store.SyncFiles())
	return w
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func recoverThreeFiles(t *testing.T, w *world) (err error) {
	t.Helper()
	_, err = reopen(t, w)
	for id := range uint64(3) {
		if err == nil {
			err = w.store.RecoverFile(id+1, uint64(len(fileContent)), tailCRC(fileContent))
		}
	}
	return err
}

// Wherever the power fails, the store opens with its live file, and the removal can be repeated.
func TestEarlyRemovalSurvivesPowerCuts(t *testing.T) {
	for seed := range uint64(20) {
		for operations, done := 0, false; !done; operations++ {
			w := withThreeFiles(t, seed)
			w.disk.SetFree(0)
			w.disk.StopAfter(operations)
			err := w.store.RemoveDeleted(9, 4, onlyFile3)
			if done = err == nil; !done && !errors.Is(err, simdisk.ErrStopped) {
				t.Fatal(err)
			}
			w.disk.PowerCut()
			w.disk.SetFree(-1)
			must(t, recoverThreeFiles(t, w))
			must(t, w.store.RemoveDeleted(9, 4, onlyFile3))
			must(t, w.store.WriteFile(1, uint64(len(fileContent)), []byte("from the log")))
			data, err := w.store.ReadFile(3, uint64(len(fileContent)), tailCRC(fileContent), 0, 1<<20)
			if err != nil || !bytes.Equal(data, fileContent) {
				t.Fatalf("seed %d, %d operations: the live file has %d bytes: %v", seed, operations, len(data), err)
			}
			left, marker := w.disk.Names(testDir+"/files"), w.disk.Bytes(removedName(testDir, 9))
			if len(left) != 2 || len(marker) != 0 {
				t.Fatalf("seed %d, %d operations: %v remain, and %d bytes in the marker", seed, operations, left, len(marker))
			}
		}
	}
}

// The marker defers the report of a lost file until the snapshot shows that it was not deleted.
func TestMarkerDoesNotHideALostFile(t *testing.T) {
	for _, lost := range []bool{false, true} {
		w := withThreeFiles(t, 1)
		must(t, w.store.RemoveDeleted(9, 4, onlyFile3))
		if lost {
			must(t, w.disk.FS().Remove(fileName(testDir, 3)))
		}
		must(t, recoverThreeFiles(t, w))
		must(t, w.store.SaveSnapshot(Snapshot{Index: 9, Term: 1, Voters: []uint64{7}}))
		err := w.store.CollectFiles(4, onlyFile3)
		if isDamage := errors.As(err, new(*DamageError)); isDamage != lost || !lost && err != nil {
			t.Fatalf("lost=%t: %v", lost, err)
		}
		if markers := names(t, w, removedPrefix); !lost && len(markers) > 0 {
			t.Errorf("%v outlasts the snapshot", markers)
		}
		if err := recoverThreeFiles(t, w); !errors.As(err, new(*DamageError)) {
			t.Errorf("lost=%t: files are missing beyond the marker's index: %v", lost, err)
		}
	}
}

// Files and the log fill a disk as far as the store lets them. It must then open again and again,
// wherever the power fails meanwhile.
func TestStoreOpensOnTheDiskThatItHasFilled(t *testing.T) {
	testsize.Slow(t)
	options := Options{SegmentBytes: 256 << 10, OpenFiles: 2}
	for seed := range uint64(24) {
		w := newWorld(seed, seed)
		w.disk.SetSize(900<<10, []int{0, 20}[seed%2])
		must(t, w.create())
		s, _, err := Open(w.disk.FS(), testDir, options)
		must(t, err)
		for done := false; !done && err == nil; {
			done, err = s.PrepareSegment()
		}
		for id := uint64(1); err == nil; id++ {
			err = s.WriteFile(id, 0, make([]byte, 1+w.rng.IntN(40<<10)))
		}
		must(t, s.SyncFiles())
		var log []*raftpb.Entry
		for err = nil; err == nil; {
			e := entry(uint64(len(log)+2), 1, strings.Repeat("x", w.rng.IntN([]int{100, 20 << 10, 60 << 10}[seed%3])))
			if err = s.Append(Batch{Entries: []*raftpb.Entry{e}}); err == nil {
				log = append(log, e)
			}
		}
		if !errors.Is(err, ErrFull) {
			t.Fatal(err)
		}
		for operations := range 40 {
			w.disk.PowerCut()
			w.disk.StopAfter(operations % 20)
			_, _, _ = Open(w.disk.FS(), testDir, options)
			if operations < 10 {
				continue
			}
			w.disk.PowerCut()
			_, rec, err := Open(w.disk.FS(), testDir, options)
			if err != nil || len(rec.Entries) != len(log) {
				t.Fatalf("seed %d, start %d: %d entries are wanted: %v", seed, operations, len(log), err)
			}
		}
	}
}

func TestSpaceCountsTheDataFiles(t *testing.T) {
	w := withThreeFiles(t, 1)
	want := func(after string, files, copies int) {
		t.Helper()
		found, err := w.store.Space()
		must(t, err)
		if found.Files != files || found.FileBytes != uint64(copies*len(fileContent)) {
			t.Errorf("after %s: %d files with %d bytes", after, found.Files, found.FileBytes)
		}
	}
	want("the first writes", 3, 3)
	must(t, recoverThreeFiles(t, w))
	want("a restart", 3, 3)
	must(t, w.store.WriteFile(3, 0, bytes.Repeat(fileContent, 2)))
	want("a write that overlaps", 3, 4)
	must(t, w.store.RemoveDeleted(9, 4, onlyFile3))
	want("a removal", 1, 2)
}
