package client

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// mostUnwritten is how many log records wait for the application's handler. Further ones are counted, and dropped.
const mostUnwritten = 256

// journal hands log records to the application's handler on a goroutine of its own, which lives as long as there are some. A handler may stand still,
// as one does whose output nobody reads; the ends of leases must not wait for it.
type journal struct {
	log *slog.Logger

	mu      sync.Mutex
	records []slog.Record
	dropped int
	written chan struct{} // closed when the goroutine has ended; nil = there is none
}

func (j *journal) Debug(text string, args ...any) { j.add(slog.LevelDebug, text, args) }
func (j *journal) Info(text string, args ...any)  { j.add(slog.LevelInfo, text, args) }
func (j *journal) Warn(text string, args ...any)  { j.add(slog.LevelWarn, text, args) }

func (j *journal) add(level slog.Level, text string, args []any) {
	if j.log.Handler() == slog.DiscardHandler {
		return
	}
	r := slog.NewRecord(time.Now(), level, text, 0)
	r.Add(args...)
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.records) >= mostUnwritten {
		j.dropped++
		return
	}
	j.records = append(j.records, r)
	if j.written == nil {
		j.written = make(chan struct{})
		go j.write(j.written)
	}
}

func (j *journal) write(done chan struct{}) {
	defer close(done)
	for {
		j.mu.Lock()
		records, dropped := j.records, j.dropped
		j.records, j.dropped = nil, 0
		if len(records) == 0 {
			j.written = nil
		}
		j.mu.Unlock()
		if len(records) == 0 {
			return
		}
		ctx := context.Background()
		for _, r := range records {
			if j.log.Enabled(ctx, r.Level) {
				_ = j.log.Handler().Handle(ctx, r)
			}
		}
		if dropped > 0 {
			j.log.Warn("dlm: dropped log records because the logger is too slow", "dropped", dropped)
		}
	}
}

// flush waits until all is written, but not for a handler that stands still.
func (j *journal) flush(patience time.Duration) {
	j.mu.Lock()
	done := j.written
	j.mu.Unlock()
	if done == nil {
		return
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
