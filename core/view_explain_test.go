package core

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// waitWorld is a lock table with drawn waits. Its checks know nothing of the explainer: they use plain
// reads, and the table's response to requests.
type waitWorld struct{ *browseWorld }

var waitWorldLocks = []string{"pool", "pool2", "plain", "semaphore"}

const waitWorldSlots = 6

func emptyWaitWorld(t *testing.T, seed uint64) waitWorld {
	random := rand.New(rand.NewPCG(seed, 0))
	return waitWorld{&browseWorld{T: t, Rand: random, c: newTable(t).c, sequences: map[uint64]uint64{}}}
}

func (w waitWorld) run(session uint64, op any) []*dlmv1.Answer {
	x := table{seq: map[uint64]uint64{}}
	return w.apply(session, &dlmv1.Request{Op: x.req(session, op).Op})
}

func (w waitWorld) enable(pool string, slot uint64) {
	w.run(w.open(), &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_ENABLE, Slot: slot})
}

func getLockRead(op *dlmv1.GetLock) *dlmv1.Read {
	return &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: op}}
}

func (w waitWorld) get(lock string) *dlmv1.LockInfo {
	return w.c.Read(getLockRead(&dlmv1.GetLock{Lock: lock, Explain: true})).Lock
}

func drawWaitWorld(t *testing.T, seed uint64) waitWorld {
	w := emptyWaitWorld(t, seed)
	for _, pool := range waitWorldLocks[:2] {
		w.run(w.open(), setSize(pool, waitWorldSlots))
	}
	for range 10 + w.IntN(50) {
		w.change(waitWorldLocks[w.IntN(len(waitWorldLocks))])
	}
	return w
}

func (w waitWorld) change(lock string) {
	var h *dlmv1.Holder
	if holders := w.get(lock).Holders; len(holders) > 0 {
		h = holders[w.IntN(len(holders))]
	}
	switch n := w.IntN(20); {
	case n == 0 && h != nil:
		w.run(w.open(), &dlmv1.Revoke{Lock: lock, Token: h.Token, Now: w.IntN(3) > 0})
	case n == 1 && h != nil:
		w.run(h.Session, &dlmv1.Release{Lock: lock, Token: h.Token, Ending: &dlmv1.Ending{KeepNanos: w.Uint64N(2) * second}})
	case n == 2 && h != nil:
		w.run(h.Session, &dlmv1.Acquire{Lock: lock, Replaces: h.Token})
	case n == 3:
		for slot := range uint64(waitWorldSlots) {
			w.run(w.open(), disable(lock, slot, ""))
		}
	case n == 4 || n == 5:
		w.run(w.open(), disable(lock, w.Uint64N(waitWorldSlots), ""))
	case n == 6 || n == 7:
		w.enable(lock, w.Uint64N(waitWorldSlots))
	default:
		w.run(w.open(), w.drawAcquire(lock))
	}
}

func (w waitWorld) drawAcquire(lock string) *dlmv1.Acquire {
	op := &dlmv1.Acquire{Lock: lock, Mode: dlmv1.Mode_MODE_SHARED, LockDelayNanos: 500 * w.Uint64N(2)}
	weight := max(1, w.Uint64N(4))
	switch {
	case w.IntN(8) == 0:
		op.Mode = dlmv1.Mode_MODE_EXCLUSIVE
	case lock == "plain":
	case lock == "semaphore" || w.IntN(3) == 0:
		op.Permits, op.Weight = 4, weight
	default:
		op.Pool, op.Weight = true, weight
	}
	if w.IntN(4) == 0 {
		op.Also = []string{waitWorldLocks[w.IntN(len(waitWorldLocks))]}
	}
	return op
}

// partIn returns an acquire's waiter in a lock, or nil.
func partIn(l *dlmv1.LockInfo, of *dlmv1.Waiter) *dlmv1.Waiter {
	for _, x := range l.Waiters {
		if x.Session == of.Session && x.Sequence == of.Sequence {
			return x
		}
	}
	return nil
}

