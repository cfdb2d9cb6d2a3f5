package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

func (x *table) openAs(n byte, label string) uint64 {
	s := x.open(n)
	x.c.sessions.byID[s].label = label
	return s
}

func trying(op *dlmv1.Acquire) *dlmv1.Acquire {
	op = proto.CloneOf(op)
	op.WaitNanos = new(uint64(0))
	return op
}

func TestRefusalSaysWhatIsInTheWay(t *testing.T) {
	shared := &dlmv1.Acquire{Lock: "l", Mode: dlmv1.Mode_MODE_SHARED}
	for _, c := range []struct {
		want    string
		prepare func(x *table, a, b uint64)
		op      *dlmv1.Acquire
	}{
		{`held by "a \"1\"\n" for 2s, 1 waiter`, func(x *table, a, b uint64) {
			x.do(a, &dlmv1.Acquire{Lock: "l", Value: []byte("secret")})
			x.entry(0, x.req(b, exclusive("l")))
		}, exclusive("l")},
		{`held by "b" for 2s, 1 other holder, 0 waiters`, func(x *table, a, b uint64) {
			x.do(b, shared)
			x.do(a, shared)
		}, exclusive("l")},
		{`behind "b", which has waited for 2s, 1 waiter`, func(x *table, a, b uint64) {
			x.do(a, exclusive("hidden"))
			x.entry(0, x.req(b, &dlmv1.Acquire{Lock: "hidden", Also: []string{"l"}}))
		}, exclusive("l")},
		{`lock "l": held by "b" for 2s (revoked, but not yet released), 0 waiters`, func(x *table, a, b uint64) {
			x.do(a, &dlmv1.Revoke{Lock: "l", Token: x.do(b, exclusive("l")).Token})
		}, &dlmv1.Acquire{Lock: "free", Also: []string{"l"}}},
		{`held by "b" for 2s (finished; its minimum hold time ends in 7s), 0 waiters`, func(x *table, _, b uint64) {
			token := x.do(b, &dlmv1.Acquire{Lock: "l", MinHoldNanos: 10 * second}).Token
			x.do(b, &dlmv1.Release{Lock: "l", Token: token, Ending: &dlmv1.Ending{KeepNanos: 10 * second}})
		}, exclusive("l")},
		{`in a lock-delay for another 7s, 0 waiters`, func(x *table, _, b uint64) {
			x.do(b, &dlmv1.Acquire{Lock: "l", LockDelayNanos: 10 * second, HoldLimitNanos: second / 1000})
			x.entry(second / 100)
		}, exclusive("l")},
		{`held by "b" for 2s, 1 other holder, 0 waiters`, func(x *table, a, b uint64) {
			x.do(a, inventoryOf("x", "y"))
			x.do(a, selecting("name=x", 1))
			x.do(b, selecting("name=y", 1))
		}, selecting("name=y", 1)},
		{`too few of the slots that it can use are in service; disabled for "hub", "fan"`, func(x *table, a, _ uint64) {
			x.do(a, inventoryOf("x", "y"))
			x.do(a, addingReason("battery", "x"))
			x.do(a, addingReason("hub", "y"))
			x.do(a, addingReason("fan", "y"))
		}, selecting("name=y", 1)},
		{`too few of the slots that it can use are in service; disabled for "freeze"`, func(x *table, a, _ uint64) {
			x.do(a, setSize("p", 1))
			x.do(a, disable("p", 0, "freeze"))
			x.do(a, disable("p", 7, "beyond the size"))
		}, fromPool(0, 1)},
	} {
		x := newTable(t)
		c.prepare(x, x.openAs(1, "a \"1\"\n"), x.openAs(2, "b"))
		s := x.open(3)
		x.entry(2*second + second/2)
		if got := x.do(s, trying(c.op)); got.Reason != dlmv1.Reason_REASON_NOT_ACQUIRED || got.Detail != c.want {
			t.Errorf("got %v %q, want %q", got.Reason, got.Detail, c.want)
		}
	}
}

func TestTimeoutNamesTheHolder(t *testing.T) {
	x := newTable(t)
	x.do(x.openAs(1, "a"), exclusive("l2"))
	x.do(x.open(2), &dlmv1.Acquire{Lock: "l1", Also: []string{"l2"}, WaitNanos: new(uint64(second))})
	x.do(x.open(3), exclusive("l2"))
	const want = `lock "l2": still held by "a" for 1s, 1 other waiter`
	if out := x.entry(second); len(out.Answers) != 1 || out.Answers[0].Detail != want {
		t.Errorf("got %v, want %q", out.Answers, want)
	}
}

