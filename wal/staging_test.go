package wal_test

import (
	"bytes"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"testing"

	"dlm/sim/simdisk"
	"dlm/wal"
)

// stagingStore returns a store in which file 1 has the given bytes, durably.
func stagingStore(t *testing.T, seed uint64, own []byte) (*simdisk.Disk, *wal.Store) {
	t.Helper()
	disk := simdisk.New(rand.NewPCG(seed, 1))
	if err := wal.Create(disk.FS(), "data", wal.Identity{MemberID: 1}, wal.Snapshot{Index: 1, Term: 1}); err != nil {
		t.Fatal(err)
	}
	s := reopenForStaging(t, disk)
	if err := errors.Join(s.WriteFile(1, 0, own), s.SyncFiles()); err != nil {
		t.Fatal(err)
	}
	return disk, s
}

func reopenForStaging(t *testing.T, disk *simdisk.Disk) *wal.Store {
	t.Helper()
	s, _, err := wal.Open(disk.FS(), "data", wal.Options{SegmentBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tailSum(data []byte) uint32 {
	return crc32.Checksum(data[len(data)/wal.BlockSize*wal.BlockSize:], crc32.MakeTable(crc32.Castagnoli))
}

func wantFile(t *testing.T, s *wal.Store, want []byte) {
	t.Helper()
	if got, err := s.ReadFile(1, uint64(len(want)), tailSum(want), 0, uint64(len(want))); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the file has other bytes: %v", err)
	}
}

func TestAppendsDisplaceStagedBytes(t *testing.T) {
	for _, base := range []uint64{0, 100, wal.BlockSize, 5000} {
		own, appended := bytes.Repeat([]byte("a"), int(base)), bytes.Repeat([]byte("b"), 9000)
		_, s := stagingStore(t, 1, own)
		if err := s.StageFile(1, base, base, make([]byte, 9000)); err != nil || !s.HasStaged(1, base, base+9000) {
			t.Fatalf("the bytes are not staged: %v", err)
		}
		if err := errors.Join(s.WriteFile(1, base, appended), s.SyncFiles()); err != nil {
			t.Fatal(err)
		}
		wantFile(t, s, append(own, appended...))
		if err := s.StageFile(1, base, base+9000, []byte("c")); !errors.Is(err, wal.ErrOvertaken) || s.HasStaged(1, base, base+9000) {
			t.Errorf("the download may continue: %v", err)
		}
	}
}

func TestAppendsSkipKeptBytes(t *testing.T) {
	_, s := stagingStore(t, 1, []byte("a"))
	staging := s.StageFile(1, 1, 1, []byte("bcd"))
	s.KeepStaged()
	if err := errors.Join(staging, s.WriteFile(1, 1, []byte("b"))); err != nil {
		t.Fatal(err)
	}
	wantFile(t, s, []byte("abcd"))
}

// After the syncs no slot has the file's own last sector, which the second download writes again.
func TestDiscardingSurvivesACrash(t *testing.T) {
	own, chunk := bytes.Repeat([]byte("a"), 5000), make([]byte, 9000)
	for seed := range uint64(10) {
		for stopAfter, stopped := 0, true; stopped; stopAfter++ {
			disk, s := stagingStore(t, seed, own)
			disk.StopAfter(stopAfter)
			stopped = errors.Join(
				s.StageFile(1, 5000, 5000, chunk), s.SyncFiles(),
				s.StageFile(1, 5000, 14_000, chunk), s.SyncFiles(),
				s.StageFile(1, 5000, 23_000, chunk),
				s.StageFile(1, 5000, 5000, own), s.SyncFiles(),
			) != nil
			disk.PowerCut()
			s = reopenForStaging(t, disk)
			if err := s.RecoverFile(1, 5000, tailSum(own)); err != nil {
				t.Fatalf("seed %d, stopped after %d operations: %v", seed, stopAfter, err)
			}
			wantFile(t, s, own)
		}
	}
}

// Staging would replace the sidecar, whose slot has the only intact copy of the last block.
func TestStagingLeavesACorruptLastBlockToRecovery(t *testing.T) {
	own := bytes.Repeat([]byte("a"), 5000)
	disk, _ := stagingStore(t, 1, own)
	restart := func() *wal.Store {
		disk.PowerCut()
		s := reopenForStaging(t, disk)
		if err := s.RecoverFile(1, 5000, tailSum(own)); err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := restart()
	if _, err := disk.Damage("data/files/0000000000000001", 4200, []byte("corrupt"), true); err != nil {
		t.Fatal(err)
	}
	if err := s.StageFile(1, 5000, 5000, make([]byte, 9000)); !errors.As(err, new(*wal.DamageError)) {
		t.Fatalf("staging ends with %v", err)
	}
	wantFile(t, restart(), own)
}
