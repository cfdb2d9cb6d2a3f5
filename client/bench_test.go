package client_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
)

// BenchmarkPairs has many goroutines of one session, each with a lock of its own.
func BenchmarkPairs(b *testing.B) {
	var n atomic.Int64
	pairs(b, func() string { return fmt.Sprint("lock", n.Add(1)) })
}

// BenchmarkContendedPairs has them all take turns with one lock.
func BenchmarkContendedPairs(b *testing.B) {
	pairs(b, func() string { return "lock" })
}

func pairs(b *testing.B, nextName func() string) {
	addr, stop := startServer()
	defer stop()
	c, _ := client.Dial(addr)
	defer c.Close()
	s, err := c.OpenSession(b.Context())
	if err != nil {
		b.Fatal(err)
	}
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		name := nextName()
		for pb.Next() {
			l, err := s.Lock(b.Context(), name)
			if err != nil {
				b.Error(err)
				return
			}
			_ = l.Unlock(b.Context())
		}
	})
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "pairs/s")
}

// BenchmarkThousandWaiters measures how quickly one lock passes through a queue of 1,000 sessions,
// and checks that they get it in order.
func BenchmarkThousandWaiters(b *testing.B) {
	const sessions = 1000
	addr, stop := startServer()
	defer stop()
	c, _ := client.Dial(addr)
	defer c.Close()
	all := make([]*client.Session, sessions+1)
	for i := range all {
		var err error
		if all[i], err = c.OpenSession(b.Context(), client.WithTTL(time.Hour)); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		b.StopTimer()
		first, err := all[sessions].Lock(b.Context(), "one")
		if err != nil {
			b.Fatal(err)
		}
		tokens := make([]uint64, sessions)
		var wg sync.WaitGroup
		for i := range sessions {
			wg.Go(func() {
				l, err := all[i].Lock(b.Context(), "one")
				if err == nil {
					tokens[i] = l.Token()
					err = l.Unlock(b.Context())
				}
				if err != nil {
					b.Error(err)
				}
			})
			awaitWaiters(b, c, i+1)
		}
		b.StartTimer()
		if err := first.Unlock(b.Context()); err != nil {
			b.Fatal(err)
		}
		wg.Wait()
		for i := 1; i < sessions; i++ {
			if tokens[i] <= tokens[i-1] {
				b.Fatalf("waiter %d got token %d, and the one before it %d", i, tokens[i], tokens[i-1])
			}
		}
	}
	b.ReportMetric(float64(b.N*sessions)/b.Elapsed().Seconds(), "grants/s")
}

func awaitWaiters(b *testing.B, c *client.Client, n int) {
	for {
		st, err := c.Status(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		if st.GetWaiters() >= uint64(n) {
			return
		}
	}
}
