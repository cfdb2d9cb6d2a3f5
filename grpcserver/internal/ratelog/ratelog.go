package ratelog

import (
	"log/slog"
	"sync"
	"time"
)

// seldom warns of what strangers can bring about as often as they like: they must not fill the disk with log lines.
type Limiter struct {
	mu     sync.Mutex
	lines  int       // that may still be written before it is time for one again
	at     time.Time // when that is
	unsaid int
}

const (
	burst = 10
	every = time.Minute
)

func (s *Limiter) Warn(log *slog.Logger, text string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.at.IsZero() {
		s.lines = burst
	}
	if !now.Before(s.at) {
		s.lines, s.at = max(s.lines, 1), now.Add(every)
	}
	if s.lines == 0 {
		s.unsaid++
		return
	}
	s.lines--
	if s.unsaid > 0 {
		args = append(args, "not_logged_before", s.unsaid)
		s.unsaid = 0
	}
	log.Warn(text, args...)
}
