package metrics

import (
	"runtime"
	"sync"
	"time"

	"dlm/core"
	"dlm/replica"
)

const (
	// scanPatience is how long a scrape waits for a scan. A scrape that timed out would lose all
	// metrics, and look like a cluster without a leader.
	scanPatience = time.Second
	// scanRest is the pause after a scan, in multiples of its duration. It bounds the cost of scraping.
	scanRest = 10
)

// ageScanner finds the oldest hold and wait for each configured prefix of lock names. It reads the lock
// table in pieces, and the event loop runs in between. Keeping holds in order of age would cost every
// grant time and memory.
type ageScanner struct {
	prefixes prefixes
	withNode func(func(*replica.Node))

	mu        sync.Mutex
	latest    []core.Ages   // by prefix; replaced, never modified
	running   chan struct{} // closed when the scan ends; nil if none runs
	restUntil time.Time
}

// oldest returns the result of a new scan, or of the previous one if scans are slow.
func (s *ageScanner) oldest() []core.Ages {
	if done := s.start(); done != nil {
		select {
		case <-done:
		case <-time.After(scanPatience):
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.latest
}

// start begins a scan if one is due, and returns the channel of the running one.
func (s *ageScanner) start() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil && !time.Now().Before(s.restUntil) {
		s.running = make(chan struct{})
		go s.run()
	}
	return s.running
}

func (s *ageScanner) run() {
	began := time.Now()
	oldest := s.scan()
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.running)
	s.latest, s.running = oldest, nil
	s.restUntil = time.Now().Add(scanRest * time.Since(began))
}

func (s *ageScanner) scan() []core.Ages {
	oldest := make([]core.Ages, len(s.prefixes))
	visit := func(a core.Ages) {
		o := &oldest[s.prefixes.match(a.Lock)]
		o.Hold, o.Wait = max(o.Hold, a.Hold), max(o.Wait, a.Wait)
		o.Kept, o.Blocking = max(o.Kept, a.Kept), max(o.Blocking, a.Blocking)
	}
	for from := ""; ; runtime.Gosched() {
		next := ""
		s.withNode(func(node *replica.Node) {
			if node.Leading() {
				next = node.Core().ScanAges(from, visit)
			}
		})
		if next == "" {
			return oldest
		}
		from = next
	}
}
