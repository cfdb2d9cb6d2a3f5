package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"time"

	"dlm/client"
)

const (
	crowd    = 10_000
	times    = 1000            // that a call is made
	settle   = 2 * time.Second // for the waiters to reach their queues
	patience = 5 * time.Second // after which a call counts as blocked
)

// shape is what else a client does while its calls are measured.
type shape struct {
	name    string
	holds   bool                                      // it holds a crowd of keys
	waitsOn func(i int) (string, []client.LockOption) // what each of a crowd of waiters asks for, or nil
}

func key(i int) string { return fmt.Sprint("key/", i) }

var shapes = []shape{
	{name: "alone"},
	{name: "10,000 holds", holds: true},
	{name: "waiters on 10,000 keys", holds: true, waitsOn: func(i int) (string, []client.LockOption) { return key(i), nil }},
	{name: "10,000 waiters for a pool", waitsOn: func(int) (string, []client.LockOption) {
		return "pool", []client.LockOption{client.Pool()}
	}},
}

var calls = []struct {
	name string
	make func(context.Context, *client.Client) error
}{
	{"lock and unlock", func(ctx context.Context, c *client.Client) error {
		l, err := c.Lock(ctx, "free")
		if err != nil {
			return err
		}
		return l.Unlock(ctx)
	}},
	{"failed try", func(ctx context.Context, c *client.Client) error {
		if _, err := c.TryLock(ctx, "taken"); !errors.Is(err, client.ErrNotAcquired) {
			return fmt.Errorf("got %v, want a failed try", err)
		}
		return nil
	}},
}

// cost is what one call takes.
type cost struct {
	cpu, p99 time.Duration
	blocked  bool
}

// measure returns the cost of each of the calls.
func (s shape) measure(ctx context.Context, address string) (costs []cost, err error) {
	rival, err := dial(address)
	if err != nil {
		return nil, err
	}
	defer rival.Leave()
	if err := occupy(ctx, rival); err != nil {
		return nil, err
	}
	c, err := dial(address)
	if err != nil {
		return nil, err
	}
	var waiters sync.WaitGroup
	defer waiters.Wait()
	defer c.Leave()
	if err := s.prepare(ctx, c, &waiters); err != nil {
		return nil, err
	}
	for _, call := range calls {
		measured, err := repeat(ctx, func(ctx context.Context) error { return call.make(ctx, c) })
		if err != nil {
			return nil, err
		}
		costs = append(costs, measured)
	}
	return costs, nil
}

func dial(address string) (*client.Client, error) {
	return client.Dial(address, client.WithSession(client.WithTTL(5*time.Minute)))
}

// occupy takes the lock "taken", and the only slot of a pool.
func occupy(ctx context.Context, rival *client.Client) error {
	if _, err := rival.SetPoolSize(ctx, "pool", 1); err != nil {
		return err
	}
	if _, err := rival.Lock(ctx, "pool", client.Pool()); err != nil {
		return err
	}
	_, err := rival.Lock(ctx, "taken")
	return err
}

func (s shape) prepare(ctx context.Context, c *client.Client, waiters *sync.WaitGroup) error {
	if _, err := c.Session(ctx); err != nil {
		return err
	}
	for first := 0; s.holds && first < crowd; first += 250 {
		var names []string
		for i := range 250 {
			names = append(names, key(first+i))
		}
		if _, err := c.LockAll(ctx, names); err != nil {
			return err
		}
	}
	if s.waitsOn == nil {
		return nil
	}
	for i := range crowd {
		name, opts := s.waitsOn(i)
		waiters.Go(func() { _, _ = c.Lock(ctx, name, opts...) }) // until the client leaves
	}
	time.Sleep(settle)
	return nil
}

// repeat measures a call, after it has made sure that the call returns.
func repeat(ctx context.Context, call func(context.Context) error) (cost, error) {
	first, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := call(first); err != nil && first.Err() != nil && ctx.Err() == nil {
		return cost{blocked: true}, nil
	}
	runtime.GC() // of what the preparation has left
	took := make([]time.Duration, times)
	before := cpuTime()
	for i := range took {
		began := time.Now()
		if err := call(ctx); err != nil {
			return cost{}, err
		}
		took[i] = time.Since(began)
	}
	cpu := cpuTime() - before
	slices.Sort(took)
	return cost{cpu: cpu / times, p99: took[times*99/100]}, nil
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
