package client

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

// maxQueuedRecords limits the records that wait for the application's handler. Further records are
// dropped and counted.
const maxQueuedRecords = 256

// asyncLogger passes records to the application's handler on a separate goroutine, which runs while
// records are queued. A handler may block, for example on a full pipe, and must not delay lease
// expiry.
type asyncLogger struct {
	log *slog.Logger

	mu      sync.Mutex
	records []slog.Record
	dropped int
	written chan struct{} // closed when the goroutine exits; nil if none is running
}

func (a *asyncLogger) Debug(text string, args ...any) { a.add(slog.LevelDebug, text, args) }
func (a *asyncLogger) Info(text string, args ...any)  { a.add(slog.LevelInfo, text, args) }
func (a *asyncLogger) Warn(text string, args ...any)  { a.add(slog.LevelWarn, text, args) }

func (a *asyncLogger) add(level slog.Level, text string, args []any) {
	if a.log.Handler() == slog.DiscardHandler {
		return
	}
	r := slog.NewRecord(time.Now(), level, text, 0)
	r.Add(args...)
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.records) >= maxQueuedRecords {
		a.dropped++
		return
	}
	a.records = append(a.records, r)
	if a.written == nil {
		a.written = make(chan struct{})
		go a.write(a.written)
	}
}

func (a *asyncLogger) write(done chan struct{}) {
	defer close(done)
	for {
		a.mu.Lock()
		records, dropped := a.records, a.dropped
		a.records, a.dropped = nil, 0
		if len(records) == 0 {
			a.written = nil
		}
		a.mu.Unlock()
		if len(records) == 0 {
			return
		}
		ctx := context.Background()
		for _, r := range records {
			if a.log.Enabled(ctx, r.Level) {
				_ = a.log.Handler().Handle(ctx, r)
			}
		}
		if dropped > 0 {
			a.log.Warn("dlm: dropped log records because the logger is too slow", "dropped", dropped)
		}
	}
}

// flush waits until all records are written, or until the timeout.
func (a *asyncLogger) flush(timeout time.Duration) {
	a.mu.Lock()
	done := a.written
	a.mu.Unlock()
	if done == nil {
		return
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
