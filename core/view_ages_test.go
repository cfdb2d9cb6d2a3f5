package core

import (
	"fmt"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// Between the pieces of a scan, new locks push the recent ones into the index, and the lock at which
// the scan would continue is released.
func TestScanAgesMissesNoLock(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	tokens := map[string]uint64{}
	take := func(format string, n int) {
		var requests []*dlmv1.Request
		for i := range n {
			acquire := &dlmv1.Acquire{Lock: fmt.Sprintf(format, i), Mode: dlmv1.Mode_MODE_EXCLUSIVE}
			requests = append(requests, x.req(s, acquire))
		}
		for i, a := range x.entry(second, requests...).Answers {
			x.want(a, ok)
			tokens[fmt.Sprintf(format, i)] = a.Token
		}
	}
	take("m/%d", 3*agesPerScan)
	take("a/%d", maxRecent)
	unseen := map[string]bool{}
	for name := range tokens {
		unseen[name] = true
	}

	for from, piece := "", 0; ; piece++ {
		visited := 0
		from = x.c.ScanAges(from, func(a Ages) {
			visited++
			delete(unseen, a.Lock)
			if want := uint64(piece+1) * second; a.Lock[0] == 'm' && a.Hold/second != want/second {
				t.Fatalf("%+v, want an age of %d", a, want)
			}
		})
		if visited > agesPerScan+maxRecent {
			t.Errorf("one piece visits %d locks", visited)
		}
		if from == "" {
			break
		}
		x.want(x.do(s, &dlmv1.Release{Lock: from, Token: tokens[from]}), ok)
		delete(unseen, from)
		take(fmt.Sprintf("b%d/%%d", piece), agesPerScan)
	}
	if len(unseen) > 0 {
		t.Errorf("the scan missed %d locks", len(unseen))
	}
}
