package engine

import (
	"errors"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// The session holds x with token 5, as it was told at cluster time 3 s. Then it reconnects.
func TestRollbackEndsTheSession(t *testing.T) {
	x := []*dlmv1.Hold{{Lock: "x", Token: 5}}
	for name, c := range map[string]struct {
		stamp  time.Duration
		attach *dlmv1.Answer
		lost   bool
	}{
		"nothing is forgotten":     {4 * time.Second, &dlmv1.Answer{NextSequence: 3, Holds: x}, false},
		"the holds are not listed": {4 * time.Second, &dlmv1.Answer{NextSequence: 3, MoreHolds: true}, false},
		"time has gone back":       {2 * time.Second, &dlmv1.Answer{NextSequence: 3, Holds: x}, true},
		"a request is forgotten":   {4 * time.Second, &dlmv1.Answer{NextSequence: 2, Holds: x}, true},
		"a grant is forgotten":     {4 * time.Second, &dlmv1.Answer{NextSequence: 3}, true},
	} {
		s := newScript(t, Config{})
		id := s.open()
		s.lock(id, "x", 5)
		s.renewal()
		s.answer(&dlmv1.Answer{Session: id, Sequence: 2, Index: 3, Stamp: stampAt(3 * time.Second), SessionDeadline: stampAt(13 * time.Second)})
		s.e.Disconnected(s.now, s.conn)
		s.dialed()
		s.now += time.Second
		s.hello("one", 10_000, 64)
		r := s.requests()
		c.attach.Key, c.attach.Session, c.attach.Index, c.attach.Stamp = r[0].GetAttach().GetKey(), id, 4, stampAt(c.stamp)
		s.answer(c.attach)
		s.answer(&dlmv1.Answer{
			Session: id, Sequence: r[1].GetSequence(), Index: 4, Stamp: stampAt(c.stamp), SessionDeadline: stampAt(c.stamp + 10*time.Second),
		})
		fx := s.flush()
		told := false
		for _, ev := range fx.Events {
			told = told || ev.Kind == EventLockLost && errors.Is(ev.Err, errRolledBack)
		}
		if held := s.e.Held(s.now, id, "x", 5); held == c.lost || told != c.lost || len(fx.Frames) > 0 {
			t.Errorf("%s: held: %t, told of a rollback: %t, sent: %v", name, held, told, fx.Frames)
		}
	}
}

// A late copy of the open is answered right after the hello, before the reattach has been sent.
func TestLateAnswerIsNoRollback(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	s.lock(id, "x", 5)
	s.e.Disconnected(s.now, s.conn)
	s.dialed()
	s.hello("one", 10_000, 64)
	s.answer(&dlmv1.Answer{Key: s.e.sessions[id].key, Session: id, Instance: 1, Index: 1, Stamp: stampAt(0), NextSequence: 1})
	r := s.requests()
	if !s.e.Held(s.now, id, "x", 5) {
		t.Error("the lock is lost")
	}
	if len(r) == 0 || r[0].GetAttach() == nil {
		t.Errorf("got %v, want a reattach", r)
	}
}

// A keep-alive whose answer was lost has hidden the rollback from next_sequence.
func TestForgottenRenewDoesNotCount(t *testing.T) {
	s := newScript(t, Config{})
	id := s.open()
	s.lock(id, "x", 5)
	_, forgotten := s.renew(id, time.Hour)
	s.renewed(forgotten, 50)
	s.e.CredentialsChanged(s.now) // it reconnects at once
	attach := s.linkWith(1)[0].GetAttach()
	s.answer(&dlmv1.Answer{
		Key: attach.GetKey(), Session: id, Index: 10, Stamp: stampAt(1), NextSequence: 4,
		Holds: []*dlmv1.Hold{{Lock: "x", Token: 5, HoldDeadline: stampAt(6 * time.Second)}},
	})
	s.wantLease(id, 6*time.Second)
	_, later := s.renew(id, 8*time.Second)
	s.answer(&dlmv1.Answer{
		Session: id, Sequence: later.GetSequence(), Index: 10, Stamp: stampAt(1), HoldDeadline: stampAt(8 * time.Second),
	})
	s.wantLease(id, 8*time.Second)
}

func TestForgottenRenewBeyondTheFirstPage(t *testing.T) {
	for name, c := range map[string]struct {
		renewed bool
		page    []*dlmv1.Hold
		want    uint64
	}{
		"never renewed": {},
		"remembered":    {true, []*dlmv1.Hold{{Lock: "x", Token: 5, HoldDeadline: stampAt(time.Hour)}}, stampAt(time.Hour)},
		"forgotten":     {true, []*dlmv1.Hold{{Lock: "x", Token: 5, HoldDeadline: stampAt(time.Minute)}}, stampAt(time.Minute)},
		"ended":         {true, nil, stampAt(10 * time.Second)},
	} {
		s := newScript(t, Config{})
		id := s.open()
		s.lock(id, "w", 4)
		s.lock(id, "x", 5)
		if c.renewed {
			_, r := s.renew(id, time.Hour)
			s.renewed(r, 50)
		}
		s.e.CredentialsChanged(s.now)
		s.answer(&dlmv1.Answer{
			Key: s.linkWith(1)[0].GetAttach().GetKey(), Session: id, Index: 10, Stamp: stampAt(1), NextSequence: 9,
			Holds: []*dlmv1.Hold{{Lock: "w", Token: 4}}, MoreHolds: true,
		})
		frames := s.flush().Frames
		if (len(frames) > 0) != c.renewed {
			t.Fatalf("%s: it sends %v", name, frames)
		}
		for _, f := range frames {
			read := f.Frame.GetReads()[0]
			if read.GetListHolds().GetAfter().GetToken() != 4 {
				t.Errorf("%s: it reads %v", name, read)
			}
			s.receive(&dlmv1.ServerFrame{Reads: []*dlmv1.ReadAnswer{{Id: read.GetId(), Index: 10, Holds: c.page}}})
		}
		if got := s.e.holdOf(id, 5).deadline; got != c.want || len(s.e.reads) > 0 {
			t.Errorf("%s: the deadline is %d, want %d; %d reads are open", name, got, c.want, len(s.e.reads))
		}
	}
}
