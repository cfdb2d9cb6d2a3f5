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
	eachSecond := func(f func()) {
		goroutines.Go(func() {
			for sleep(ctx, fleet.Pause); ctx.Err() == nil; sleep(ctx, fleet.Pause) {
				f()
			}
		})
	}
	eachSecond(func() {
		w.locked(w.checkContact)
		w.locked(w.checkHealth)
	})
	eachSecond(func() {
		for w.publish(ctx) == fleet.MaxWaiting { // more may be due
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

// publish sets the next of the partitions' values that have changed, and returns how many it has set.
func (w *worker) publish(ctx context.Context) (done int) {
	var changes []fleet.Change[partitionHold]
	w.locked(func(now time.Duration) { changes = w.work.Changes(now) })
	var requests sync.WaitGroup
	for _, change := range changes {
		requests.Go(func() {
			if change.Entry.Hold.lock.SetValue(ctx, []byte(change.Value)) != nil {
				return
			}
			w.locked(func(time.Duration) {
				change.Done()
				done++
			})
		})
	}
	requests.Wait()
	return done
}