// replayIn applies an entry of the given version.
func (x *table) replayIn(version, d uint64, requests ...*dlmv1.Request) []*dlmv1.Answer {
	x.index++
	return x.c.Replay(x.index, &dlmv1.Batch{Version: version, Stamp: x.c.Now() + d, Requests: requests}).Answers
}

// openIn opens a session in an entry of the given version.
func (x *table) openIn(version uint64, label string) uint64 {
	op := &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", x.index), Label: label}
	s := x.replayIn(version, 0, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}})[0].Session
	x.inst[s] = 1
	return s
}

func TestRefusalSaysHowAKeptHoldEnded(t *testing.T) {
	for _, c := range []struct {
		version uint64
		ending  *dlmv1.Ending // nil if the session expires
		want    string
	}{
		{Version11, &dlmv1.Ending{KeepNanos: 100 * second, ExitStatus: new(uint32(3))}, "("},
		{Version11, nil, "("},
		{Version12, &dlmv1.Ending{KeepNanos: 100 * second, ExitStatus: new(uint32(3))}, "(finished, exit 3; "},
		{Version12, nil, "(expired; "},
	} {
		x := newTable(t)
		holder := x.openIn(c.version, "a")
		grant := x.replayIn(c.version, 0, x.req(holder, &dlmv1.Acquire{Lock: "l", MinHoldNanos: 100 * second}))[0]
		if c.ending != nil {
			x.replayIn(c.version, 0, x.req(holder, &dlmv1.Release{Lock: "l", Token: grant.Token, Ending: c.ending}))
		}
		x.replayIn(c.version, 60*second)
		got := x.replayIn(c.version, 0, x.req(x.openIn(c.version, "b"), trying(exclusive("l"))))[0].Detail
		if want := `held by "a" for 1m0s ` + c.want + "its minimum hold time ends in 40s), 0 waiters"; got != want {
			t.Errorf("version %d: got %q, want %q", c.version, got, want)
		}
	}
}

func TestTimeoutCountsTheWaitersAhead(t *testing.T) {
	for _, c := range []struct {
		version uint64
		ahead   int
		want    string
	}{
		{Version11, 2, "3 other waiters"},
		{Version12, 0, "1 other waiter"},
		{Version12, 2, "3 other waiters (2 ahead in the queue)"},
		{Version12, 150, "151 other waiters (at least 100 ahead in the queue)"},
	} {
		x := newTable(t)
		acquire := func(op *dlmv1.Acquire) { x.replayIn(c.version, 0, x.req(x.openIn(c.version, "a"), op)) }
		for range 1 + c.ahead {
			acquire(exclusive("l"))
		}
		acquire(&dlmv1.Acquire{Lock: "l", WaitNanos: new(uint64(second))})
		acquire(exclusive("l"))
		got := x.replayIn(c.version, second)[0].Detail
		if want := `still held by "a" for 1s, ` + c.want; got != want {
			t.Errorf("version %d: got %q, want %q", c.version, got, want)
		}
	}
}

// A refusal has its own, cheaper logic. It must agree with the explanation of the same acquire.
func TestRefusalsAgreeWithExplanations(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(400) {
		w := drawWaitWorld(t, seed)
		lock := waitWorldLocks[w.IntN(len(waitWorldLocks))]
		op, s := w.drawAcquire(lock), w.open()
		op.Also = nil
		refusal := w.run(s, trying(op))[0]
		if refusal.Reason != dlmv1.Reason_REASON_NOT_ACQUIRED {
			continue
		}
		w.run(s, op)
		info := w.get(lock)
		at := slices.IndexFunc(info.Waiters, func(x *dlmv1.Waiter) bool { return x.Session == s })
		if at < 0 {
			continue
		}
		waiter, o := info.Waiters[at], info.Explanations[at].Obstacles[0]
		holder := slices.IndexFunc(info.Holders, func(h *dlmv1.Holder) bool { return holdConflicts(info, h, waiter) })
		var want string
		switch {
		case o.MissingSlots > 0:
			want = "too few"
		case holder >= 0:
			want = fmt.Sprintf("held by %q", info.Holders[holder].Label)
		case o.DelayedUntil != 0:
			want = "in a lock-delay"
		default:
			want = fmt.Sprintf("behind %q", o.Behind.Label)
		}
		if !strings.HasPrefix(refusal.Detail, want) {
			t.Errorf("seed %d: the refusal says %q, want %q for %v", seed, refusal.Detail, want, o)
		}
		seen[strings.Fields(want)[0]]++
	}
	if len(seen) != 4 {
		t.Errorf("the seeds reach only %v", seen)
	}
}
