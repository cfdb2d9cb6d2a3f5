package fleet

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// startingAtOnce is how many clients of the fleet are between their dial and their lock.
const startingAtOnce = 64

// fleet is the clients. Each has a connection, a session and a lock, and only renews. They
// end with the process.
type fleet struct {
	lost atomic.Int64
}

// start returns when n clients hold their locks, or one has failed to get its lock.
func (f *fleet) start(ctx context.Context, c *Cluster, n int, ttl time.Duration) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var next atomic.Int64
	var starters sync.WaitGroup
	for range startingAtOnce {
		starters.Go(func() {
			for i := next.Add(1); i <= int64(n) && ctx.Err() == nil; i = next.Add(1) {
				if _, err := f.add(ctx, c, fmt.Sprint("fleet-", i), ttl); err != nil {
					fail(fmt.Errorf("client %d: %w", i, err))
				}
			}
		})
	}
	starters.Wait()
	return context.Cause(ctx)
}

// add starts one client, and returns its session once it holds the lock.
func (f *fleet) add(ctx context.Context, c *Cluster, name string, ttl time.Duration) (Session, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	one, err := c.Dial()
	if err != nil {
		return nil, err
	}
	session, err := one.Open(ctx, ttl)
	if err != nil {
		return nil, err
	}
	lock, err := session(ctx, name)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(lock.Context(), func() { f.lost.Add(1) })
	return session, nil
}

// slowestWrite takes and releases a lock every 20 ms until ctx ends, and returns the longest time
// that one call took. Such a call takes the same path through the servers as a renewal.
func slowestWrite(ctx context.Context, session Session) (slowest time.Duration) {
	for sleep(ctx, 20*time.Millisecond) == nil {
		began := time.Now()
		lock, err := session(ctx, "probe")
		granted := time.Now()
		if err == nil {
			_ = lock.Unlock(ctx)
		}
		slowest = max(slowest, granted.Sub(began), time.Since(granted))
	}
	return slowest
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
