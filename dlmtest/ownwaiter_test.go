package dlmtest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/dlmtest"
)

// turns records the order in which callers get a lock.
type turns struct {
	*testing.T
	served chan string
}

func newTurns(t *testing.T) turns { return turns{t, make(chan string, 1000)} }

// ask starts a caller that releases its locks at once, and gives its acquire time to arrive.
func (x turns) ask(c *client.Client, who string, names []string, opts ...client.LockOption) {
	go func() {
		locks, err := c.LockAll(x.Context(), names, opts...)
		if err != nil {
			who = fmt.Sprint(who, ": ", err)
		}
		x.served <- who
		for _, l := range locks {
			_ = l.Unlock(x.Context())
		}
	}()
	time.Sleep(100 * time.Millisecond)
}

func (x turns) want(order ...string) {
	x.Helper()
	time.Sleep(time.Minute)
	var got []string
	for len(x.served) > 0 {
		got = append(got, <-x.served)
	}
	if !slices.Equal(got, order) {
		x.Errorf("served %q, want %q", got, order)
	}
}

func clientLock(t *testing.T, c *client.Client, name string, opts ...client.LockOption) *client.Lock {
	t.Helper()
	l, err := c.Lock(t.Context(), name, opts...)
	must(t, err)
	return l
}

func wantWaiters(t *testing.T, c *client.Client, name string, want int) {
	t.Helper()
	info, err := c.GetLock(t.Context(), name)
	must(t, err)
	if got := len(info.GetWaiters()); got != want {
		t.Errorf("%q has %d waiters, want %d", name, got, want)
	}
}

var justL = []string{"l"}

func TestOwnWaiterKeepsItsPlace(t *testing.T) {
	type options = []client.LockOption
	for what, c := range map[string]struct {
		holder, waiter options
		names          []string
	}{
		"exclusive":               {nil, nil, justL},
		"shared behind exclusive": {nil, options{client.Shared()}, justL},
		"exclusive behind shared": {options{client.Shared()}, nil, justL},
		"behind a semaphore":      {options{client.Permits(2)}, nil, justL},
		"behind a minimum hold":   {options{client.AtLeast(5 * time.Second)}, nil, justL},
		"several locks":           {nil, nil, []string{"other", "l"}},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, x := dlmtest.Start(t), newTurns(t)
				here, there := server.Client(), server.Client()
				held := clientLock(t, here, "l", c.holder...)
				x.ask(here, "first", c.names, c.waiter...)
				wantWaiters(t, here, "l", 1)
				s, err := here.Session(t.Context())
				must(t, err)
				contended := false
				for len(s.Events()) > 0 {
					ev := <-s.Events()
					contended = contended || ev.Kind == client.Contended && ev.Token == held.Token()
				}
				if !contended {
					t.Error("the holder was not told of the waiter")
				}
				x.ask(there, "second", justL)
				x.ask(here, "third", justL)
				x.ask(there, "fourth", justL)
				must(t, held.Unlock(t.Context()))
				x.want("first", "second", "third", "fourth")
			})
		})
	}
}

// Waiters beyond the engine's bound, or beyond half of a limit, wait in the client and in order.
func TestOwnWaitersLeaveRoom(t *testing.T) {
	for what, c := range map[string]struct {
		limits   *dlmv1.Limits
		onServer int
	}{
		"default limits":    {&dlmv1.Limits{}, 8},
		"waiters-per-lock":  {&dlmv1.Limits{WaitersPerLock: 4}, 2},
		"holds-per-session": {&dlmv1.Limits{HoldsPerSession: 2}, 0},
		"window":            {&dlmv1.Limits{Window: 24}, 3},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, x := dlmtest.Start(t), newTurns(t)
				must(t, server.Client().SetLimits(t.Context(), c.limits))
				here := server.Client()
				held := clientLock(t, here, "l")
				var order []string
				for i := range 30 {
					order = append(order, fmt.Sprint(i))
					x.ask(here, order[i], justL)
				}
				wantWaiters(t, here, "l", c.onServer)
				clientLock(t, here, "other")
				_, err := server.Client().Lock(t.Context(), "l", client.Wait(time.Second))
				wantError(t, err, client.ErrWaitTimeout)
				must(t, held.Unlock(t.Context()))
				x.want(order...)
			})
		})
	}
}

