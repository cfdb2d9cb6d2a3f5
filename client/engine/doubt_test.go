package engine

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A link falls silent with a call in flight, and another route answers. The client moves at once if
// another member leads. If the same one does, it first gives the link more time.
func TestSilentLeaderIsLeftForTheNext(t *testing.T) {
	for _, c := range []struct {
		name              string
		member            uint64
		recovers, movesAt time.Duration
	}{
		{name: "another member leads", member: 2},
		{name: "the same one answers there", member: 1, movesAt: 2 * minSilence},
		{name: "the same one was only slow", member: 1, recovers: 2*minSilence - 1},
	} {
		s := grouped(t, []string{"a:1"}, "a:1", "b:1")
		s.answerAfter(0)
		link, start := s.conn, s.now
		s.query()
		s.dialed()
		if d := s.now - start; d < minSilence || d > minSilence+minGap/2 || len(s.beside) > 0 || s.e.router.Link() != link {
			t.Errorf("%s: asked after %v, and the link is connection %d, want %d", c.name, d, s.e.router.Link(), link)
		}
		s.tells(s.conn, c.member, "a:1", "b:1")
		if wait := max(c.movesAt-1, c.recovers); wait > 0 {
			if more := s.dials(start + wait - s.now); len(more) > 0 || s.e.router.Link() != link {
				t.Errorf("%s: it dials %v, and the link is connection %d, want %d", c.name, more, s.e.router.Link(), link)
			}
			s.now++
		}
		if c.recovers > 0 {
			s.e.Receive(s.now, link, &dlmv1.ServerFrame{})
			if fx := s.flush(); s.e.router.Link() != link || len(fx.Close) != 1 || fx.Close[0] != s.conn {
				t.Errorf("%s: it closes %v, want the extra connection", c.name, fx.Close)
			}
		} else if fx := s.flush(); len(fx.Frames) != 1 || fx.Frames[0].Conn != s.conn || len(fx.Frames[0].Frame.Reads) != 1 {
			t.Errorf("%s: %+v was sent, want the read on connection %d", c.name, fx.Frames, s.conn)
		}
	}
}

// answerAfter makes a call that the link answers after d. It returns the number of dials meanwhile.
func (s *script) answerAfter(d time.Duration) int {
	s.query()
	id := s.flush().Frames[0].Frame.GetReads()[0].GetId()
	dials := s.dials(d)
	s.e.Receive(s.now, s.e.router.Link(), &dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Id: id}}})
	s.flush()
	return len(dials)
}

// One late answer does not delay the next failover, because the leases run meanwhile.
func TestSuspicionAfterSlowAnswers(t *testing.T) {
	s := grouped(t, []string{"a:1"}, "a:1", "b:1")
	s.answerAfter(1900 * time.Millisecond)
	if s.answerAfter(minSilence+minGap/2) != 1 {
		t.Error("after one late answer, silence no longer causes a dial")
	}
}

func TestSlowLeaderStopsCausingDials(t *testing.T) {
	s := grouped(t, []string{"a:1"}, "a:1", "b:1", "c:1")
	for i := range 20 {
		if n := s.answerAfter(700 * time.Millisecond); i >= 5 && n > 0 {
			t.Fatalf("slow call %d still causes %d dials", i, n)
		}
	}
}

// renewal runs the time until a keep-alive is sent.
func (s *script) renewal() {
	for len(s.requests()) == 0 {
		s.now, _ = s.e.NextTimer()
	}
}

func TestPauseCausesNoDialWhileTheLeaseIsLong(t *testing.T) {
	s := newScript(t, Config{Servers: 3})
	s.open()
	s.renewal()
	if early := s.dials(time.Second); len(early) > 0 {
		t.Errorf("it dials %v with 6 s of its lease left", early)
	}
	if later := s.dials(1800 * time.Millisecond); len(later) == 0 || len(later) > 2 {
		t.Errorf("then it dials %v", later)
	}
}

// A load balancer may pass several connections in a row to the frozen leader.
func TestBalancerIsDialedAgain(t *testing.T) {
	s := grouped(t, []string{"balancer:1"}, "a:1", "b:1", "c:1")
	s.query()
	dials, at := s.flushDials(detourTime)
	var again []time.Duration
	for i, d := range dials {
		if d.Address == "balancer:1" {
			again = append(again, at[i])
		}
	}
	if len(again) < 2 || len(again) > 3 || dials[0].Address != "balancer:1" {
		t.Errorf("it dials %+v after %v", dials, at)
	}
}
