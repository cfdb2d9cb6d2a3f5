package budget

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Drawn callers wait, give up, finish or stall. All end, and together they never exceed the budget.
func TestReservationsStayWithinTheBudget(t *testing.T) {
	const size = 100
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			b, r := New(size), rand.New(rand.NewPCG(seed, 0))
			seconds := func(most int) time.Duration { return time.Duration(1+r.IntN(most)) * time.Second }
			var conns [4]fakeConn
			var all sync.WaitGroup
			for range 30 {
				arrives, patience, needs, bytes := seconds(20), seconds(60), seconds(10), 1+r.IntN(size+20)
				conn := &conns[r.IntN(len(conns))]
				all.Go(func() {
					time.Sleep(arrives)
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					reservation, err := b.Reserve(ctx, conn, bytes)
					if err != nil {
						return
					}
					defer reservation.Release()
					began := time.Now()
					reservation.Watch(func() {
						if time.Since(began) < grace {
							t.Errorf("seed %d: a reservation was evicted before it was overdue", seed)
						}
					})
					b.mu.Lock()
					if b.used > size {
						t.Errorf("seed %d: %d bytes are in use", seed, b.used)
					}
					b.mu.Unlock()
					time.Sleep(needs)
				})
			}
			all.Wait()
			if b.used != 0 || len(b.queue)+len(b.overdue)+len(b.granted) != 0 {
				t.Errorf("seed %d: left are %d bytes, %d waiting and %d overdue", seed, b.used, len(b.queue), len(b.overdue))
			}
		})
	}
}

func TestOverdueReservationLastsUntilItIsWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(10)
		var evicted atomic.Bool
		b.TryReserve(&fakeConn{}, 6).Watch(func() { evicted.Store(true) })
		time.Sleep(time.Hour)
		small := b.TryReserve(nil, 4)
		synctest.Wait()
		if small == nil || evicted.Load() {
			t.Fatal("a reservation that fits must not cost another")
		}
		next := b.TryReserve(nil, 4)
		synctest.Wait()
		if next == nil || !evicted.Load() {
			t.Fatal("the overdue reservation was kept")
		}
	})
}

func TestSmallReservationDoesNotOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(10)
		first := b.TryReserve(nil, 5)
		go func() { _, _ = b.Reserve(t.Context(), nil, 10) }()
		synctest.Wait()
		if b.TryReserve(nil, 1) != nil {
			t.Error("small reservations could keep a large one waiting for ever")
		}
		first.Release()
	})
}

type fakeConn struct{ bytes atomic.Int64 }

func (c *fakeConn) Transferred() int64            { return c.bytes.Load() }
func (c *fakeConn) AfterClose(func()) func() bool { return func() bool { return true } }

func TestOnlySlowTransfersAreEvicted(t *testing.T) {
	for name, c := range map[string]struct {
		burst       int64
		every       time.Duration
		least, most time.Duration // until the eviction
	}{
		"silent":                     {0, time.Second, grace, grace + checkEvery},
		"stalled after a fast start": {1 << 40, time.Hour, grace + maxCredit, grace + maxCredit + 2*checkEvery},
		"half the rate":              {minRate / 20, time.Second / 10, 2 * grace, 2*grace + checkEvery},
		"the minimum rate, for ever": {minRate, time.Second, SendTime(0), time.Hour},
		"a page at a time, for ever": {8 * minRate, 8 * time.Second, SendTime(0), time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, conn, began := New(10), &fakeConn{}, time.Now()
			go func() {
				for t.Context().Err() == nil {
					conn.bytes.Add(c.burst)
					select {
					case <-time.After(c.every):
					case <-t.Context().Done():
					}
				}
			}()
			b.TryReserve(conn, 10).Watch(nil)
			_, _ = b.Reserve(t.Context(), nil, 1)
			if took := time.Since(began); took < c.least || took > c.most {
				t.Errorf("%s: evicted after %v", name, took)
			}
		})
	}
}