// usableSlots returns the slots of a pool that a waiter could get.
func usableSlots(p *dlmv1.PoolInfo, x *dlmv1.Waiter) (usable []uint64) {
	for slot := range p.GetSize() {
		disabled := slices.ContainsFunc(p.Disabled, func(d *dlmv1.DisabledSlot) bool { return d.Slot == slot })
		if !disabled && (x.SlotsBelow == 0 || slot < x.SlotsBelow) {
			usable = append(usable, slot)
		}
	}
	return usable
}

func slotsMissing(l *dlmv1.LockInfo, x *dlmv1.Waiter) uint64 {
	if l.Pool == nil || x == nil {
		return 0
	}
	return x.Weight - min(x.Weight, uint64(len(usableSlots(l.Pool, x))))
}

// holdConflicts reports whether a hold has something that the waiter lacks, and that releases can provide.
func holdConflicts(l *dlmv1.LockInfo, h *dlmv1.Holder, x *dlmv1.Waiter) bool {
	switch {
	case x == nil || h.Token == x.Replaces:
		return false
	case h.Mode == dlmv1.Mode_MODE_EXCLUSIVE || x.Mode == dlmv1.Mode_MODE_EXCLUSIVE:
		return true
	case l.Pool == nil:
		return l.Taken+x.Weight > l.Permits
	}
	usable := usableSlots(l.Pool, x)
	among := func(slots []*dlmv1.SlotRange) int {
		return len(only(dlmv1.SlotNumbers(slots), func(n uint64) bool { return slices.Contains(usable, n) }))
	}
	tooFewFree := len(usable)-among(l.Pool.Held) < int(x.Weight)
	return tooFewFree && slotsMissing(l, x) == 0 && among(h.Slots) > 0
}

// checkObstacle requires that everything named is true, and that no conflicting hold is left out.
func (w waitWorld) checkObstacle(of *dlmv1.Waiter, o *dlmv1.Obstacle) {
	l := w.get(o.Lock)
	part := partIn(l, of)
	if part == nil {
		w.Fatalf("%v does not wait for the lock of %v", of, o)
	}
	want := &dlmv1.Obstacle{Lock: l.Lock, DelayedUntil: l.DelayedUntil, MissingSlots: slotsMissing(l, part)}
	if next := upgradeFirst(l)[0]; next != part {
		want.Behind, want.MissingSlotsAhead = next, slotsMissing(l, next)
		held := slices.ContainsFunc(l.Holders, func(h *dlmv1.Holder) bool { return holdConflicts(l, h, part) })
		want.OnlyBehind = !held && want.MissingSlots == 0 && want.DelayedUntil == 0
	}
	conflicting := only(l.Holders, func(h *dlmv1.Holder) bool {
		return holdConflicts(l, h, part) || holdConflicts(l, h, want.Behind)
	})
	want.Holders, _ = firstPage(conflicting, maxNamedHolders)
	want.UnlistedHolders = uint64(len(conflicting) - len(want.Holders))
	for _, h := range want.Holders {
		h.Slots = nil
	}
	if !proto.Equal(o, want) {
		w.Fatalf("%v has the obstacle\n%v, want\n%v", of, o, want)
	}
}

// removeCause removes one of the things that an obstacle names, and returns its kind.
func (w waitWorld) removeCause(o *dlmv1.Obstacle) string {
	var kinds []string
	var remedies []func()
	offer := func(applies bool, kind string, remedy func()) {
		if applies {
			kinds, remedies = append(kinds, kind), append(remedies, remedy)
		}
	}
	for _, h := range o.Holders {
		release := func() { w.run(h.Session, &dlmv1.Release{Lock: o.Lock, Token: h.Token}) }
		offer(!h.Kept && !h.Revoked, "holder", release)
		offer(h.Revoked, "revocation", release)
		offer(h.Kept, "minimum", func() { w.run(w.open(), &dlmv1.Revoke{Lock: o.Lock, Token: h.Token}) })
	}
	offer(o.Behind != nil, "waiter", func() { w.run(o.Behind.Session, &dlmv1.Cancel{Sequence: o.Behind.Sequence}) })
	offer(o.DelayedUntil != 0, "delay", func() {
		w.c.Replay(o.DelayedUntil, &dlmv1.Batch{Version: NewestVersion, Stamp: o.DelayedUntil})
	})
	enable := func() { w.enable(o.Lock, w.get(o.Lock).Pool.Disabled[0].Slot) }
	offer(o.MissingSlots > 0, "slots", enable)
	offer(o.MissingSlotsAhead > 0, "slots ahead", enable)
	if len(kinds) == 0 {
		w.Fatalf("the obstacle %v names nothing", o)
	}
	i := w.IntN(len(kinds))
	remedies[i]()
	return kinds[i]
}

