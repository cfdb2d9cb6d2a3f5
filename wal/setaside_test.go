package wal_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"dlm/sim/simdisk"
	"dlm/wal"
)

var fencedID = wal.Identity{ClusterID: [16]byte{7}, MemberID: 1}

// fencedStore has a data file, and is fenced.
func fencedStore(t *testing.T, seed int) *simdisk.Disk {
	disk := simdisk.New(rand.NewPCG(uint64(seed), 1))
	if err := wal.Create(disk.FS(), "data", fencedID, wal.Snapshot{Index: 1, Term: 1, Voters: []uint64{1}}); err != nil {
		t.Fatal(err)
	}
	s, _, err := wal.Open(disk.FS(), "data", wal.Options{SegmentBytes: 1 << 16})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.SetStart(5), s.WriteFile(1, 0, []byte("kept")), s.SyncFiles(), s.Close(), wal.Fence(disk.FS(), "data", "clone", "why")); err != nil {
		t.Fatal(err)
	}
	disk.PowerCut()
	return disk
}

// Wherever the power fails, the directory is fenced, unfinished or empty, and nothing is lost.
func TestSetAsideSurvivesPowerCuts(t *testing.T) {
	for stop, finished := 0, false; !finished; stop++ {
		disk := fencedStore(t, stop)
		file := disk.Bytes("data/files/0000000000000001")
		disk.StopAfter(stop)
		_, err := wal.SetAside(disk.FS(), "data")
		finished = err == nil
		disk.PowerCut()

		exists, err := wal.Exists(disk.FS(), "data")
		if fenced, _, _, _ := wal.Fenced(disk.FS(), "data"); err == nil && exists != fenced || err != nil && !errors.Is(err, wal.ErrSettingAside) {
			t.Fatalf("after %d operations: exists %v, fenced %v, %v", stop, exists, fenced, err)
		}
		if exists || err != nil {
			if _, err := wal.SetAside(disk.FS(), "data"); err != nil {
				t.Fatal(err)
			}
		}
		if exists, err := wal.Exists(disk.FS(), "data"); exists || err != nil || len(disk.Names("data/files")) > 0 {
			t.Fatalf("after %d operations the directory is not empty: %v", stop, err)
		}
		_, reason, evidence, _ := wal.Fenced(disk.FS(), "data/set-aside-1")
		_, rec, err := wal.Open(disk.FS(), "data/set-aside-1", wal.Options{SegmentBytes: 1 << 16})
		if err != nil || rec.Start != 5 || reason != "clone" || evidence != "why" || !bytes.Equal(file, disk.Bytes("data/set-aside-1/files/0000000000000001")) {
			t.Fatalf("after %d operations the old store is incomplete: %v", stop, err)
		}
	}
}

func TestSetAsideKeepsEarlierOnes(t *testing.T) {
	disk := fencedStore(t, 0)
	for _, want := range []string{"data/set-aside-1", "data/set-aside-2"} {
		if got, err := wal.SetAside(disk.FS(), "data"); got != want || err != nil {
			t.Fatalf("%s, %v", got, err)
		}
		if err := wal.Create(disk.FS(), "data", fencedID, wal.Snapshot{}); err != nil {
			t.Fatal(err)
		}
	}
}

func TestIdentityOfACorruptStore(t *testing.T) {
	disk := fencedStore(t, 0)
	for i, name := range []string{"data/snapshot-0000000000000001", "data/segment-0000000000000002"} {
		if err := disk.Flip(name, 8*45); err != nil {
			t.Fatal(err)
		}
		if id, ok := wal.ReadIdentity(disk.FS(), "data"); ok != (i == 0) || ok && id != fencedID {
			t.Errorf("with %d corrupt files: %v, %v", i+1, id, ok)
		}
	}
}
