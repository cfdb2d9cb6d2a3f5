package fleethealth

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// large has 1,000 workers with the longest labels, and 10,000 partitions. The last one is hung.
func large() *Facts {
	const firstID = 1 << 52
	f := &Facts{N: 10_000}
	for i := range uint64(1000) {
		f.Members = append(f.Members, Party{Session: firstID + i, Token: firstID + i, Label: strings.Repeat("x", 256)})
	}
	for i := range f.N {
		f.Holds = append(f.Holds, Hold{Party: f.Members[i%1000], Slot: Slot{Number: i}})
	}
	f.Holds[f.N-1].Value = []byte("hung")
	return f
}

func TestListsKeepTheSickWithinTheirLimit(t *testing.T) {
	for limit, truncated := range map[int]bool{1 << 20: false, 10_000: true} {
		j := Judge(large())
		out := j.Counts()
		counts := out.SizeVT()
		j.AddLists(out, limit)
		if out.Truncated != truncated || out.SizeVT() > counts+limit || out.Unhealthy != 1 {
			t.Errorf("limit %d: %d bytes, truncated %v, %d unhealthy", limit, out.SizeVT(), out.Truncated, out.Unhealthy)
		}
		if last := out.Workers[0].Partitions[9]; last.State != dlmv1.Fleet_PARTITION_STATE_HUNG {
			t.Errorf("limit %d: the first worker has %v", limit, last)
		}
	}
}

func BenchmarkCounts(b *testing.B) {
	f := large()
	for b.Loop() {
		Judge(f).Counts()
	}
}