// clearWay removes what the explanations name until the acquire is granted.
func (w waitWorld) clearWay(lock string, x *dlmv1.Waiter, seen map[string]int) {
	for round := 0; partIn(w.get(lock), x) != nil; round++ {
		why := w.get(lock).ExplanationOf(x)
		if len(why.GetObstacles()) == 0 || why.Hidden || why.Truncated || round == 200 {
			w.Fatalf("%v still waits in round %d, explained by %v", x, round, why)
		}
		for _, o := range why.Obstacles {
			w.checkObstacle(x, o)
		}
		o := why.Obstacles[w.IntN(len(why.Obstacles))]
		if o.Lock != lock {
			seen["other lock"]++
		}
		seen[w.removeCause(o)]++
	}
	granted := func(h *dlmv1.Holder) bool { return h.Session == x.Session && h.Mode == x.Mode }
	if !slices.ContainsFunc(w.get(lock).Holders, granted) {
		w.Fatalf("%v has left the queue without a grant", x)
	}
}

func TestExplanationClearsTheWay(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(500) {
		passed := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := drawWaitWorld(t, seed)
			for _, lock := range waitWorldLocks {
				before := w.c.Hash()
				waiters := w.get(lock).Waiters
				if w.c.Hash() != before {
					t.Fatal("an explanation has changed the table")
				}
				if len(waiters) > 0 {
					w.clearWay(lock, waiters[w.IntN(len(waiters))], seen)
				}
			}
		})
		if !passed {
			return
		}
	}
	for _, kind := range []string{"holder", "revocation", "minimum", "waiter", "delay", "slots", "slots ahead", "other lock"} {
		if seen[kind] < 20 {
			t.Errorf("the cause %q was drawn only %d times", kind, seen[kind])
		}
	}
}

// explainedTo returns what a caller learns about the one waiter of "open", from each read that explains.
func (w waitWorld) explainedTo(caller string, session uint64) []*dlmv1.WaitExplanation {
	browse := func(op *dlmv1.Browse) *dlmv1.ReadAnswer {
		op.Explain = true
		return w.c.DeniedRead(caller, browseRead(op))
	}
	own := browse(&dlmv1.Browse{View: &dlmv1.Browse_Session{Session: session}}).Browse.SessionLocks[0]
	return []*dlmv1.WaitExplanation{
		w.c.DeniedRead(caller, getLockRead(&dlmv1.GetLock{Lock: "open", Explain: true})).Lock.Explanations[0],
		browse(&dlmv1.Browse{View: &dlmv1.Browse_Locks{}}).Locks[0].Explanations[0],
		browse(&dlmv1.Browse{View: &dlmv1.Browse_Overview{}, Parties: 1}).Locks[0].Explanations[0],
		own.Explanation, own.Lock.Explanations[0],
	}
}

// The explanation is the same whether none, one or many of the unreadable locks are held.
func TestExplanationRevealsNothingUnreadable(t *testing.T) {
	var secrets []string
	for i := range 2 * maxObstacles {
		secrets = append(secrets, fmt.Sprint("secret", i))
	}
	for _, held := range []int{0, 1, len(secrets)} {
		w := emptyWaitWorld(t, 0)
		holder, waiter := w.open(), w.open()
		w.run(holder, &dlmv1.Acquire{Lock: "open2", Also: secrets[:held]})
		w.run(waiter, &dlmv1.Acquire{Lock: "open", Also: append(slices.Clone(secrets), "open2")})
		rights := &dlmv1.Rights{Text: "root operate\nroot acquire *\nteam read open*\n"}
		w.apply(w.open(), &dlmv1.Request{Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: rights}}})

		obstacle := &dlmv1.Obstacle{Lock: "open2", Holders: w.get("open2").Holders}
		want := &dlmv1.WaitExplanation{Place: 1, Hidden: true, Obstacles: []*dlmv1.Obstacle{obstacle}}
		for i, got := range w.explainedTo("team", waiter) {
			if !proto.Equal(got, want) {
				t.Errorf("%d held, read %d: got %v, want %v", held, i, got, want)
			}
		}
		for i, got := range w.explainedTo("root", waiter) {
			if got.Hidden || len(got.Obstacles) != min(held+1, maxObstacles) || got.Truncated != (held >= maxObstacles) {
				t.Errorf("%d held, read %d: an operator gets %v", held, i, got)
			}
		}
	}
}

