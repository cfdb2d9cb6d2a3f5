// Package ratelog limits warnings that anybody who can connect may cause, so that they cannot fill
// the disk.
package ratelog

import (
	"cmp"
	"log/slog"
	"sync"
	"time"
)

// Limiter logs a burst of warnings, and then one at intervals. Intervals without a warning restore
// the burst. Its zero value is ready to use.
type Limiter struct {
	Burst int           // 0 means 10
	Every time.Duration // 0 means a minute

	mu      sync.Mutex
	lines   int       // lines that may still be written before the next refill
	at      time.Time // the time of the next refill
	dropped int
}

const (
	burst = 10
	every = time.Minute
)

// Warn logs a warning, or counts it for the next line if there were too many.
func (s *Limiter) Warn(log *slog.Logger, text string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if late := now.Sub(s.at); late >= 0 { // very late the first time
		most, pause := cmp.Or(s.Burst, burst), cmp.Or(s.Every, every)
		s.lines, s.at = min(s.lines+1+int(min(late/pause, time.Duration(most))), most), now.Add(pause)
	}
	if s.lines == 0 {
		s.dropped++
		return
	}
	s.lines--
	if s.dropped > 0 {
		args = append(args, "not_logged_before", s.dropped)
		s.dropped = 0
	}
	log.Warn(text, args...)
}
