package core

import (
	"fmt"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// withKeptHolds returns a table in which one semaphore has n kept holds, a session, and a token that
// the session has released.
func withKeptHolds(t testing.TB, n int) (x *table, session, released uint64) {
	x = newTable(t)
	session = x.open(1)
	for i := range n + 1 {
		token := x.unchecked(session, rateLimited()).GetToken()
		ending := &dlmv1.Ending{KeepNanos: 3600 * second}
		if i == 0 {
			released, ending = token, nil
		}
		x.want(x.unchecked(session, &dlmv1.Release{Lock: "rate", Token: token, Ending: ending}), ok)
	}
	return x, session, released
}

func rateLimited() *dlmv1.Acquire {
	return &dlmv1.Acquire{Lock: "rate", Mode: dlmv1.Mode_MODE_SHARED, Permits: 1 << 20}
}

// unchecked is do without the check of all invariants.
func (x *table) unchecked(session uint64, op any) *dlmv1.Answer {
	x.index++
	answers := x.c.Apply(x.index, x.c.Now()+1, []*dlmv1.Request{x.req(session, op)}).Answers
	if len(answers) == 0 {
		return nil
	}
	return answers[len(answers)-1]
}

// Requests walk only through the lists of a lock and of a session, and kept holds are in neither.
func TestKeptHoldsAreInNoList(t *testing.T) {
	x, session, _ := withKeptHolds(t, 600)
	if inLock, inSession := x.c.locks.byName["rate"].holds.Len, x.c.sessions.byID[session].holds.Len; inLock+inSession != 0 {
		t.Errorf("the lock lists %d holds, and the session %d", inLock, inSession)
	}
	try := exclusive("rate")
	try.WaitNanos = new(uint64)
	x.want(x.do(session, try), dlmv1.Reason_REASON_NOT_ACQUIRED)
	x.c.ScanAges("", func(a Ages) {
		if a.Hold != 0 || a.Kept == 0 {
			t.Errorf("finished holds count as running: %+v", a)
		}
	})
}

func TestRevokedSessionListsItsFirstHolds(t *testing.T) {
	x, session, _ := withKeptHolds(t, dlmv1.MaxRevokedListed+5)
	x.want(x.do(session, &dlmv1.Close{}), ok)
	operator := x.open(2)
	a := x.do(operator, &dlmv1.RevokeSession{Session: session})
	if len(a.Losses) != dlmv1.MaxRevokedListed || a.Length != dlmv1.MaxRevokedListed+5 || x.c.locks.order.Len != 0 {
		t.Errorf("it lists %d of %d holds, and leaves %d locks", len(a.Losses), a.Length, x.c.locks.order.Len)
	}
	x.want(x.do(operator, &dlmv1.RevokeSession{Session: session}), dlmv1.Reason_REASON_NOT_FOUND)
}

// BenchmarkBesideKeptHolds measures requests for a lock that has many kept holds.
func BenchmarkBesideKeptHolds(b *testing.B) {
	for _, kept := range []int{2_000, 20_000} {
		x, session, released := withKeptHolds(b, kept)
		run := func(name string, requests func()) {
			b.Run(fmt.Sprint(name, "/", kept), func(b *testing.B) {
				for b.Loop() {
					requests()
				}
			})
		}
		run("stale release", func() { x.unchecked(session, &dlmv1.Release{Lock: "rate", Token: released}) })
		run("stale release with a status", func() {
			x.unchecked(session, &dlmv1.Release{Lock: "rate", Token: released, Ending: &dlmv1.Ending{ExitStatus: new(uint32)}})
		})
		run("stale revocation", func() { x.unchecked(session, &dlmv1.Revoke{Lock: "rate", Token: released}) })
		run("wait and cancel", func() {
			x.unchecked(session, exclusive("rate"))
			x.unchecked(session, &dlmv1.Cancel{Sequence: x.seq[session]})
		})
		run("acquire and release", func() {
			x.unchecked(session, &dlmv1.Release{Lock: "rate", Token: x.unchecked(session, rateLimited()).GetToken()})
		})
	}
}
