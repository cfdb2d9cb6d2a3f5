package engine

import (
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// The old connection serves until the leader has answered on a new one, however often that is refused.
func TestNewCredentialsReplaceTheLink(t *testing.T) {
	s := grouped(t, []string{"a:1"}, "a:1", "b:1")
	old := s.e.router.Link()
	s.e.CredentialsChanged(s.now)
	refusals := 0
	for range 20 {
		dials, _ := s.flushDials(time.Second)
		for _, d := range dials {
			if !d.Probe {
				refusals++
			}
			s.e.Disconnected(s.now, d.Conn)
		}
	}
	if refusals < 3 || refusals > 6 || s.e.router.Link() != old {
		t.Fatalf("%d attempts in 20 s, and the link is connection %d, want %d", refusals, s.e.router.Link(), old)
	}

	s.e.CredentialsChanged(s.now)
	dials := s.flush().Dial
	if len(dials) != 1 || dials[0].Probe {
		t.Fatalf("it dials %+v, want one connection that a follower forwards", dials)
	}
	s.e.CredentialsChanged(s.now) // that one is outdated before it is answered
	s.tells(dials[0].Conn, 1, "a:1", "b:1")
	if dials = s.flush().Dial; len(dials) != 1 || s.e.router.Link() != old {
		t.Fatalf("it dials %+v, and the link is connection %d, want %d", dials, s.e.router.Link(), old)
	}
	s.tells(dials[0].Conn, 1, "a:1", "b:1")
	fx := s.flush()
	if !slices.Contains(fx.Close, old) || len(fx.Frames) != 1 || fx.Frames[0].Conn != dials[0].Conn || fx.Frames[0].Frame.GetRequests()[0].GetAttach() == nil {
		t.Errorf("it closes %v and sends %+v, want an attach on connection %d", fx.Close, fx.Frames, dials[0].Conn)
	}
}

func TestIdleClientDropsOutdatedLink(t *testing.T) {
	s := newScript(t, Config{Servers: 1})
	s.query()
	s.dialed()
	s.hello("one", 10_000, 64)
	read := s.reads()[0]
	s.page(read, false)
	s.flush()
	s.e.CredentialsChanged(s.now)
	if fx := s.flush(); s.e.Linked() || len(fx.Dial) > 0 {
		t.Errorf("linked: %v, dials: %v", s.e.Linked(), fx.Dial)
	}
}

// An answer to a reattach may be a late copy of an earlier answer with the same key. Its stamp says
// nothing about when the reattach was sent.
func TestOldAnswerToAReattachExtendsNoLease(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	want, _ := s.e.SessionEnd(session)
	s.now += 2 * time.Second
	s.e.Disconnected(s.now, s.conn)
	s.dialed()
	s.hello("one", 10_000, 64)
	r := s.requests()
	if len(r) == 0 || r[0].GetAttach() == nil {
		t.Fatalf("got %v, want an attach first", r)
	}
	s.answer(&dlmv1.Answer{
		Key: r[0].GetAttach().GetKey(), Session: session, Instance: 1, Index: 1,
		Stamp: stampAt(0), SessionDeadline: stampAt(10 * time.Second),
	})
	if got, ok := s.e.SessionEnd(session); !ok || got != want {
		t.Errorf("the lease ends at %v (live: %v), want %v as before", got, ok, want)
	}
}
