package engine

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A server that leads freezes. The client asks the others before it gives up the connection, and moves only to another member: a path
// that leads to the same one is no better.
func TestSilentLeaderIsLeftForTheNext(t *testing.T) {
	for _, c := range []struct {
		name   string
		member uint64
		moves  bool
	}{{"another member leads", 2, true}, {"the same one answers there", 0, false}} {
		s := newScript(t, Config{Servers: 2})
		s.open()
		link, start := s.conn, s.now
		s.e.Query(s.now, 0, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}})
		s.dialed()
		if d := s.now - start; d != doubtAfter || s.e.link.conn != link {
			t.Errorf("%s: asked after %v, and the link is connection %d, want %d", c.name, d, s.e.link.conn, link)
		}
		s.e.Connected(s.now, s.conn)
		s.receive(&dlmv1.ServerFrame{Hello: &dlmv1.Hello{ClusterId: []byte("one"), DriftPpm: 10_000, Window: 64, MemberId: c.member}})
		moved := s.conn
		if !c.moves {
			moved = link
		}
		if s.e.link.conn != moved {
			t.Errorf("%s: the link is connection %d, want %d", c.name, s.e.link.conn, moved)
		}
		if fx := s.flush(); c.moves != (len(fx.Frames) == 1 && len(fx.Frames[0].Frame.Reads) == 1) {
			t.Errorf("%s: %+v was sent", c.name, fx.Frames)
		}
	}
}

// Slow answers make the client more patient, but not for longer than an election takes: its leases run meanwhile.
func TestDoubtAfterSlowAnswers(t *testing.T) {
	for slowest, want := range map[time.Duration]time.Duration{
		200 * time.Millisecond: 400 * time.Millisecond,
		5 * time.Second:        500 * time.Millisecond,
	} {
		s := newScript(t, Config{Servers: 2})
		s.open()
		s.e.link.server.slowest = slowest
		start := s.now
		s.e.Query(s.now, 0, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}})
		s.dialed()
		if d := s.now - start; d != want {
			t.Errorf("after an answer that took %v the others are asked after %v, want %v", slowest, d, want)
		}
	}
}
