package engine

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func TestWorkThatAwaitsKeysThrottlesNoAppend(t *testing.T) {
	for limit, throttled := range []int{1, 0} {
		s := newScript(t, Config{UnderWay: 1})
		session := s.open()
		s.e.Lock(s.now, 0, session, &dlmv1.Acquire{Lock: "new"})
		s.answer(&dlmv1.Answer{
			Session: session, Sequence: s.requests()[0].GetSequence(),
			Reason: dlmv1.Reason_REASON_OVERLOADED, Limit: uint64(limit),
		})
		s.e.Do(s.now, 0, session, &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{File: "f", Lock: "held"}}})
		if got := s.e.HeldBack(); got != throttled {
			t.Errorf("limit %d: %d calls are throttled, want %d", limit, got, throttled)
		}
	}
}

// A request is repeated until a token fits its session, whether its denial is logged or not.
func TestDeniedRequestThrottlesNoOther(t *testing.T) {
	for _, index := range []uint64{0, 3} {
		s := newScript(t, Config{UnderWay: 1})
		session := s.open()
		s.e.CredentialsChanged(s.now)
		s.linkWith(1)
		denied := s.e.Lock(s.now, 0, session, acquire("a"))
		s.answer(&dlmv1.Answer{
			Session: session, Sequence: s.requests()[0].GetSequence(), Index: index, Reason: dlmv1.Reason_REASON_DENIED,
		})
		if s.e.calls.get(denied) == nil {
			t.Fatalf("index %d: the call has ended", index)
		}
		s.e.Lock(s.now, 0, session, acquire("b"))
		if got := s.e.HeldBack(); got != 0 {
			t.Errorf("index %d: %d calls are throttled", index, got)
		}
	}
}
