package supervise

import (
	"context"
	"math"
	"time"

	"dlm/client"
)

// leaseEnd returns the earliest lease end of the locks. held is false if any is lost.
func leaseEnd(locks []*client.Lock) (first time.Duration, held bool) {
	for i, l := range locks {
		end, held := l.LeaseEnd()
		if !held {
			return 0, false
		}
		if i == 0 || end < first {
			first = end
		}
	}
	return first, true
}

// holdLimitEnd returns when the first of the locks' hold limits expires, which may be never.
func holdLimitEnd(locks []*client.Lock) time.Duration {
	first := time.Duration(math.MaxInt64)
	for _, l := range locks {
		if end, limited := l.HoldLimitEnd(); limited {
			first = min(first, end)
		}
	}
	return first
}

// Loss returns the error of a lost lock, or nil if all are held.
func Loss(locks []*client.Lock) error {
	for _, l := range locks {
		if l.Err() != nil {
			return l.Err()
		}
	}
	return nil
}

// firstLost delivers each lock as it is lost.
func firstLost(locks []*client.Lock) <-chan *client.Lock {
	lost := make(chan *client.Lock, len(locks))
	for _, l := range locks {
		context.AfterFunc(l.Context(), func() { lost <- l })
	}
	return lost
}
