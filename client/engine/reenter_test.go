package engine

import (
	"errors"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// done is how a call has ended with the next flush.
func (s *script) done(id Call) Completion {
	s.t.Helper()
	for _, d := range s.flush().Done {
		if d.Call == id {
			return d
		}
	}
	s.t.Fatalf("call %d has not ended", id)
	return Completion{}
}

// A call that waits behind another of its session gets the hold of that one. It is given back when both have let go.
func TestReenterWhatAnotherCallIsGranted(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	first := s.e.Lock(s.now, 0, session, acquire("a"))
	r := s.requests()
	second, third := s.e.Reenter(s.now, 0, session, acquire("a")), s.e.Reenter(s.now, 0, session, acquire("a"))
	if more := s.requests(); len(r) != 1 || len(more) != 0 {
		t.Fatalf("asked for are %v, then %v", r, more)
	}
	s.answer(&dlmv1.Answer{Session: session, Sequence: r[0].Sequence, Index: 2, Stamp: stampAt(0), Token: 5, SessionDeadline: stampAt(10e9)})
	s.e.Abandon(s.now, third) // it has the hold, and has not heard of it
	if done := s.flush().Done; len(done) != 3 || done[0].Call != first || done[1].Call != second || done[1].Again != 5 || !errors.Is(done[2].Err, ErrAbandoned) {
		t.Fatalf("the calls end with %+v", done)
	}
	if got := s.done(s.e.Unlock(s.now, 0, session, "a", 5)); got.Err != nil || !s.e.Held(s.now, session, "a", 5) {
		t.Errorf("the first unlock: %+v", got)
	}
	s.e.Unlock(s.now, 0, session, "a", 5)
	if s.e.Held(s.now, session, "a", 5) || !s.released()[5] {
		t.Error("it is not given back")
	}
}

// Who gives up the call that brought the hold leaves it to those who have joined him.
func TestAbandonWhatOthersReentered(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	first := s.e.Lock(s.now, 0, session, acquire("a"))
	r := s.requests()
	second := s.e.Reenter(s.now, 0, session, acquire("a"))
	s.answer(&dlmv1.Answer{Session: session, Sequence: r[0].Sequence, Index: 2, Stamp: stampAt(0), Token: 5, SessionDeadline: stampAt(10e9)})
	s.e.Abandon(s.now, first)
	if got := s.done(second); got.Err != nil || got.Again != 5 || s.e.Users(session, 5) != 1 {
		t.Errorf("it ends with %+v, and the hold has %d users", got, s.e.Users(session, 5))
	}
}

// Nobody takes from the others of his session what they count on.
func TestOthersKeepTheHold(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	s.lock(session, "a", 5)
	if got := s.done(s.e.Reenter(s.now, 0, session, acquire("a"))); got.Again != 5 {
		t.Fatalf("got %+v", got)
	}
	shared := &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED, Replaces: 5}
	if got := s.done(s.e.HandOver(s.now, 0, session, "a", 5, 8)); !errors.Is(got.Err, ErrAlreadyHeld) {
		t.Errorf("it is handed over: %+v", got)
	}
	if got := s.done(s.e.Change(s.now, 0, session, shared)); !errors.Is(got.Err, ErrAlreadyHeld) {
		t.Errorf("it is shared: %+v", got)
	}
	if got := s.e.Users(session, 5); got != 2 {
		t.Errorf("it has %d users", got)
	}
	s.done(s.e.Unlock(s.now, 0, session, "a", 5))

	// Alone it can be shared. Then it is not enough for who wants it alone, and neither is it while that is on its way.
	s.e.Change(s.now, 0, session, shared)
	if got := s.done(s.e.Reenter(s.now, 0, session, acquire("a"))); !errors.Is(got.Err, ErrAlreadyHeld) {
		t.Errorf("got %+v", got)
	}
}

// A revoke that the application confirms is confirmed when all who used the hold have stopped.
func TestLastUserConfirmsRevoke(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	s.lock(session, "a", 5)
	s.done(s.e.Reenter(s.now, 0, session, acquire("a")))
	s.receive(&dlmv1.ServerFrame{Notices: []*dlmv1.Notice{{
		Session: session, Kind: dlmv1.Notice_KIND_LOCK_LOST, Lock: "a", Token: 5, Reason: dlmv1.Reason_REASON_LOCK_REVOKED,
	}}})
	if s.released()[5] || s.e.Held(s.now, session, "a", 5) {
		t.Fatal("it is held, or confirmed by nobody")
	}
	if got := s.e.Unlock(s.now, 0, session, "a", 5); !errors.Is(s.done(got).Err, ErrRevoked) {
		t.Error("the first one is not told why it was lost")
	}
	s.e.Unlock(s.now, 0, session, "a", 5)
	if !s.released()[5] {
		t.Error("the last one does not confirm it")
	}
}
