package client

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"dlm/client/internal/fleet"
)

// partitionHold is a granted partition.
type partitionHold struct {
	slot Slot
	lock *Lock
}

// partitionKey identifies a partition among all fleets of a client.
type partitionKey struct {
	fleet     string
	partition uint64
}

// partition is a worker's work under one hold.
type partition struct {
	w *worker
	partitionHold
	run *fleet.Entry[partitionHold] // guarded by w.mu
}

// withLease gives f a second context, which ends only with the hold or at its stop margin, and then ends the
// first. So the margin applies also after a planned stop.
func withLease(f func(ctx, lease context.Context, l *Lock)) func(context.Context, *Lock) error {
	return func(ctx context.Context, l *Lock) error {
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		lead := leading(func(lease context.Context, l *Lock) error {
			defer context.AfterFunc(lease, func() { cancel(context.Cause(lease)) })()
			f(ctx, lease, l)
			return nil
		}, nil)
		return lead(l.Context(), l)
	}
}

// workOn repeats the work on a partition until ctx ends. The contexts are those of withLease.
func (w *worker) workOn(ctx, lease context.Context, l *Lock) {
	if !l.guardSlots() {
		return
	}
	p := &partition{w: w, partitionHold: partitionHold{Slot{Number: l.Slots()[0]}, l}}
	if named := l.NamedSlots(); named != nil {
		p.slot = named[0]
	}
	ttl := l.s.TTL()
	w.locked(func(time.Duration) { p.run = w.work.Add(p.partitionHold, ttl, w.c.fleets.grace) })
	defer w.locked(func(time.Duration) { w.work.Remove(p.run) })
	defer p.supervise(ctx, lease)()
	leave := p.enter(ctx)
	if leave == nil {
		return
	}
	defer leave()
	for ctx.Err() == nil && l.Held() { // after a pause of the process, ctx ends a moment too late
		pause := p.callOnce(ctx)
		sleep(ctx, pause)
	}
}

// supervise aborts the work a grace after the end of ctx, or at the end of the lease.
func (p *partition) supervise(ctx, lease context.Context) (stop func()) {
	abort := p.lock.makeAbortable(ctx)
	returned, finish := context.WithCancel(context.Background())
	ignoreStop := context.AfterFunc(ctx, func() {
		p.w.locked(p.run.Stopped)
		sleep(returned, p.w.c.fleets.grace)
		if returned.Err() == nil && lease.Err() == nil {
			abort(ErrMoved)
		}
	})
	ignoreLoss := context.AfterFunc(lease, func() {
		abort(context.Cause(lease))
		p.w.locked(p.run.Lost)
	})
	return func() {
		ignoreStop()
		ignoreLoss()
		finish()
	}
}

// makeAbortable gives the lock a new Context, with the values of ctx. abort ends that context, and makes Held
// false, although the hold continues. Contexts from earlier calls still end only with the hold.
func (lk *Lock) makeAbortable(ctx context.Context) (abort func(why error)) {
	lk.Context()
	lk.mu.Lock()
	defer lk.mu.Unlock()
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	cancelEarlier := lk.cancel
	lk.ctx = ctx
	lk.cancel = func(why error) {
		cancel(why)
		cancelEarlier(why)
	}
	if lk.ended.Load() {
		cancel(lk.cause)
	}
	return func(why error) {
		lk.aborted.CompareAndSwap(nil, &why)
		cancel(why)
	}
}

// callOnce calls the work, and returns the pause before the next call.
func (p *partition) callOnce(ctx context.Context) (pause time.Duration) {
	p.w.locked(p.run.Called)
	err := p.callWork(ctx)
	if p.isEndOf(ctx, err) {
		err = nil
	}
	if err != nil {
		p.warn("dlm: the work on a partition failed", "why", err)
	}
	p.w.locked(func(now time.Duration) {
		pause = p.run.Returned(now, err)
		if err != nil {
			p.w.lastError = err
		}
	})
	return pause
}

// callWork turns a panic into an error. Otherwise one poison message would end each process that gets its
// partition.
func (p *partition) callWork(ctx context.Context) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v\n\n%s", value, debug.Stack())
		}
	}()
	return p.w.f(ctx, p.slot, p.lock)
}

// isEndOf reports whether err only says that the work was told to stop.
func (p *partition) isEndOf(ctx context.Context, err error) bool {
	if ctx.Err() == nil && p.lock.Held() {
		return false
	}
	return errors.Is(err, context.Canceled) || errors.Is(err, ctx.Err()) ||
		errors.Is(err, context.Cause(ctx)) || errors.Is(err, p.lock.Err())
}

func (p *partition) warn(text string, args ...any) {
	about := []any{"fleet", p.w.name, "partition", p.slot.Number}
	if p.slot.Name != "" {
		about = append(about, "name", p.slot.Name)
	}
	p.w.log.Warn(text, append(about, args...)...)
}

// guardSlots tells the engine that the session may acquire further partitions while the work on this one
// is still stopping after a revocation. That is safe because partition.enter keeps two runs of a partition
// apart. It returns false if the hold has ended.
func (lk *Lock) guardSlots() (held bool) {
	lk.s.c.onLoop(func(l *loop, _ time.Duration) { held = l.engine.GuardSlots(lk.s.id, lk.Token()) })
	return held
}

// enter waits until earlier work on the partition has returned, and marks the partition as busy until
// leave is called. The earlier work may have outlived its lease, and may belong to another Divide call,
// because all calls of a client share its session. enter returns nil if ctx ends first.
func (p *partition) enter(ctx context.Context) (leave func()) {
	busy := &p.w.c.fleets.work
	key, own := partitionKey{p.w.name, p.slot.Number}, make(chan struct{})
	for {
		earlier, isRunning := busy.LoadOrStore(key, own)
		if !isRunning {
			break
		}
		p.w.locked(p.run.Waits)
		p.warn("dlm: a partition waits for work that has outlived its lease")
		select {
		case <-earlier.(chan struct{}):
		case <-ctx.Done():
			return nil
		}
	}
	return func() {
		busy.Delete(key)
		close(own)
	}
}
