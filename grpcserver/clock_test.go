package grpcserver

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"
)

// testClock is a clock for servers on real connections. A test can slow it down or advance it.
type testClock struct {
	mu       sync.Mutex
	base     time.Duration // the reading at since
	since    time.Time
	slowdown time.Duration // the divisor of real time
}

func newTestClock() *testClock { return &testClock{since: time.Now(), slowdown: 1} }

func (c *testClock) now() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.base + time.Since(c.since)/c.slowdown
}

func (c *testClock) advance(d time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.base += d
}

func (c *testClock) setSlowdown(factor int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.base += now.Sub(c.since) / c.slowdown
	c.since, c.slowdown = now, time.Duration(factor)
}

// startStableGroup is startGroup for a test that relies on who leads. The leader comes first. Until
// resume is called, the members' clock is so slow that an election timeout takes ten seconds or more.
func startStableGroup(ctx context.Context, t *testing.T, options ...func(*Options)) (all []*comrade, resume func()) {
	t.Helper()
	clock := newTestClock()
	all = startGroup(ctx, t, append(options, func(o *Options) { o.Clock = clock.now })...)
	resume = func() { clock.setSlowdown(1) }
	t.Cleanup(resume) // before the members stop
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		clock.setSlowdown(20)
		if i := slices.IndexFunc(all, func(m *comrade) bool { return m.leadsAll(all) }); i >= 0 {
			all[0], all[i] = all[i], all[0]
			return all, resume
		}
		resume()
	}
	t.Fatal("the members do not agree on a leader")
	return nil, nil
}

// leadsAll reports whether all members are ready, and name this one as their leader.
func (c *comrade) leadsAll(all []*comrade) bool {
	for _, m := range all {
		v := m.server().router.View()
		if v == nil || v.Leader != c.server().self.Member || !m.server().Ready() {
			return false
		}
	}
	return true
}
