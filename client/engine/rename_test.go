package engine

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine/internal/jitter"
)

// deny answers a request under another name. The stamp may be that of an earlier entry.
func (s *script) deny(r *dlmv1.Request, stamp time.Duration) {
	s.answer(&dlmv1.Answer{
		Session: r.GetSession(), Sequence: r.GetSequence(), Key: r.GetAttach().GetKey(),
		Index: 2, Stamp: stampAt(stamp), Reason: dlmv1.Reason_REASON_DENIED,
	})
}

// linkWith waits for a dial with a version of the credentials, greets it, and returns the requests.
func (s *script) linkWith(version int) []*dlmv1.Request {
	s.t.Helper()
	for range 100 {
		if dials := s.flush().Dial; len(dials) > 0 {
			if dials[0].Credentials != version {
				s.t.Fatalf("dialed with version %d, want %d", dials[0].Credentials, version)
			}
			s.conn = dials[0].Conn
			s.hello("one", 10_000, 64)
			return s.requests()
		}
		s.now += 10 * time.Millisecond
	}
	s.t.Fatalf("no dial with version %d", version)
	return nil
}

func TestStampOfADenialMovesNoLease(t *testing.T) {
	for name, stamp := range map[string]time.Duration{"quiet leader": time.Second, "deposed leader": -time.Second} {
		s := newScript(t, Config{})
		id := s.open()
		s.lock(id, "x", 5)
		before, _ := s.e.LeaseEnd(id, "x", 5)
		s.now += 4 * time.Second
		s.deny(s.requests()[0], stamp)
		if after, held := s.e.LeaseEnd(id, "x", 5); !held || after != before {
			t.Errorf("%s: the lease has moved from %v to %v; held: %t", name, before, after, held)
		}
	}
}

func TestNewNameIsAdoptedAfterTheLastRelease(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	s.lock(id, "x", 5)
	s.e.CredentialsChanged(s.now)
	for _, r := range s.linkWith(1) {
		s.deny(r, 0)
	}
	succeed := func(r *dlmv1.Request) {
		s.answer(&dlmv1.Answer{
			Session: id, Sequence: r.GetSequence(), Key: r.GetAttach().GetKey(), MoreHolds: true,
			Index: 3, Stamp: stampAt(s.now), SessionDeadline: stampAt(s.now + 10*time.Second),
		})
	}
	for _, r := range s.linkWith(0) {
		succeed(r)
	}
	for range 30 {
		s.now += 4 * time.Second
		fx := s.flush()
		if len(fx.Dial) > 0 || !s.e.Held(s.now, id, "x", 5) {
			t.Fatalf("the client does not stay with its earlier name: %+v", fx)
		}
		succeed(fx.Frames[0].Frame.GetRequests()[0])
	}

	s.e.HandOver(s.now, 0, id, "x", 5, 0)
	succeed(s.requests()[0])
	ended := func(ev Event) bool { return ev.Kind == EventSessionLost && errors.Is(ev.Err, ErrRenamed) }
	if fx := s.flush(); fx.Done[0].Err != nil || !slices.ContainsFunc(fx.Events, ended) {
		t.Fatalf("want a release and the end of the session: %+v", fx)
	}
	s.e.OpenSession(s.now, 0, SessionOptions{})
	if sent := s.linkWith(1); sent[0].GetOpen() == nil {
		t.Errorf("got %v, want an open", sent)
	}
}

func TestTakeoverTriesEachNameOnce(t *testing.T) {
	s := newScript(t, Config{EarlierCredentials: 1})
	s.e.AttachSession(s.now, 0, 7, SessionOptions{})
	s.deny(s.linkWith(1)[0], 0)
	sent := s.linkWith(0)
	for len(sent) == 0 {
		s.now, _ = s.e.NextTimer()
		sent = s.requests()
	}
	s.deny(sent[0], 0)
	if done := s.flush().Done; len(done) != 1 || !errors.Is(done[0].Err, ErrDenied) {
		t.Errorf("got %v, want a denial", done)
	}
}

func TestNewLinkRenewsTheShortestLeaseFirst(t *testing.T) {
	s := newScript(t, Config{})
	s.open()
	s.e.OpenSession(s.now, 0, SessionOptions{})
	s.answer(&dlmv1.Answer{
		Key: s.requests()[0].GetOpen().GetKey(), Session: 8, Instance: 1, Index: 2, Stamp: stampAt(0), NextSequence: 1,
		SessionDeadline: stampAt(5 * time.Second), TtlNanos: uint64(5 * time.Second),
	})
	s.e.CredentialsChanged(s.now)
	var renewed []uint64
	for _, r := range s.linkWith(1) {
		if r.GetKeepAlive() != nil {
			renewed = append(renewed, r.GetSession())
		}
	}
	if !slices.Equal(renewed, []uint64{8, 7}) {
		t.Errorf("it renews %v, want [8 7]", renewed)
	}
}

