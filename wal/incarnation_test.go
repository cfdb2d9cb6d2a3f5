package wal_test

import (
	"math/rand/v2"
	"testing"

	"dlm/sim/simdisk"
	"dlm/wal"
)

// The last stored incarnation number survives a power failure at any point.
func TestIncarnationNumber(t *testing.T) {
	for stop := range 12 {
		disk := simdisk.New(rand.NewPCG(uint64(stop), 1))
		if err := wal.Create(disk.FS(), "data", wal.Identity{MemberID: 1}, wal.Snapshot{Index: 1, Term: 1, Voters: []uint64{1}}); err != nil {
			t.Fatal(err)
		}
		kept := uint64(0)
		for next := uint64(1); next < 5; next++ {
			s, rec, err := wal.Open(disk.FS(), "data", wal.Options{SegmentBytes: 1 << 16})
			if err != nil {
				t.Fatal(err)
			}
			if rec.Start != kept && rec.Start != next-1 {
				t.Fatalf("stopped after %d operations: it has %d, and %d was kept", stop, rec.Start, kept)
			}
			disk.StopAfter(stop % 4)
			if kept = rec.Start; s.SetStart(next) == nil {
				kept = next
			}
			_ = s.Close()
			disk.PowerCut()
		}
	}
}
