package fleet

import (
	"sync"
	"time"
)

// stopwatch times one call after the other, and keeps the longest. It may be read meanwhile.
type stopwatch struct {
	mu     sync.Mutex
	began  time.Time // zero between calls
	record time.Duration
}

func (s *stopwatch) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = time.Now()
}

func (s *stopwatch) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record = max(s.record, time.Since(s.began))
	s.began = time.Time{}
}

// longest includes a call that is still in flight.
func (s *stopwatch) longest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.began.IsZero() {
		return s.record
	}
	return max(s.record, time.Since(s.began))
}

func (s *stopwatch) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.record = 0
}
