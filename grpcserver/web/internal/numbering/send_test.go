package numbering

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

const smallWindow = 8

// A request that is too far ahead takes no number that a delayed request may still use.
func TestNumberIsNotGivenOutTwice(t *testing.T) {
	x := newTable(t, smallWindow)
	drawn := x.drawUnsent(3 * smallWindow)
	r := x.acquire()
	a := x.send(r, 0)
	if last := drawn[len(drawn)-1]; a.GetSequence() <= last {
		t.Errorf("the request took %d, although all numbers up to %d were given out", a.GetSequence(), last)
	}
}

func TestSendInCrowdedWindow(t *testing.T) {
	overtake := func(x *table) {
		left := 20
		x.arrive = func(r *dlmv1.Request) {
			if r.GetAttach() != nil || left == 0 {
				return
			}
			left--
			for _, n := range []uint64{r.GetSequence() + 1, r.GetSequence() + smallWindow} {
				x.apply(&dlmv1.Request{Session: r.GetSession(), Instance: r.GetInstance(), Sequence: n, Op: keepAliveRequest().Op})
			}
		}
	}
	fill := func(x *table) { // with acquires that wait
		holder, _ := x.open(2)
		for n := uint64(1); n <= smallWindow; n++ {
			op := x.acquire().Op
			x.apply(&dlmv1.Request{Session: holder.ID, Instance: holder.Instance, Sequence: n, Op: op})
			waiter := &dlmv1.Request{Session: x.session.ID, Instance: x.session.Instance, Sequence: n, Op: op}
			x.core.Apply(x.core.Index()+1, x.core.Now()+1, []*dlmv1.Request{waiter})
		}
		x.numbers.Forget()
	}
	revokeFarAhead := func(x *table) {
		x.send(x.acquire(), 0)
		x.drawUnsent(50)
		x.revoke()
	}
	cancel := &dlmv1.Request{Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: 1}}}
	closing := &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}
	for _, c := range []struct {
		name     string
		prepare  func(*table)
		request  *dlmv1.Request
		want     dlmv1.Reason
		maxCalls int
	}{
		{"overtaken again and again", overtake, keepAliveRequest(), accepted, 42},
		{"cancel of a forgotten acquire", func(x *table) { x.drawUnsent(1); overtake(x) }, cancel, tooOld, 16},
		{"full window", fill, keepAliveRequest(), windowFull, 5},
		{"revoked, far ahead", revokeFarAhead, keepAliveRequest(), revoked, 6},
		{"close when revoked, far ahead", revokeFarAhead, closing, accepted, 6},
	} {
		x := newTable(t, smallWindow)
		c.prepare(x)
		x.calls = 0
		a, _, err := x.numbers.Send(t.Context(), x.session, c.request)
		if err != nil {
			a = answerOf(err)
		}
		if a.GetReason() != c.want || x.calls > c.maxCalls {
			t.Errorf("%s: %v after %d calls, want %v after at most %d", c.name, a.GetReason(), x.calls, c.want, c.maxCalls)
		}
	}
}
