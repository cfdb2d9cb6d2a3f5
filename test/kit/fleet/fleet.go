package fleet

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// fleet is all holders. They run in generator processes, because one process may not open enough
// files, and so that they do not delay the measurement.
type fleet struct {
	generators []*generator
	local      holders // in this process
}

// start does not wait for the clients to connect.
func (f *fleet) start(shares []share, dir string, addresses []string) error {
	for _, s := range shares {
		g, err := startGenerator(assignment{s, dir, addresses})
		if err != nil {
			return err
		}
		f.generators = append(f.generators, g)
	}
	return nil
}

func (f *fleet) stop() {
	for _, g := range f.generators {
		g.kill()
	}
	for _, g := range f.generators {
		_ = g.cmd.Wait() // it reports the kill
	}
}

// refresh waits for an answer of each generator.
func (f *fleet) refresh() {
	var all sync.WaitGroup
	for _, g := range f.generators {
		all.Go(func() { _ = g.poll() }) // tally reports the error
	}
	all.Wait()
}

// tally adds up the latest answers, and does not wait.
func (f *fleet) tally() (total tally, failure error) {
	total = f.local.tally()
	for _, g := range f.generators {
		t, err := g.latest()
		total.add(t)
		failure = cmp.Or(failure, err)
	}
	return total, failure
}

func (f *fleet) resetStalls() {
	for _, g := range f.generators {
		g.stall.reset()
	}
}

func (f *fleet) longestStall() (longest time.Duration) {
	for _, g := range f.generators {
		longest = max(longest, g.stall.longest())
	}
	return longest
}

func (f *fleet) pids() (all []int) {
	for _, g := range f.generators {
		all = append(all, g.cmd.Process.Pid)
	}
	return all
}

// slowestWrite takes and releases a lock every 20 ms until ctx ends, and returns the longest time
// that one call took. Such a call takes the same path through the servers as a renewal.
func slowestWrite(ctx context.Context, session Session, calls *stopwatch) time.Duration {
	for sleep(ctx, 20*time.Millisecond) == nil {
		calls.start()
		lock, err := session(ctx, "probe")
		calls.stop()
		if err == nil {
			calls.start()
			_ = lock.Unlock(ctx)
			calls.stop()
		}
	}
	return calls.longest()
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
