package fleet

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// admitNewcomers starts clients all at once. Each locks and unlocks as fast as it can.
func (m *measurement) admitNewcomers(ctx context.Context) (string, error) {
	during, cancel := context.WithTimeout(ctx, m.longerThanTTL())
	defer cancel()
	var pairs atomic.Int64
	var all sync.WaitGroup
	for i := range m.Newcomers {
		c, err := m.cluster.Dial()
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
	m.NewcomerPairs = pairs.Load()
	return fmt.Sprintf("%d lock in a loop for %v, and complete %d pairs", m.Newcomers, m.longerThanTTL(), m.NewcomerPairs), ctx.Err()
}

func (m *measurement) lockUntilError(ctx context.Context, c Client, name string) (pairs int64) {
	session, err := c.Open(ctx, m.TTL)
	if err != nil {
		return 0
	}
	for {
		lock, err := session(ctx, name)
		if err != nil || lock.Unlock(ctx) != nil {
			return pairs
		}
		pairs++
	}
}
