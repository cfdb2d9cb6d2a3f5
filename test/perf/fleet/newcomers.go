package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"dlm/client"
)

// newcomersStay is longer than the holders' usual TTL, so that holders who are starved lose their locks.
const newcomersStay = 15 * time.Second

// admitNewcomers starts clients all at once. Each locks and unlocks as fast as it can.
func (m *measurement) admitNewcomers(ctx context.Context) (string, error) {
	during, cancel := context.WithTimeout(ctx, newcomersStay)
	defer cancel()
	var pairs atomic.Int64
	var all sync.WaitGroup
	for i := range m.newcomers {
		c, err := m.cluster.dial()
		if err != nil {
			return "", err
		}
		all.Go(func() {
			defer c.Leave()
			for during.Err() == nil {
				pairs.Add(m.lockUntilError(during, c, fmt.Sprint("newcomer-", i)))
				_ = sleep(during, 100*time.Millisecond)
			}
		})
	}
	all.Wait()
	return fmt.Sprintf("%d lock in a loop for %v, and complete %d pairs", m.newcomers, newcomersStay, pairs.Load()), ctx.Err()
}

func (m *measurement) lockUntilError(ctx context.Context, c *client.Client, name string) (pairs int64) {
	session, err := c.OpenSession(ctx, client.WithTTL(m.ttl))
	if err != nil {
		return 0
	}
	for {
		lock, err := session.Lock(ctx, name)
		if err != nil || lock.Unlock(ctx) != nil {
			return pairs
		}
		pairs++
	}
}