// Room in the session's window goes to the lock that has waited for it longest.
func TestOwnWaitersShareTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, x := dlmtest.Start(t), newTurns(t)
		must(t, server.Client().SetLimits(t.Context(), &dlmv1.Limits{Window: 8}))
		here := server.Client()
		busy := clientLock(t, here, "busy")
		stalled := clientLock(t, here, "l")
		x.ask(here, "busy", []string{"busy"})
		x.ask(here, "l", justL)
		wantWaiters(t, here, "l", 0)
		must(t, busy.Unlock(t.Context()))
		x.want("busy")
		wantWaiters(t, here, "l", 1)
		must(t, stalled.Unlock(t.Context()))
		x.want("l")
	})
}

func TestOwnWaiterGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here := dlmtest.Start(t).Client()
		held := clientLock(t, here, "l")
		_, err := here.TryLock(t.Context(), "l")
		wantError(t, err, client.ErrNotAcquired)
		_, err = here.Lock(t.Context(), "l", client.Wait(time.Second))
		wantError(t, err, client.ErrWaitTimeout)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = here.Lock(ctx, "l")
		wantError(t, err, context.DeadlineExceeded)
		time.Sleep(time.Second)
		wantWaiters(t, here, "l", 0)
		must(t, held.Unlock(t.Context()))
		_, err = here.TryLock(t.Context(), "l")
		must(t, err)
	})
}

// The holder can still reenter and change its mode, and a downgrade lets its own shared waiter in.
func TestOwnWaiterDoesNotBlockTheHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, x := dlmtest.Start(t).Client(), newTurns(t)
		held := clientLock(t, here, "l")
		x.ask(here, "reader", justL, client.Shared())
		x.ask(here, "writer", justL)
		must(t, clientLock(t, here, "l", client.Reentrant()).Unlock(t.Context()))
		must(t, held.Downgrade(t.Context()))
		x.want("reader")
		must(t, held.Upgrade(t.Context()))
		x.want()
		must(t, held.Unlock(t.Context()))
		x.want("writer")
	})
}

// A reentrant call uses the hold that an earlier call gets, and does not wait for its release.
func TestReentrantJoinsOwnWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, x := dlmtest.Start(t), newTurns(t)
		here := server.Client()
		held := clientLock(t, server.Client(), "l")
		tokens := make(chan uint64, 2)
		for range 2 {
			go func() {
				if l, err := here.Lock(t.Context(), "l", client.Reentrant()); err == nil {
					tokens <- l.Token()
				}
			}()
			x.want()
		}
		must(t, held.Unlock(t.Context()))
		x.want()
		if len(tokens) != 2 {
			t.Fatalf("%d of the two calls have the lock", len(tokens))
		}
		if first, second := <-tokens, <-tokens; first != second {
			t.Errorf("the calls have the tokens %d and %d", first, second)
		}
	})
}

// The server does not wait for a function that outlasts its hold. Callers in its own session do.
func TestOwnWaiterWaitsForFunction(t *testing.T) {
	for what, c := range map[string]struct {
		opts  []client.LockOption
		now   bool
		names []string
	}{
		"hold limit":                 {[]client.LockOption{client.HoldLimit(5 * time.Second)}, false, justL},
		"revoked now":                {nil, true, justL},
		"revoked now, several locks": {nil, true, []string{"other", "l"}},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, x := dlmtest.Start(t), newTurns(t)
				here, stop := server.Client(), make(chan struct{})
				slow := func(context.Context, *client.Lock) error { <-stop; return nil }
				go here.Do(t.Context(), "l", slow, c.opts...)
				time.Sleep(time.Second)
				x.ask(here, "first", c.names)
				x.ask(here, "second", justL)
				x.ask(server.Client(), "elsewhere", justL)
				if c.now {
					_, err := server.Client().Revoke(t.Context(), "l", client.RevokeNow())
					must(t, err)
				}
				x.want("elsewhere")
				close(stop)
				x.want("first", "second")
			})
		})
	}
}
