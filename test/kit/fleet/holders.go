package fleet

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	attemptTimeout = 30 * time.Second // from a client's dial to its lock
	retryPause     = time.Second
)

// tally counts what has happened to some clients.
type tally struct {
	Acquired   int
	Lost       int64
	Failed     int // attempts that ended without a lock
	FirstError string
}

func (t *tally) add(other tally) {
	t.Acquired += other.Acquired
	t.Lost += other.Lost
	t.Failed += other.Failed
	t.FirstError = cmp.Or(t.FirstError, other.FirstError)
}

// holders are the clients of one process. Each has its own connections, session and lock, and only
// renews. They end with the process.
type holders struct {
	dial func() (Client, error)

	mu    sync.Mutex
	total tally
}

func (h *holders) record(t tally) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.total.add(t)
}

func (h *holders) tally() tally {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.total
}

// start returns when all clients of the share have acquired their locks, or ctx has ended.
func (h *holders) start(ctx context.Context, s share, ttl time.Duration) {
	var next atomic.Int64
	var starters sync.WaitGroup
	for range s.AtOnce {
		starters.Go(func() {
			for i := next.Add(1); i <= int64(s.Clients) && ctx.Err() == nil; i = next.Add(1) {
				h.addWithRetries(ctx, fmt.Sprint("fleet-", s.Offset+int(i)), ttl)
			}
		})
	}
	starters.Wait()
}

func (h *holders) addWithRetries(ctx context.Context, name string, ttl time.Duration) {
	for ctx.Err() == nil {
		_, err := h.add(ctx, name, ttl)
		if err == nil {
			return
		}
		h.record(tally{Failed: 1, FirstError: err.Error()})
		_ = sleep(ctx, retryPause)
	}
}

// add starts one client, and returns its session once it holds the lock.
func (h *holders) add(ctx context.Context, name string, ttl time.Duration) (Session, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	one, session, err := openSession(ctx, h.dial, ttl)
	if err != nil {
		return nil, err
	}
	lock, err := session(ctx, name)
	if err != nil {
		one.Leave()
		return nil, err
	}
	h.record(tally{Acquired: 1})
	context.AfterFunc(lock.Context(), func() {
		h.record(tally{Lost: 1, FirstError: context.Cause(lock.Context()).Error()})
	})
	return session, nil
}

func openSession(ctx context.Context, dial func() (Client, error), ttl time.Duration) (Client, Session, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	one, err := dial()
	if err != nil {
		return nil, nil, err
	}
	session, err := one.Open(ctx, ttl)
	if err != nil {
		one.Leave()
		return nil, nil, err
	}
	return one, session, nil
}
