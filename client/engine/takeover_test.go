package engine

import (
	"errors"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// attach sends an attach, and returns the answer that would make it this instance.
func (s *script) attach(session, instance uint64) *dlmv1.Answer {
	s.e.AttachSession(s.now, 0, session, SessionOptions{})
	return &dlmv1.Answer{
		Key: s.requests()[0].GetAttach().GetKey(), Session: session, Instance: instance, Index: 4, Stamp: stampAt(0),
		TtlNanos: uint64(10 * time.Second), SessionDeadline: stampAt(10 * time.Second), Holds: []*dlmv1.Hold{{Lock: "x", Token: 5}},
	}
}

// The former holder has not heard of the takeover when it asks for a shared hold. The new instance counts on having the lock alone.
func TestFormerInstanceEndsFirst(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	s.lock(id, "x", 5)
	attached := s.attach(id, 2)
	s.answer(attached)
	s.answer(attached)
	change := s.e.Change(s.now, 0, id, &dlmv1.Acquire{Lock: "x", Replaces: 5, Mode: dlmv1.Mode_MODE_SHARED})
	if r := s.requests(); len(r) != 1 || r[0].GetAttach() == nil {
		t.Fatalf("sent %v, want only the attach again", r)
	}
	if d := s.fx.Done; len(d) != 1 || d[0].Call != change || !errors.Is(d[0].Err, ErrFenced) || len(s.fx.Events) != 2 {
		t.Fatalf("got %+v, want the change refused, the lock and the session lost", s.fx)
	}
	s.answer(attached)
	if fx := s.flush(); len(fx.Done) != 1 || fx.Done[0].Err != nil || len(fx.Events) != 0 || !s.e.Held(s.now, id, "x", 5) {
		t.Fatalf("got %+v, want the session with its lock", fx)
	}
}

func TestAttachOvertakesTheOwnClose(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	attached := s.attach(id, 2)
	closing := s.e.CloseSession(s.now, 0, id)
	s.flush()
	s.answer(attached)
	if d := s.flush().Done; len(d) != 2 || d[0].Call != closing || !errors.Is(d[0].Err, ErrFenced) || d[1].Err != nil {
		t.Fatalf("got %+v, want the close refused and the attach done", d)
	}
}

func TestLateAnswerOfAnEarlierAttach(t *testing.T) {
	s := newScript(t, Config{})
	s.open()
	const id = 42
	earlier, later := s.attach(id, 2), s.attach(id, 3)
	s.answer(later)
	s.flush()
	s.answer(earlier)
	if fx := s.flush(); len(fx.Done)+len(fx.Events) != 0 || !s.e.Held(s.now, id, "x", 5) {
		t.Fatalf("got %+v, want the later instance to go on", fx)
	}
}

// An answer that omits losses has no deadline. The takeover must succeed all the same, because only
// a live instance can acknowledge losses, and every further takeover would get the same answer.
func TestTakeoverWithMoreLosses(t *testing.T) {
	const id, ttl = 42, 10 * time.Second
	s := newScript(t, Config{})
	s.open()
	began := s.now
	call := s.e.AttachSession(s.now, 0, id, SessionOptions{})
	requests := s.requests()
	instance := uint64(1)
	for ; len(s.fx.Done) == 0; instance++ {
		if instance > 2 || len(requests) != 1 || requests[0].GetAttach() == nil {
			t.Fatalf("sent %v after %d takeovers, want the call to complete", requests, instance-1)
		}
		// The answers are 1 s apart. Each may be that of a duplicate, which renews nothing.
		s.now += time.Second
		s.answer(&dlmv1.Answer{
			Key: requests[0].GetAttach().GetKey(), Session: id, Instance: instance + 1, Index: 4 + instance,
			Stamp: stampAt(s.now - began), TtlNanos: uint64(ttl), NextSequence: 1,
			Holds: []*dlmv1.Hold{{Lock: "x", Token: 5}}, MoreLosses: true,
			Losses: []*dlmv1.Loss{{Lock: "y", Token: 3, Reason: dlmv1.Reason_REASON_LOCK_REVOKED}},
		})
		requests = s.requests()
	}
	if d := s.fx.Done[0]; d.Call != call || d.Err != nil || !s.e.Held(s.now, id, "x", 5) {
		t.Fatalf("got %+v, want the session with its lock", d)
	}
	if len(requests) != 2 {
		t.Fatalf("sent %v, want a release and a keep-alive", requests)
	}
	release, keepAlive := requests[0], requests[1]
	if release.GetKeepAlive() != nil {
		release, keepAlive = keepAlive, release
	}
	if release.GetRelease().GetToken() != 3 || keepAlive.GetKeepAlive() == nil {
		t.Fatalf("sent %v, want a release and a keep-alive", requests)
	}

	// The last takeover may have been logged as soon as it was sent. An exact clock sample must not
	// move the lease past a TTL from then.
	renewed := s.now - time.Second
	s.answer(&dlmv1.Answer{Session: id, Sequence: release.Sequence, Index: 8, Stamp: stampAt(s.now - began)})
	if end, ok := s.e.SessionEnd(id); !ok || end > renewed+ttl {
		t.Fatalf("the lease ends %v after the takeover (live: %v), want at most %v", end-renewed, ok, ttl)
	}
	s.answer(&dlmv1.Answer{
		Session: id, Sequence: keepAlive.Sequence, Index: 9,
		Stamp: stampAt(s.now - began), SessionDeadline: stampAt(s.now - began + ttl),
	})
	if end, _ := s.e.SessionEnd(id); end <= renewed+ttl {
		t.Fatalf("the lease ends %v after the takeover, want it extended by the keep-alive", end-renewed)
	}
}
