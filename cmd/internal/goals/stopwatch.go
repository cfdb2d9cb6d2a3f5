package goals

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/rig"
)

// stopwatch measures how much a busy machine delays a scenario. Upper bounds on time hold only
// while client and server get to run.
type stopwatch struct {
	scheduler delay // of this process: how late a sleeping goroutine wakes up
	server    delay // of the server, with its disk: how long a logged request takes
	stop      context.CancelFunc
	running   sync.WaitGroup
}

// delay is the longest time that a repeated step took.
type delay struct {
	worst atomic.Int64
	due   atomic.Pointer[time.Time] // of the step in progress
}

// step runs f, which should take the given time.
func (d *delay) step(expected time.Duration, f func()) {
	d.due.Store(new(time.Now().Add(expected)))
	f()
	d.worst.Store(int64(d.longest()))
	d.due.Store(nil)
}

// longest includes the step in progress: a scenario may resume from a stall before the step does.
func (d *delay) longest() time.Duration {
	var current time.Duration
	if due := d.due.Load(); due != nil {
		current = time.Since(*due)
	}
	return max(current, time.Duration(d.worst.Load()))
}

const (
	stopwatchTick = 5 * time.Millisecond
	probeEvery    = 50 * time.Millisecond
)

// startStopwatch watches this process and, unless addr is empty, the server.
func startStopwatch(ctx context.Context, addr string) *stopwatch {
	w := &stopwatch{}
	ctx, w.stop = context.WithCancel(ctx)
	w.running.Go(func() {
		for ctx.Err() == nil {
			w.scheduler.step(stopwatchTick, func() { sleep(ctx, stopwatchTick) })
		}
	})
	if addr != "" {
		w.running.Go(func() { w.probe(ctx, addr) })
	}
	return w
}

// probe times keep-alives of its own session. It ignores errors: they excuse nothing, and the
// scenario reports a server that does not work.
func (w *stopwatch) probe(ctx context.Context, addr string) {
	raw, err := rig.NewRaw(addr)
	if err != nil {
		return
	}
	defer raw.Close()
	var session *rig.RawSession
	w.server.step(0, func() { session, err = raw.Open(ctx, nextTTL) })
	if err != nil {
		return
	}
	for ctx.Err() == nil {
		w.server.step(0, func() {
			_, _ = session.Call(ctx, &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
		})
		sleep(ctx, probeEvery)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	_, _ = session.Call(ctx, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
}

// lateness is added to upper bounds. The server's delay is not: a slow server must not pass.
func (w *stopwatch) lateness() time.Duration { return w.scheduler.longest() }

// close returns the longest stall of this process or the server.
func (w *stopwatch) close() time.Duration {
	stall := max(w.scheduler.longest(), w.server.longest())
	w.stop()
	w.running.Wait()
	return stall
}

// lateError is a failure that a stall can cause. Violations of safety are never lateErrors.
type lateError struct{ error }

func (e lateError) Unwrap() error { return e.error }

// ifLate marks err, unless it is nil, as one that counts only if nothing stalled.
func ifLate(err error) error {
	if err == nil {
		return nil
	}
	return lateError{err}
}

const (
	// minStall is a tenth of the shortest TTL: several such delays in a row can let a lease expire.
	minStall   = 100 * time.Millisecond
	awakeTries = 10
)

// whileAwake runs a scenario, and repeats it when it fails with a lateError during a stall. A
// scenario never passes because of a stall: one attempt has to succeed completely.
func whileAwake(ctx context.Context, s *rig.Scenario, addr string, once func(w *stopwatch) error) error {
	for try := 1; ; try++ {
		w := startStopwatch(ctx, addr)
		err := once(w)
		stall := w.close()
		switch {
		case !errors.As(err, new(lateError)) || stall < minStall || ctx.Err() != nil:
			return err
		case try == awakeTries:
			return fmt.Errorf("%w; the machine or the server stalled in all %d attempts", err, awakeTries)
		}
		s.See("%v; the machine or the server stalled for %v, so the scenario is repeated", err, roundMS(stall))
	}
}
