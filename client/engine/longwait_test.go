package engine

import (
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// keepAliveOf returns a session's keep-alive among some requests, or nil.
func keepAliveOf(session uint64, requests []*dlmv1.Request) *dlmv1.Request {
	i := slices.IndexFunc(requests, func(r *dlmv1.Request) bool { return r.GetKeepAlive() != nil && r.GetSession() == session })
	if i < 0 {
		return nil
	}
	return requests[i]
}

// The answer to another session's request shows as well as any that the leader is not slow.
func TestKeepAliveOvertakenByAnotherSessionIsRepeated(t *testing.T) {
	for later, want := range map[time.Duration]bool{100 * time.Millisecond: false, 3 * time.Second: true} {
		s, standby := covered(t)
		s.conn = s.e.router.Link()
		s.e.OpenSession(s.now, 0, SessionOptions{})
		s.answer(&dlmv1.Answer{
			Key: s.requests()[0].GetOpen().GetKey(), Session: 8, Instance: 1, Index: 2, Stamp: stampAt(0), NextSequence: 1,
			SessionDeadline: stampAt(100 * time.Second), TtlNanos: uint64(100 * time.Second),
		})
		s.conn = standby["c:1"]
		s.leads(s.conn, 3, 2, "c:1", "a:1", "b:1")
		s.requests()
		s.now += later
		s.e.Lock(s.now, 0, 8, acquire("l"))
		sent := s.requests()
		s.now += 3 * time.Second
		s.granted(sent[0], 5)
		if repeated := keepAliveOf(7, s.requests()) != nil; repeated != want {
			t.Errorf("after the answer to a request sent %v later, the keep-alive is repeated: %t", later, repeated)
		}
	}
}

// relinkLate gives session 7 a new link 5 s before guarded work would have to stop, and returns that
// time. The first keep-alive on the link is lost. Its timeout is half of the lease, or 7.5 s.
func relinkLate(t *testing.T, crowded bool, before func(*script)) (s *script, workEnd time.Duration) {
	s, standby := covered(t)
	s.conn = s.e.router.Link()
	s.lock(7, "l", 5)
	before(s)
	leaseEnd, _ := s.e.SessionEnd(7)
	workEnd = leaseEnd - StopTime(100*time.Second)
	s.now = workEnd - 5*time.Second
	s.conn = standby["c:1"]
	s.receive(&dlmv1.ServerFrame{Hello: &dlmv1.Hello{
		ClusterId: []byte("one"), DriftPpm: 10_000, Window: 64, MemberId: 3, Term: 2, Members: []string{"c:1", "a:1", "b:1"},
		BatchVersion: core.NewestVersion, Crowded: crowded,
	}})
	if keepAliveOf(7, s.requests()) == nil {
		t.Fatal("the new link gets no keep-alive")
	}
	return s, workEnd
}

// awaitRepeat runs the time until a keep-alive is sent, which it returns. It returns nil if the engine
// first asks a follower to forward.
func (s *script) awaitRepeat() *dlmv1.Request {
	for {
		k := keepAliveOf(7, s.requests())
		if slices.ContainsFunc(s.fx.Dial, func(d Dial) bool { return !d.Probe }) {
			return nil
		}
		if k != nil {
			return k
		}
		at, _ := s.e.NextTimer()
		s.now = max(s.now, at)
	}
}

func guard(s *script) { s.e.Guard(7, 5) }

// No later request is logged. The link only shows that it works, as with the answer to a reattach.
func TestLostKeepAliveIsRepeatedBeforeItsLinkIsLeft(t *testing.T) {
	nothing := func(*script) {}
	for name, c := range map[string]struct {
		beforeLink, afterFrame func(*script)
		frameAfter             time.Duration
	}{
		"an early frame":        {beforeLink: guard, afterFrame: nothing},
		"a late frame":          {beforeLink: guard, afterFrame: nothing, frameAfter: 4 * time.Second},
		"work that then begins": {beforeLink: nothing, afterFrame: guard},
	} {
		t.Run(name, func(t *testing.T) {
			s, workEnd := relinkLate(t, false, c.beforeLink)
			link := s.conn
			s.now += c.frameAfter
			s.receive(&dlmv1.ServerFrame{})
			c.afterFrame(s)
			k := s.awaitRepeat()
			if k == nil {
				t.Fatal("it looks for another link before it has repeated the keep-alive")
			}
			if left := workEnd - s.now; left > 2*time.Second {
				t.Errorf("it repeats the keep-alive %v before the work stops, while the leader may only be slow", left)
			}
			s.now += 100 * time.Millisecond
			s.answer(&dlmv1.Answer{
				Session: 7, Sequence: k.GetSequence(), Index: 9,
				Stamp: stampAt(80 * time.Second), SessionDeadline: stampAt(180 * time.Second),
			})
			if dials := s.dials(workEnd - s.now); len(dials) > 0 || s.e.router.Link() != link {
				t.Errorf("it dials %v, and the link is connection %d, want %d", dials, s.e.router.Link(), link)
			}
		})
	}
}

// A link that stays silent gives no reason to doubt that its leader is only slow. Nor does a leader with
// many clients.
func TestSlowLeaderGetsNoEarlyRepeat(t *testing.T) {
	silent, _ := relinkLate(t, false, guard)
	crowded, _ := relinkLate(t, true, guard)
	crowded.receive(&dlmv1.ServerFrame{})
	for name, s := range map[string]*script{"silent": silent, "crowded": crowded} {
		if s.awaitRepeat() != nil {
			t.Errorf("a %s leader gets a second keep-alive", name)
		}
	}
}
