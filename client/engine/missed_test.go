package engine

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A read is answered with the leader's clock. The next leader goes on from the log's last stamp, so an answer of the former one that comes late may
// show a time that the cluster has not reached again. It says nothing about this clock.
func TestLateReadOfAFormerLeaderIsIgnored(t *testing.T) {
	for _, c := range []struct {
		index uint64
		held  bool
	}{
		{4, true},
		{8, false}, // after all that was seen: now the clock must have missed time
	} {
		s := newScript(t, Config{})
		session := s.open()
		s.lock(session, "a", 5)
		s.e.Lock(s.now, 0, session, acquire("b"))
		s.answer(&dlmv1.Answer{
			Session: session, Sequence: s.requests()[0].Sequence, Index: 7, Stamp: stampAt(time.Second), Token: 7, SessionDeadline: stampAt(10 * time.Second),
		})
		s.receive(&dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Id: 99, Index: c.index, Stamp: stampAt(time.Minute)}}})
		if got := s.e.Held(s.now, session, "a", 5); got != c.held {
			t.Errorf("a read at position %d: held is %v", c.index, got)
		}
	}
}

// Timers may be as late as the clock has missed. But a lease that is over by then stays so, whatever answer comes.
func TestLateTimerBringsNoLeaseBack(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	s.lock(session, "a", 5)
	s.now += 2 * time.Second
	s.receive(&dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Id: 99, Index: 3, Stamp: stampAt(2*time.Second*101/100 + 5*time.Millisecond)}}})
	end, _ := s.e.LeaseEnd(session, "a", 5)
	if missed := s.e.Missed(); missed < 4*time.Millisecond || missed >= rearmThreshold {
		t.Fatalf("the clock has missed %v", missed)
	}
	s.now = end - 100*time.Millisecond
	keep := s.requests()
	if len(keep) != 1 || keep[0].GetKeepAlive() == nil {
		t.Fatalf("got %v, want a keep-alive", keep)
	}
	s.now = end + time.Millisecond
	if s.e.Held(s.now, session, "a", 5) {
		t.Error("it is held after the end of its lease")
	}
	s.answer(&dlmv1.Answer{
		Session: session, Sequence: keep[0].Sequence, Index: 4, Stamp: stampAt(9 * time.Second), SessionDeadline: stampAt(20 * time.Second), TtlNanos: uint64(10 * time.Second),
	})
	if s.e.Held(s.now, session, "a", 5) {
		t.Error("it is held again")
	}
}

// A leader's clock shows that this one has missed time. The next leader goes on from the log, which is behind that. What is renewed by then lasts for
// as long as ever.
func TestLeasesLastAfterTimeWentBack(t *testing.T) {
	s := newScript(t, Config{})
	session := s.open()
	s.lock(session, "a", 5)
	s.now += time.Second
	s.receive(&dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Id: 99, Index: 3, Stamp: stampAt(6 * time.Second)}}})
	if s.e.Missed() == 0 {
		t.Fatal("the clock has missed nothing")
	}
	s.now += time.Millisecond
	sent := s.now
	keep := s.requests()
	if len(keep) != 1 || keep[0].GetKeepAlive() == nil {
		t.Fatalf("got %v, want a keep-alive", keep)
	}
	s.answer(&dlmv1.Answer{
		Session: session, Sequence: keep[0].Sequence, Index: 4, Stamp: stampAt(2 * time.Second), SessionDeadline: stampAt(12 * time.Second), TtlNanos: uint64(10 * time.Second),
	})
	if end, _ := s.e.LeaseEnd(session, "a", 5); end-sent < 9*time.Second {
		t.Errorf("the lease lasts for %v", end-sent)
	}
}
