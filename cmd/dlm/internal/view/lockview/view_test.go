package lockview

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

func TestAgoIncludesOutages(t *testing.T) {
	const began = 1_000_000
	for _, c := range []struct {
		name       string
		began, now uint64
		want       string
	}{
		{"after an outage", began, began + 45_000, "45s ago"},
		{"under a leader whose clock is behind", began, began - 60_000, "15s ago"},
		{"from a server that sends no dates", 0, 0, "15s ago"},
		{"for a hold without a date", 0, began, "15s ago"},
	} {
		l := client.LockInfo{
			LockInfo: &dlmv1.LockInfo{Holders: []*dlmv1.Holder{{BeganUnixMillis: c.began}}},
			Stamp:    uint64(15 * time.Second), UnixMillis: c.now,
		}
		if got := Of(l).Holders[0].Ago(); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
