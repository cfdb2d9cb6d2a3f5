package client

import (
	"context"
	"time"

	"dlm/internal/testhook"
)

// init gives package dlmtest a way to list, by token, the contexts of a client's holds of one lock.
func init() {
	testhook.Holds = func(c any, lock string) map[uint64][]context.Context {
		var locks []*Lock
		c.(*Client).onLoop(func(l *loop, _ time.Duration) {
			for _, s := range l.sessions {
				for _, first := range s.locks {
					for lk := first; lk != nil && lk.name == lock; lk = lk.next {
						locks = append(locks, lk)
					}
				}
			}
		})
		holds := map[uint64][]context.Context{}
		for _, lk := range locks {
			holds[lk.Token()] = append(holds[lk.Token()], lk.Context())
		}
		return holds
	}
}
