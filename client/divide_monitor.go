package client

import (
	"context"
	"sync"
	"time"

	"dlm/client/internal/fleet"
)

// startMonitor checks the worker once a second. That continues while it leaves, so that operators see the
// work that it waits for.
func (w *worker) startMonitor() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var goroutines sync.WaitGroup
	goroutines.Go(func() {
		for sleep(ctx, fleet.Pause); ctx.Err() == nil; sleep(ctx, fleet.Pause) {
			var changes []fleet.Change[partitionHold]
			w.locked(func(now time.Duration) {
				w.checkContact(now)
				w.checkHealth(now)
				changes = w.work.Changes(now)
			})
			for _, change := range changes {
				goroutines.Go(func() { w.publish(ctx, change) })
			}
		}
	})
	return func() {
		cancel()
		goroutines.Wait()
	}
}

// outage returns why the worker is cut off, or nil. It needs w.mu, as do the two checks.
func (w *worker) outage(now time.Duration) error {
	var disconnected error
	if why := w.c.connErr.Load(); why != nil {
		disconnected = *why
	}
	return w.contact.Outage(now, disconnected)
}

func (w *worker) checkContact(now time.Duration) {
	outage := w.outage(now)
	warn, isOver := w.contact.Report(now, outage)
	switch {
	case warn:
		w.log.Warn("dlm: the worker cannot reach the cluster; still trying", "fleet", w.name, "why", outage)
	case isOver:
		w.log.Info("dlm: the worker has reached the cluster", "fleet", w.name)
	}
}

func (w *worker) checkHealth(now time.Duration) {
	before := w.health
	w.health = w.work.Judge(now)
	if w.health == before {
		return
	}
	if w.health.IsUnwell() {
		w.log.Warn("dlm: the worker is unwell, and leaves its share to healthy ones", "fleet", w.name, "why", w.illness(now))
	}
	select {
	case w.healthChanged <- struct{}{}:
	default:
	}
}

func (w *worker) publish(ctx context.Context, change fleet.Change[partitionHold]) {
	err := change.Entry.Hold.lock.SetValue(ctx, []byte(change.Value))
	w.locked(func(time.Duration) { w.work.Changed(change, err) })
}
