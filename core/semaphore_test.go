package core

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

func counted(permits, weight uint64) *dlmv1.Acquire {
	return &dlmv1.Acquire{Lock: "l", Mode: dlmv1.Mode_MODE_SHARED, Permits: permits, Weight: weight}
}

// TestPermitsInOrder: who wants many permits is not overtaken by those who want few, and whoever wants the whole lock waits for all.
func TestPermitsInOrder(t *testing.T) {
	x := newTable(t)
	s := []uint64{x.open(1), x.open(2), x.open(3), x.open(4), x.open(5)}
	first, second := x.do(s[0], counted(3, 0)), x.do(s[1], counted(3, 1))
	x.want(first, ok)
	x.want(second, ok)
	for _, next := range []*dlmv1.Acquire{counted(3, 2), counted(3, 1), exclusive("l")} {
		if a := x.do(s[2], next); a != nil {
			t.Fatalf("%v gets %v past those who wait", next, a)
		}
		s = append(s[:2], s[3:]...)
	}
	info := x.c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "l"}}}).GetLock()
	if info.Permits != 3 || info.Taken != 2 || info.Waiters[0].Weight != 2 {
		t.Fatalf("got %v", info)
	}
	granted := func(out Output) (n int) {
		for _, a := range out.Answers {
			if a.Token > second.Token {
				n++
			}
		}
		return n
	}
	if n := granted(x.entry(1, x.req(s[0], &dlmv1.Release{Lock: "l", Token: first.Token}))); n != 1 {
		t.Fatalf("%d are granted the lock, want the one that waits for 2 permits", n)
	}
	out := x.entry(1, x.req(s[1], &dlmv1.Release{Lock: "l", Token: second.Token}))
	if n := granted(out); n != 1 {
		t.Fatalf("%d are granted the lock, want the one that waits for 1 permit", n)
	}
}

// TestRevokedHoldKeepsItsPermits: its holder may go on until it has confirmed, so nobody else may begin.
func TestRevokedHoldKeepsItsPermits(t *testing.T) {
	x := newTable(t)
	a, b := x.open(1), x.open(2)
	held := x.do(a, counted(2, 2))
	x.want(x.do(b, &dlmv1.Revoke{Lock: "l"}), ok)
	try := counted(2, 1)
	try.WaitNanos = proto.Uint64(0)
	x.want(x.do(b, try), dlmv1.Reason_REASON_NOT_ACQUIRED)
	x.want(x.do(a, &dlmv1.Release{Lock: "l", Token: held.Token}), dlmv1.Reason_REASON_LOCK_REVOKED)
	x.want(x.do(b, try), ok)
}

// TestPermitsAreAgreedByName: a mismatch names both numbers. It lasts as long as somebody shares the lock or waits to.
func TestPermitsAreAgreedByName(t *testing.T) {
	x := newTable(t)
	a, b, d := x.open(1), x.open(2), x.open(3)
	held := x.do(a, exclusive("l"))
	wait := counted(4, 1)
	wait.WaitNanos = proto.Uint64(second)
	if w := x.do(b, wait); w != nil {
		t.Fatal(w)
	}
	for _, c := range []struct {
		permits uint64
		words   []string
	}{{5, []string{"5 permits", "4 permits"}}, {1, []string{"1 permit,", "4 permits"}}, {0, []string{"no permits", "4 permits"}}} {
		no := x.do(d, counted(c.permits, 0))
		x.want(no, dlmv1.Reason_REASON_OTHER_PERMITS)
		for _, w := range c.words {
			if no.Limit != 4 || !strings.Contains(no.Detail, w) {
				t.Errorf("%d permits: limit %d, %q, want 4 and %q", c.permits, no.Limit, no.Detail, w)
			}
		}
	}
	x.entry(2 * second) // nobody but the exclusive holder is left
	if w := x.do(d, counted(5, 5)); w != nil {
		t.Fatal(w)
	}
	x.want(x.do(b, &dlmv1.Acquire{Lock: "l", Mode: dlmv1.Mode_MODE_SHARED}), dlmv1.Reason_REASON_OTHER_PERMITS)
	x.want(x.do(a, &dlmv1.Release{Lock: "l", Token: held.Token}), ok)

	plain := &dlmv1.Acquire{Lock: "p", Mode: dlmv1.Mode_MODE_SHARED}
	x.want(x.do(a, plain), ok)
	no := x.do(b, &dlmv1.Acquire{Lock: "p", Mode: dlmv1.Mode_MODE_SHARED, Permits: 2})
	x.want(no, dlmv1.Reason_REASON_OTHER_PERMITS)
	if no.Limit != 0 {
		t.Errorf("the lock is shared without permits, the answer says %d", no.Limit)
	}
}

func TestInvalidPermits(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	for _, op := range []*dlmv1.Acquire{
		counted(2, 3),
		counted(0, 1),
		{Lock: "l", Permits: 2},
		{Lock: "l", Weight: 1},
	} {
		if a := x.c.Validate(x.req(s, op)); a.GetReason() != dlmv1.Reason_REASON_INVALID || a.GetDetail() == "" {
			t.Errorf("%v: %v", op, a)
		}
	}
	most := ^uint64(0)
	x.want(x.do(s, counted(most, most-1)), ok)
	more := counted(most, 2)
	more.Several, more.WaitNanos = true, proto.Uint64(0)
	x.want(x.do(s, more), dlmv1.Reason_REASON_NOT_ACQUIRED)
}

// TestEndedSessionGetsNoPermits: of several acquires of a session that ends none is granted because another one has left the queue.
func TestEndedSessionGetsNoPermits(t *testing.T) {
	for name, end := range map[string]func(x *table, s, other uint64){
		"closed":  func(x *table, s, _ uint64) { x.do(s, &dlmv1.Close{}) },
		"revoked": func(x *table, s, other uint64) { x.do(other, &dlmv1.RevokeSession{Session: s}) },
		"taken over": func(x *table, s, _ uint64) {
			x.entry(1, &dlmv1.Request{Session: s, Op: &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: make([]byte, 16), Replaces: 1}}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newTable(t)
			a, b := x.open(1), x.open(2)
			x.want(x.do(a, counted(3, 2)), ok)
			for _, weight := range []uint64{2, 1} {
				w := counted(3, weight)
				w.Several = true
				if got := x.do(b, w); got != nil {
					t.Fatal(got)
				}
			}
			before := x.c.LastToken()
			end(x, b, a)
			if x.c.LastToken() != before {
				t.Error("an acquire of the session was granted")
			}
		})
	}
}
