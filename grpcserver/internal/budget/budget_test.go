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
func TestTurnsStayWithinTheBudget(t *testing.T) {
	const size = 100
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			b, r := New(size), rand.New(rand.NewPCG(seed, 0))
			seconds := func(most int) time.Duration { return time.Duration(1+r.IntN(most)) * time.Second }
			var all sync.WaitGroup
			for range 30 {
				arrives, patience, limit, needs, bytes := seconds(20), seconds(60), seconds(5), seconds(10), 1+r.IntN(size+20)
				all.Go(func() {
					time.Sleep(arrives)
					ctx, cancel := context.WithTimeout(t.Context(), patience)
					defer cancel()
					turn, err := b.Take(ctx, bytes)
					if err != nil {
						return
					}
					defer turn.End()
					began := time.Now()
					turn.Limit(limit, func() {
						if time.Since(began) < limit {
							t.Errorf("seed %d: a turn was taken away before it was overdue", seed)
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
			if b.used != 0 || len(b.queue)+len(b.overdue) != 0 {
				t.Errorf("seed %d: left are %d bytes, %d waiting and %d overdue", seed, b.used, len(b.queue), len(b.overdue))
			}
		})
	}
}

func TestOverdueTurnLastsUntilItIsWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(10)
		var evicted atomic.Bool
		b.TryTake(6).Limit(time.Second, func() { evicted.Store(true) })
		time.Sleep(time.Hour)
		small := b.TryTake(4)
		synctest.Wait()
		if small == nil || evicted.Load() {
			t.Fatal("a turn that fits must not cost another")
		}
		next := b.TryTake(4)
		synctest.Wait()
		if next == nil || !evicted.Load() {
			t.Fatal("the overdue turn was kept")
		}
	})
}

func TestSmallTurnDoesNotOvertake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(10)
		first := b.TryTake(5)
		go func() { _, _ = b.Take(t.Context(), 10) }()
		synctest.Wait()
		if b.TryTake(1) != nil {
			t.Error("small turns could keep a large one waiting for ever")
		}
		first.End()
	})
}
