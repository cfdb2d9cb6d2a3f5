package core

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A client that never releases costs bounded memory, and its latest losses survive a snapshot.
func TestExpiredHoldsAreBounded(t *testing.T) {
	x := newTable(t)
	s, last := x.open(1), uint64(0)
	for i := range expiredKept + 5 {
		last = x.do(s, &dlmv1.Acquire{Lock: fmt.Sprint(i), HoldLimitNanos: uint64(time.Millisecond)}).GetToken()
	}
	x.entry(uint64(time.Second))
	restored, err := Restore(x.c.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	read := &dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{Session: s, Expiring: true}}}
	for c, want := range map[*Core]int{x.c: expiredKept, restored: lossesKept} {
		if losses := c.Read(read).GetLosses(); len(losses) != want || losses[want-1].GetToken() != last {
			t.Errorf("%d losses, want the latest %d", len(losses), want)
		}
	}
	x.want(x.do(s, &dlmv1.Close{}), ok)
	if x.c.Read(read).GetCurrent() || len(x.c.sessions.expired) != 0 {
		t.Errorf("after the session was closed, the losses of %d sessions remain", len(x.c.sessions.expired))
	}
}
