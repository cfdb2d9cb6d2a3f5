package engine

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// share asks for one more shared hold, and returns what the server is sent for it.
func (s *script) share(session uint64) *dlmv1.Request {
	s.t.Helper()
	s.e.Lock(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED})
	r := s.requests()
	if len(r) != 1 || r[0].GetAcquire() == nil {
		s.t.Fatalf("got %v, want an acquire", r)
	}
	return r[0]
}

// The server has taken two acquires in the other order, and refuses the first because of the second, of which nothing is known here yet. Its hold is
// not given back.
func TestOvertakenAcquireKeepsTheOther(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	first, second := s.share(session), s.share(session)
	s.logged(session, first, &dlmv1.Answer{Reason: dlmv1.Reason_REASON_ALREADY_HELD, Token: 6})
	again := s.requests()
	if len(again) != 1 || !again[0].GetAcquire().GetSeveral() {
		t.Fatalf("got %v, want one more acquire", again)
	}
	s.logged(session, second, &dlmv1.Answer{Token: 6})
	s.logged(session, again[0], &dlmv1.Answer{Token: 7})
	if s.flush(); s.e.Users(session, 6) != 1 || s.e.Users(session, 7) != 1 {
		t.Error("not both have the lock")
	}
}

// A hold that is on its way back is given back once more, where another acquire was told of it. The one answer ends it in both places, so that the
// lock can be had again.
func TestHoldReleasedInTwoPlaces(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	s.logged(session, s.share(session), &dlmv1.Answer{Token: 5})
	s.flush()
	second := s.share(session)
	s.e.Unlock(s.now, 0, session, "a", 5)
	release := s.requests()
	if len(release) != 1 || release[0].GetRelease().GetToken() != 5 {
		t.Fatalf("got %v, want a release", release)
	}
	s.logged(session, second, &dlmv1.Answer{Reason: dlmv1.Reason_REASON_ALREADY_HELD, Token: 5})
	if r := s.requests(); len(r) != 0 {
		t.Fatalf("got %v before the release is answered", r)
	}
	s.logged(session, release[0], &dlmv1.Answer{})
	s.logged(session, s.requests()[0], &dlmv1.Answer{Token: 6})
	s.flush()
	s.e.Unlock(s.now, 0, session, "a", 6)
	s.logged(session, s.requests()[0], &dlmv1.Answer{})
	s.e.Lock(s.now, 0, session, &dlmv1.Acquire{Lock: "a", WaitNanos: new(uint64)})
	if r := s.requests(); len(r) != 1 || r[0].GetAcquire() == nil {
		t.Errorf("got %v, want a try, which is sent only if the session no longer has the lock", r)
	}
}
