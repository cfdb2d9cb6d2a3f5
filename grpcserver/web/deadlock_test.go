package web

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func TestCycleThroughATruncatedQueueIsDoubtful(t *testing.T) {
	label := func(session uint64) string { return fmt.Sprint("job host pid ", session) }
	lock := func(name string, holder, waiter uint64) *dlmv1.LockInfo {
		return &dlmv1.LockInfo{
			Lock:    name,
			Holders: []*dlmv1.Holder{{Session: holder, Token: holder, Label: label(holder)}},
			Waiters: []*dlmv1.Waiter{{Session: waiter, Label: label(waiter)}},
		}
	}
	for unlisted := range uint64(2) {
		a := &dlmv1.ReadAnswer{Stamp: uint64(time.Minute), Locks: []*dlmv1.LockInfo{lock("a", 1, 2), lock("b", 2, 1)}}
		a.Locks[0].UnlistedWaiters = unlisted
		if found := searchSnapshot(a); len(found.Cycle) != 2 || (found.Doubt != "") != (unlisted > 0) {
			t.Errorf("with %d unlisted waiters: %+v", unlisted, found)
		}
	}
}
