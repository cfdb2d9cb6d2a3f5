package web

import (
	"context"
	"log/slog"
	"math"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// In these tests a request arrives when the server's clock shows arrival, and cluster time is in(0).
// Clock rates may differ by a quarter, so a caller may count on 800 ms of each second.
const (
	arrival    = time.Hour
	quarterPPM = 250_000
)

func in(seconds int64) uint64 { return uint64(1000+seconds) * uint64(time.Second) }

// holding is a lock table with one session, whose lease ends in 60 s.
type holding struct {
	holds       []*dlmv1.Hold
	ended, more bool
	restarted   bool // a request has restarted a hold limit
}

func (x *holding) Call(_ context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	a := &dlmv1.Answer{Stamp: in(0), SessionDeadline: in(60), NextSequence: 1, Limit: 100}
	if r.GetRenew() == nil {
		return a, nil
	}
	for _, hold := range x.holds {
		if hold.Lock == r.GetRenew().GetLock() && hold.Token == r.GetRenew().GetToken() {
			a.HoldDeadline, x.restarted = hold.HoldDeadline, true
			return a, nil
		}
	}
	return nil, told(dlmv1.Reason_REASON_STALE_TOKEN, "", 0, 0)
}

func (x *holding) Query(_ context.Context, r *dlmv1.Read) (*dlmv1.ReadAnswer, error) {
	a := &dlmv1.ReadAnswer{Stamp: in(0), Current: !x.ended, More: x.more}
	for _, hold := range x.holds {
		if hold.Token > r.GetListHolds().GetAfter().GetToken() {
			a.Holds = append(a.Holds, hold)
		}
	}
	return a, nil
}

// receive returns a request for the lock "a".
func (x *holding) receive(t *testing.T) (*Handler, *call, session) {
	h := New(Options{
		Calls: x, Log: slog.New(slog.DiscardHandler),
		Clock:    func() time.Duration { return arrival },
		DriftPPM: func() uint64 { return quarterPPM },
	})
	return h, &call{Context: t.Context(), arrived: arrival, name: "a"}, session{id: 1, instance: 1, ttl: time.Minute}
}

// twoHolds takes the ends of their hold limits.
func twoHolds(a, b uint64) []*dlmv1.Hold {
	return []*dlmv1.Hold{{Lock: "a", Token: 7, HoldDeadline: a}, {Lock: "b", Token: 8, HoldDeadline: b}}
}

func TestGrantPromisesItsEarliestDeadline(t *testing.T) {
	ago := func(seconds int64) *mark { return &mark{arrival - time.Duration(seconds)*time.Second, in(-seconds)} }
	for name, c := range map[string]struct {
		sent     *mark
		holds    []*dlmv1.Hold
		replaces uint64
		wantMS   int64
		restarts bool
	}{
		"recent":               {sent: ago(5), holds: twoHolds(0, 0), wantMS: 44_000},
		"waited":               {sent: ago(10), holds: twoHolds(0, 0), wantMS: 48_000, restarts: true},
		"first limit":          {sent: ago(0), holds: twoHolds(in(5), in(10)), wantMS: 4000, restarts: true},
		"second limit":         {sent: ago(10), holds: twoHolds(in(10), in(5)), wantMS: 4000, restarts: true},
		"changed mode":         {sent: ago(10), holds: twoHolds(in(5), 0), replaces: 3, wantMS: 4000},
		"repeat":               {holds: twoHolds(in(90), math.MaxUint64), wantMS: 48_000},
		"repeat with a limit":  {holds: twoHolds(0, in(5)), wantMS: 4000},
		"repeat after a limit": {holds: twoHolds(in(-1), 0)},
		"repeat after a loss":  {holds: twoHolds(0, 0)[:1]},
		"repeat, held again":   {holds: []*dlmv1.Hold{{Lock: "a", Token: 7}, {Lock: "b", Token: 9}}},
	} {
		table := &holding{holds: c.holds}
		h, request, s := table.receive(t)
		g := grant{&dlmv1.Answer{Token: 7, Holds: twoHolds(0, 0), HoldDeadline: c.holds[0].HoldDeadline}, c.sent}
		if c.sent != nil {
			g.SessionDeadline = c.sent.stamp + uint64(s.ttl)
		}
		out, err := h.held(request, s, &dlmv1.Acquire{Lock: "a", Also: []string{"b"}, Replaces: c.replaces}, g)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if out.HeldMS != c.wantMS || table.restarted != c.restarts {
			t.Errorf("%s: held_ms is %d, want %d; the limits were restarted: %t", name, out.HeldMS, c.wantMS, table.restarted)
		}
	}
}

func TestLockRenewalPromisesOnlyItsOwnHold(t *testing.T) {
	table := &holding{holds: twoHolds(in(5), 0)}
	h, request, s := table.receive(t)
	out, err := h.renewLock(request, &renewIn{Session: s.handle(), Token: 7})
	if err != nil || out.HeldMS != 4000 || table.restarted {
		t.Errorf("got %+v and %v; the limit was restarted: %t", out, err, table.restarted)
	}
	for _, token := range []number{0, 6, 8, 9} {
		if out, err := h.renewLock(request, &renewIn{Session: s.handle(), Token: token}); err == nil {
			t.Errorf("token %d is promised %d ms", token, out.HeldMS)
		}
	}
}

func TestSessionRenewalPromisesItsEarliestDeadline(t *testing.T) {
	for table, wantMS := range map[*holding]int64{
		{}:                               48_000,
		{holds: twoHolds(in(10), in(5))}: 4000,
		{ended: true}:                    0,
		{more: true}:                     0,
	} {
		h, request, s := table.receive(t)
		if out, err := h.renewSession(request, &sessionIn{Session: s.handle()}); err != nil || out.HeldMS != wantMS {
			t.Errorf("%+v: got %+v and %v, want %d ms", table, out, err, wantMS)
		}
	}
}

func TestBatchRoundsAgainstTheHolder(t *testing.T) {
	a := &dlmv1.Answer{Stamp: in(0) + 2, SessionDeadline: in(60), HoldDeadline: in(5) + 1}
	if got := outcomeOf("renew", a, quarterPPM); got.HeldMS != 47_999 || got.StampMS != 1_000_001 {
		t.Errorf("a renewal has %+v", got)
	}
	if got := outcomeOf("acquire", a, quarterPPM); got.LimitMS != 3999 || got.DeadlineMS != 1_005_000 {
		t.Errorf("a grant has %+v", got)
	}
}
