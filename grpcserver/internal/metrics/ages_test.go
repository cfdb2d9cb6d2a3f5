package metrics

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dlm/replica"
)

func TestSlowScanDelaysNoScrape(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scans atomic.Int64
		s := newStuckMetrics(newPrefixes(nil), func(func(*replica.Node)) {
			scans.Add(1)
			time.Sleep(20 * time.Second)
		}).ages
		for range 10 {
			began := time.Now()
			if len(s.oldest()) != 1 || time.Since(began) > scanPatience {
				t.Errorf("the scrape took %v", time.Since(began))
			}
			time.Sleep(15 * time.Second)
		}
		if scans.Load() != 1 {
			t.Errorf("%d scans ran without a rest", scans.Load())
		}
	})
}
