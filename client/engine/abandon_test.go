package engine

import (
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// renew sends a Renew of token 5 of the lock x.
func (s *script) renew(session uint64, limit time.Duration) (Call, *dlmv1.Request) {
	op := &dlmv1.Renew{Lock: "x", Token: 5, HoldLimitNanos: uint64(limit)}
	call := s.e.Do(s.now, 0, session, &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: op}})
	sent := s.requests()
	return call, sent[len(sent)-1]
}

func (s *script) renewed(r *dlmv1.Request, index uint64) {
	s.answer(&dlmv1.Answer{
		Session: r.GetSession(), Sequence: r.GetSequence(), Index: index, Stamp: stampAt(0), Token: 5,
		HoldDeadline: stampAt(time.Duration(r.GetRenew().GetHoldLimitNanos())),
	})
}

func (s *script) wantLease(session uint64, want time.Duration) {
	s.t.Helper()
	end, _ := s.e.LeaseEnd(session, "x", 5)
	if left := end - s.now; left > want || left < want*98/100 {
		s.t.Errorf("the hold lasts for %v, want just under %v", left, want)
	}
}

func TestAbandonedLimitCountsUntilALaterRenewSucceeds(t *testing.T) {
	for _, abandoned := range []int{1, 3 * maxPendingLimits} {
		s := newScript(t, Config{})
		id := s.open()
		s.e.sessions[id].window = 1024
		s.lock(id, "x", 5)
		first, _ := s.renew(id, time.Second)
		_, concurrent := s.renew(id, 8*time.Second)
		s.e.Abandon(s.now, first)
		for range abandoned - 1 {
			call, _ := s.renew(id, 2*time.Second)
			s.e.Abandon(s.now, call)
		}
		if n := len(s.e.holdOf(id, 5).pendingLimits); n > maxPendingLimits {
			t.Errorf("%d limits are pending", n)
		}
		s.renewed(concurrent, 3) // the server still accepts the first one
		s.wantLease(id, time.Second)

		_, failed := s.renew(id, 7*time.Second)
		s.answer(&dlmv1.Answer{Session: id, Sequence: failed.GetSequence(), Reason: dlmv1.Reason_REASON_INVALID})
		s.wantLease(id, time.Second)

		_, later := s.renew(id, 6*time.Second)
		s.renewed(later, 4)
		s.wantLease(id, 6*time.Second)
	}
}

func TestLaterRequestsExcludeAbandonedOnes(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	s.lock(id, "x", 5)
	s.e.Lock(s.now, 0, id, acquire("busy"))
	waiter := s.requests()[0].GetSequence()
	write := func() (Call, *dlmv1.Request) {
		op := &dlmv1.Delete{File: "f", Lock: "x", Token: 5}
		return s.e.Do(s.now, 0, id, &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: op}}), s.requests()[0]
	}
	first, abandoned := write()
	if len(abandoned.GetAwaited()) > 0 {
		t.Errorf("it lists its waiters before anything is abandoned: %v", abandoned)
	}
	s.e.Abandon(s.now, first)
	_, later := write()
	third, _ := write()
	s.e.Abandon(s.now, third)

	s.e.Disconnected(s.now, s.conn)
	resent := s.linkWith(0)
	repeat := resent[slices.IndexFunc(resent, func(r *dlmv1.Request) bool { return r.GetDelete() != nil })]
	for _, r := range []*dlmv1.Request{later, repeat} {
		if r.GetWatermark() != later.GetSequence() || !slices.Equal(r.GetAwaited(), []uint64{waiter}) {
			t.Errorf("want only the waiter %d below the request: %v", waiter, r)
		}
	}
}

// The caller never learns of the hold, so no Unlock will confirm its revocation.
func TestAbandonedGrantConfirmsItsRevocation(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	call := s.e.Lock(s.now, 0, session, acquire("a"))
	s.logged(session, s.requests()[0], &dlmv1.Answer{Token: 5})
	s.receive(&dlmv1.ServerFrame{Notices: []*dlmv1.Notice{{
		Session: session, Kind: dlmv1.Notice_KIND_LOCK_LOST, Lock: "a", Token: 5, Reason: dlmv1.Reason_REASON_LOCK_REVOKED,
	}}})
	s.e.Abandon(s.now, call)
	if !s.released()[5] {
		t.Error("the revocation is not confirmed")
	}
}
