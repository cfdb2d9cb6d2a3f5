package client

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"dlm/client/internal/fleet"
	"dlm/internal/fleetvalue"
	"dlm/internal/refusal"
)

// fleets is what the workers of one client share.
type fleets struct {
	log     *asyncLogger // the client's, or else slog's default, so that failures are seen
	grace   time.Duration
	watches chan struct{} // a semaphore: one item for each open watch
	work    sync.Map      // by partitionKey: a channel that is closed when the work on it ends

	mu      sync.Mutex
	workers map[string][]*worker // by fleet, oldest first
}

// register makes a worker known to WorkerStatus.
func (f *fleets) register(w *worker) (unregister func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.workers == nil {
		f.workers = map[string][]*worker{}
	}
	f.workers[w.name] = append(f.workers[w.name], w)
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.workers[w.name] = slices.DeleteFunc(f.workers[w.name], func(other *worker) bool { return other == w })
		if len(f.workers[w.name]) == 0 {
			delete(f.workers, w.name)
		}
	}
}

// inPool takes the place of n in a fleet that divides a pool.
const inPool = 0

type partitionFunc = func(ctx context.Context, slot Slot, l *Lock) error

// worker is one call of Divide or DividePool. The calls that use the same name form a fleet, and a worker
// is a member while it holds name+"/members". After losing that hold it joins again, even if work from the
// earlier membership is still running.
type worker struct {
	c     *Client
	log   *asyncLogger
	name  string
	n     int
	f     partitionFunc
	began time.Time

	call          context.Context // ends when the worker begins to leave
	stop          context.CancelCauseFunc
	goroutines    sync.WaitGroup
	healthChanged chan struct{} // holds at most one signal, for the membership
	makesRoomAt   time.Duration // the earliest time to leave for a worker that stands by; only serve uses it

	mu      sync.Mutex
	work    fleet.Work[partitionHold]
	contact fleet.Contact
	health  fleetvalue.Health
	share   int
	// lastError is the latest error of any work. It explains an illness after the partitions have moved.
	lastError error
}

func (c *Client) newWorker(name string, n int, f partitionFunc) *worker {
	return &worker{
		c: c, log: c.fleets.log, name: name, n: n, f: f, began: time.Now(), healthChanged: make(chan struct{}, 1),
	}
}

func (w *worker) now() time.Duration { return time.Since(w.began) }

// locked calls f with the time, while it holds w.mu.
func (w *worker) locked(f func(now time.Duration)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f(w.now())
}

// run joins the fleet again after each loss of the membership, and returns why it has stopped.
func (w *worker) run(ctx context.Context) error {
	w.call, w.stop = context.WithCancelCause(ctx)
	defer w.stop(nil)
	defer w.log.flush(closeGrace)
	defer w.c.fleets.register(w)()
	defer w.startMonitor()()
	defer w.goroutines.Wait()
	for w.call.Err() == nil {
		w.report(w.call, "dlm: not a member of the fleet; joining again", w.join(w.call))
		sleep(w.call, fleet.Pause)
	}
	return causeOf(w.call)
}

// join waits for a membership, and serves until that ends. It does not wait for the work, so slow work delays
// only its own partition.
func (w *worker) join(ctx context.Context) error {
	var value fleetvalue.Member
	w.locked(func(now time.Duration) {
		value.Health = w.health
		w.contact.Asks(now)
	})
	lock, err := w.acquireMembership(ctx, value)
	if err != nil {
		w.locked(func(now time.Duration) { w.contact.Refused(now, err) })
		return err
	}
	return lock.do(ctx, func(ctx context.Context, lock *Lock) error {
		w.newMembership(ctx, lock, value).serve()
		return nil
	})
}

func (w *worker) acquireMembership(ctx context.Context, value fleetvalue.Member) (*Lock, error) {
	s, err := w.c.Session(ctx)
	if err != nil {
		return nil, err
	}
	w.locked(w.contact.Joins)
	return s.Lock(ctx, w.name+fleetvalue.MembersSuffix, w.permit(Shared()), Value(value.Bytes()))
}

// permit returns the option for one permit of either of the fleet's locks, or the given one without n.
func (w *worker) permit(withoutN LockOption) LockOption {
	if w.n == inPool {
		return withoutN
	}
	return Permits(uint64(w.n))
}

// report ends the call if repeating cannot cure err, and otherwise logs it. An error after the end of
// ctx only reflects that end.
func (w *worker) report(ctx context.Context, text string, err error) {
	switch {
	case err == nil || ctx.Err() != nil:
	case w.c.managed.isStopped(): // err only says that the session was closed
		w.stop(ErrClosed)
	case isIncurable(err), w.n == inPool && errors.Is(err, ErrNotFound):
		w.stop(err)
	default:
		w.log.Warn(text, "fleet", w.name, "why", err)
	}
}

func isIncurable(err error) bool {
	if errors.Is(err, ErrLost) {
		return false // whatever ended the session, the next one may work
	}
	if errors.Is(err, ErrTokenExpired) || slices.ContainsFunc(ServerErrors(err), refusesExpiredJWT) {
		return false // running work must outlast an outage of the access token's issuer
	}
	causes := []error{ErrPermits, ErrDenied, ErrUnauthenticated, ErrInvalid, ErrUnsupported, ErrCluster, ErrClosed}
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

func refusesExpiredJWT(e *ServerError) bool { return refusal.IsExpiry(e.Err) }

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
