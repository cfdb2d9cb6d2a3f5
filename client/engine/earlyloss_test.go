package engine

import (
	"slices"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func (s *script) revoked(session, token uint64) {
	s.notice(&dlmv1.Notice{
		Kind: dlmv1.Notice_KIND_LOCK_LOST, Session: session, Lock: "a", Token: token, Reason: dlmv1.Reason_REASON_LOCK_REVOKED,
	})
}

// A hold is revoked while its grant is on the way, so the server refuses the next reader because of it.
// The engine releases that token, and the server then reports no loss.
func TestRefusalOvertakesTheGrantThatItNames(t *testing.T) {
	for _, also := range [][]string{nil, {"b"}} {
		s := newScript(t, Config{})
		session := s.open()
		first, granted := s.sharedAcquire(session, nil)
		s.e.Lock(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Also: also, Mode: dlmv1.Mode_MODE_SHARED})
		s.logged(session, s.requests()[0], &dlmv1.Answer{
			Reason: dlmv1.Reason_REASON_ALREADY_HELD, Token: 5, Holds: []*dlmv1.Hold{{Lock: "a", Token: 5}},
		})
		release := s.requests()
		if len(release) != 1 || release[0].GetRelease().GetToken() != 5 {
			t.Fatalf("also %v: got %v, want the release of token 5", also, release)
		}
		s.logged(session, release[0], &dlmv1.Answer{Reason: dlmv1.Reason_REASON_LOCK_REVOKED})
		s.logged(session, granted[0], &dlmv1.Answer{Token: 5})
		done := s.flush().Done
		if len(done) != 1 || done[0].Call != first || done[0].Err == nil || s.e.Held(s.now, session, "a", 5) {
			t.Errorf("also %v: a released token has become a hold: %+v", also, done)
		}
	}
}

func TestEarlyLossOutlastsManyOthers(t *testing.T) {
	for _, c := range []struct {
		lost, others, granted uint64
		held                  bool
	}{
		{lost: 500, others: 100, granted: 500},
		{lost: 500, others: 900, granted: 500},
		{lost: 500, others: 100, granted: 501, held: true},
	} {
		s := newScript(t, Config{})
		session := s.open()
		_, r := s.sharedAcquire(session, nil)
		s.revoked(session, c.lost)
		for i := range uint64(3 * maxEarlyLosses) {
			s.revoked(session, c.others+i)
		}
		s.logged(session, r[0], &dlmv1.Answer{Token: c.granted})
		s.flush()
		if held := s.e.Held(s.now, session, "a", c.granted); held != c.held {
			t.Errorf("%+v: held is %v", c, held)
		}
	}
}

// Two holds are being upgraded. The first was revoked without a block, so the second got token 7, which is
// revoked too. Only that last notice arrives.
func TestRevocationOfOneOfTwoChanges(t *testing.T) {
	for _, grantFirst := range []bool{false, true} {
		s := newScript(t, Config{})
		session, upgrades := s.upgradeTwo()
		grant := func() {
			s.logged(session, upgrades[1], &dlmv1.Answer{Token: 7, Holds: []*dlmv1.Hold{{Lock: "a", Token: 7}}})
		}
		s.revoked(session, 7)
		if s.e.Held(s.now, session, "a", 5) || s.e.Held(s.now, session, "a", 6) {
			t.Fatal("a hold that may be revoked goes on")
		}
		if released := s.released(); len(released) > 0 {
			t.Fatalf("%v were released before any Unlock", released)
		}
		if grantFirst {
			grant()
		}
		s.e.Unlock(s.now, 0, session, "a", 5)
		if released := s.confirmReleases(session); !slices.Equal(released, []uint64{5}) {
			t.Errorf("grant first %v: the first Unlock has released %v", grantFirst, released)
		}
		s.e.Unlock(s.now, 0, session, "a", 6)
		if !grantFirst {
			grant()
		}
		s.logged(session, upgrades[0], &dlmv1.Answer{Reason: dlmv1.Reason_REASON_LOCK_REVOKED})
		if released := s.confirmReleases(session); !slices.Contains(released, 7) {
			t.Errorf("grant first %v: the second Unlock has released %v", grantFirst, released)
		}
		if l := s.e.sessions[session].locks["a"]; l != nil {
			t.Errorf("grant first %v: the lock stays busy: %+v", grantFirst, l.primary)
		}
	}
}

// Each keep-alive's answer lists a loss again, until its token is released.
func TestRepeatedLossSparesALaterChange(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	for _, token := range []uint64{5, 6} {
		_, r := s.sharedAcquire(session, nil)
		s.logged(session, r[0], &dlmv1.Answer{Token: token})
	}
	s.sharedAcquire(session, nil) // it gets token 7
	for _, token := range []uint64{5, 6} {
		s.e.Change(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Replaces: token})
		s.flush()
		s.revoked(session, 7)
	}
	if !s.e.Held(s.now, session, "a", 6) {
		t.Error("a hold has ended whose change began after the revocation")
	}
}

// The server has ended the hold of a waiting reader at its limit, before the grant arrives.
func TestHoldLimitOfAnotherGrantSparesAChange(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	_, first := s.sharedAcquire(session, nil)
	s.logged(session, first[0], &dlmv1.Answer{Token: 5})
	s.sharedAcquire(session, nil)
	s.e.Change(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Replaces: 5})
	s.notice(&dlmv1.Notice{
		Kind: dlmv1.Notice_KIND_LOCK_LOST, Session: session, Lock: "a", Token: 6, Reason: dlmv1.Reason_REASON_HOLD_LIMIT,
	})
	if s.released()[5] || !s.e.Held(s.now, session, "a", 5) {
		t.Error("a valid hold has ended")
	}
}

// The caller has learned the new token elsewhere.
func TestReleaseBeforeTheGrantOfAChange(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	s.lock(session, "a", 5)
	s.e.Change(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED, Replaces: 5})
	change := s.requests()[0]
	s.e.Unlock(s.now, 0, session, "a", 7)
	s.logged(session, s.requests()[0], &dlmv1.Answer{})
	s.logged(session, change, &dlmv1.Answer{Token: 7, Holds: []*dlmv1.Hold{{Lock: "a", Token: 7, Mode: dlmv1.Mode_MODE_SHARED}}})
	s.flush()
	if s.e.Held(s.now, session, "a", 5) || s.e.Held(s.now, session, "a", 7) {
		t.Error("a released hold goes on")
	}
}

// confirmReleases answers the next requests as releases of revoked holds, and returns their tokens.
func (s *script) confirmReleases(session uint64) (tokens []uint64) {
	for _, r := range s.requests() {
		tokens = append(tokens, r.GetRelease().GetToken())
		s.logged(session, r, &dlmv1.Answer{Reason: dlmv1.Reason_REASON_LOCK_REVOKED})
	}
	return tokens
}

// upgradeTwo opens a session with the shared holds 5 and 6, and asks to upgrade both.
func (s *script) upgradeTwo() (session uint64, upgrades []*dlmv1.Request) {
	session = s.open()
	for _, token := range []uint64{5, 6} {
		_, r := s.sharedAcquire(session, nil)
		s.logged(session, r[0], &dlmv1.Answer{Token: token})
	}
	s.e.Change(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Replaces: 5})
	s.e.Change(s.now, 0, session, &dlmv1.Acquire{Lock: "a", Replaces: 6})
	return session, s.requests()
}