func TestDenialUnderTheEarlierNameSaysWhatToDo(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	s.lock(id, "x", 5)
	advises := func() bool {
		s.e.Lock(s.now, 0, id, acquire("y"))
		s.answer(&dlmv1.Answer{
			Session: id, Sequence: s.requests()[0].GetSequence(), Index: 3, Stamp: stampAt(0),
			SessionDeadline: stampAt(10 * time.Second), Reason: dlmv1.Reason_REASON_DENIED,
		})
		err := s.flush().Done[0].Err
		if !errors.Is(err, ErrDenied) || !s.e.Held(s.now, id, "x", 5) {
			t.Fatalf("want a denial that costs no lock: %v", err)
		}
		return strings.Contains(err.Error(), "release those locks, or restart")
	}
	if advises() {
		t.Error("an ordinary denial recommends a restart")
	}
	s.e.CredentialsChanged(s.now)
	for _, r := range s.linkWith(1) {
		s.deny(r, 0)
	}
	s.linkWith(0)
	if !advises() {
		t.Error("the denial does not say what to do")
	}
}

func TestRefusedRenewalGetsItsTurnBeforeAnotherName(t *testing.T) {
	s := newScript(t, Config{})
	s.lock(s.open(), "x", 5)
	s.e.OpenSession(s.now, 0, SessionOptions{})
	s.answer(&dlmv1.Answer{
		Key: s.requests()[0].GetOpen().GetKey(), Session: 8, Instance: 1, Index: 2, Stamp: stampAt(0), NextSequence: 1,
		SessionDeadline: stampAt(5 * time.Second), TtlNanos: uint64(5 * time.Second),
	})
	s.now += time.Millisecond
	s.e.CredentialsChanged(s.now)
	// Session 7 has the earlier name. Session 8 has the new one, and is renewed at its third attempt.
	attempts := 0
	for sent := s.linkWith(1); len(s.fx.Dial) == 0; sent = s.requests() {
		for _, r := range sent {
			a := &dlmv1.Answer{Session: 8, Sequence: r.GetSequence(), Reason: dlmv1.Reason_REASON_OVERLOADED}
			switch {
			case r.GetSession() == 7:
				s.deny(r, 0)
			case r.GetKeepAlive() != nil:
				if attempts++; attempts >= 3 {
					a.Reason, a.Index, a.Stamp, a.SessionDeadline = 0, 3, stampAt(0), stampAt(5*time.Second)
				}
				s.answer(a)
			}
		}
		s.now += time.Millisecond
		if _, live := s.e.SessionEnd(8); !live {
			t.Fatal("the client stays with the new name")
		}
	}
	if attempts != 3 {
		t.Errorf("the client goes back to the earlier name after %d attempts, want 3", attempts)
	}
}

// Sessions of different names take turns, so a pause could outlast every turn of the owner's credentials.
func TestDeniedRequestIsRepeatedOnTheNextLink(t *testing.T) {
	calls := map[string]func(s *script, id uint64){
		"close":   func(s *script, id uint64) { s.e.CloseSession(s.now, 0, id) },
		"release": func(s *script, id uint64) { s.e.HandOver(s.now, 0, id, "x", 5, 0) },
		"acquire": func(s *script, id uint64) { s.e.Lock(s.now, 0, id, acquire("y")) },
	}
	for name, call := range calls {
		for denial, index := range map[string]uint64{"another name": 2, "a withdrawn token": 0} {
			t.Run(name+" under "+denial, func(t *testing.T) {
				s := newScript(t, Config{})
				id := s.open()
				s.lock(id, "x", 5)
				s.e.CredentialsChanged(s.now)
				s.linkWith(1)
				call(s, id)
				denied := s.requests()[0]
				s.e.sessions[id].awaited.find(denied.GetSequence()).backoff = longBackoff(s.e)
				s.answer(&dlmv1.Answer{Session: id, Sequence: denied.GetSequence(), Index: index, Reason: dlmv1.Reason_REASON_DENIED})
				isCopy := func(r *dlmv1.Request) bool { return r.GetSequence() == denied.GetSequence() }
				if sent := s.linkWith(0); !slices.ContainsFunc(sent, isCopy) {
					t.Errorf("the link with the earlier credentials begins with %v, want %v among them", sent, denied)
				}
			})
		}
	}
}

// longBackoff returns the backoff of a request that has been refused many times.
func longBackoff(e *Engine) (b jitter.Backoff) {
	for range 10 {
		b.Next(e.rng, e.cfg.BackoffMin, e.cfg.BackoffMax)
	}
	return b
}