// cost returns a lock's explanations, and the work that they add to the read.
func (w waitWorld) cost(lock string, session uint64) ([]*dlmv1.WaitExplanation, uint64) {
	start := w.c.Scanned()
	if plain := w.c.Read(getLockRead(&dlmv1.GetLock{Lock: lock})); plain.Lock.Explanations != nil {
		w.Fatal("a read that did not ask has explanations")
	}
	plain := w.c.Scanned() - start
	a := w.c.Read(getLockRead(&dlmv1.GetLock{Lock: lock, Explain: true, ExplainSession: session}))
	return a.Lock.Explanations, w.c.Scanned() - start - 2*plain
}

func TestExplanationIsBounded(t *testing.T) {
	t.Run("many holders and waiters", func(t *testing.T) {
		const n = 2000
		w, last := emptyWaitWorld(t, 0), uint64(0)
		for range 2 * n {
			last = w.open()
			w.run(last, &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED, Permits: n})
		}
		if all, steps := w.cost("a", 0); len(all) != maxExplainedWaiters || steps > 10*maxExplainedWaiters {
			t.Errorf("%d explanations took %d steps", len(all), steps)
		}
		all, steps := w.cost("a", last)
		if len(all) != 1 || all[0].Obstacles[0].UnlistedHolders != n-maxNamedHolders || steps > 10 {
			t.Errorf("the last waiter took %d steps: %v", steps, all)
		}
	})
	for name, c := range map[string]struct{ slots, nameBytes int }{"large pools": {1000, 1}, "long texts": {3, 200}} {
		t.Run(name, func(t *testing.T) {
			w := emptyWaitWorld(t, 0)
			var pools []string
			for i := range maxObstacles {
				pools = append(pools, fmt.Sprint(strings.Repeat("p", c.nameBytes), i))
				w.run(w.open(), setSize(pools[i], uint64(c.slots)))
			}
			for range c.slots + maxExplainedWaiters {
				session := w.open()
				w.c.sessions.byID[session].label = pools[0]
				w.run(session, &dlmv1.Acquire{Lock: pools[0], Also: pools[1:], Mode: dlmv1.Mode_MODE_SHARED, Pool: true})
			}
			all, steps := w.cost(pools[0], 0)
			size := (&dlmv1.LockInfo{Explanations: all}).SizeVT()
			if steps > maxExplainSteps*102/100 || size > maxExplainBytes*102/100 {
				t.Errorf("the explanations took %d steps and %d bytes", steps, size)
			}
			for i, why := range all {
				if why.Truncated == (len(why.Obstacles) == len(pools)) {
					t.Errorf("explanation %d has %d obstacles, and truncated is %v", i, len(why.Obstacles), why.Truncated)
				}
			}
			if all[0].Truncated || !all[len(all)-1].Truncated {
				t.Error("the budget should end within the queue")
			}
		})
	}
}

// An expired token may read only the locks that its sessions use.
func TestExplanationForAnExpiredToken(t *testing.T) {
	s := newSignIn(t)
	acquire := func(caller, lock string, also ...string) {
		op := &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock, Also: also}}
		s.do(caller, s.open(caller, reasonOK), &dlmv1.Request{Op: op}, reasonOK)
	}
	acquire(firstJWT, "own")
	acquire("alice", "other")
	acquire("alice", "own", "other")
	for _, want := range []int{2, 1} {
		a := s.c.ScreenRead(s.credential(firstJWT), getLockRead(&dlmv1.GetLock{Lock: "own", Explain: true}))
		if why := a.Lock.Explanations[0]; len(why.Obstacles) != want || why.Hidden != (want == 1) {
			t.Errorf("got %v, want %d obstacles", why, want)
		}
		s.seconds++
	}
}
