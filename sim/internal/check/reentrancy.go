package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
)

// reentrancyChecker counts the callers that use each hold. A reentrant hold must be released when its
// last user unlocks it (G8), and not be released, handed over or downgraded before that (G2). No caller
// may join a hold that was lost.
type reentrancyChecker struct {
	*Suite
	holds       map[useKey]*use
	reentered   []useKey // the holds that have had several users, in order
	mustFail    map[*observe.Call]weakening
	downgrading map[useKey]bool // the next call for the hold is a downgrade
	lost        map[useKey]bool // the application was told so
	byHand      map[useKey]bool // with token 0: the session acknowledges a revocation by unlocking
}

type useKey struct {
	client                      int
	incarnation, session, token uint64
}

func useKeyOf(c observe.Client, session, token uint64) useKey {
	return useKey{c.ID(), c.Incarnation(), session, token}
}

// use is the callers of one hold.
type use struct {
	lock             string
	locked, unlocked int
	reentered        bool
	timesAlone       int  // how often an unlock left at most one user
	revoked          bool // its users know, and must acknowledge that by unlocking
}

func (u *use) users() int { return u.locked - u.unlocked }

func (u *use) reliedOnBySeveral() bool { return u != nil && u.users() > 1 && !u.revoked }

// weakening is a handover or a downgrade of a hold that had other users when the call was made.
type weakening struct {
	useKey
	timesAlone int // at that moment
}

func watchReentrancy(s *Suite) {
	c := &reentrancyChecker{
		Suite: s, holds: map[useKey]*use{}, mustFail: map[*observe.Call]weakening{},
		downgrading: map[useKey]bool{}, lost: map[useKey]bool{}, byHand: map[useKey]bool{},
	}
	s.On.SessionAdopted.Subscribe(func(a observe.Adoption) {
		c.byHand[useKeyOf(a.Client, a.Session, 0)] = a.ConfirmsByHand
	})
	s.On.Downgrading.Subscribe(func(d observe.Downgrade) {
		if !d.Client.Library().Shared(d.Session, d.Token) {
			c.downgrading[useKeyOf(d.Client, d.Session, d.Token)] = true
		}
	})
	s.On.Granted.Subscribe(c.granted)
	s.On.HoldJoined.Subscribe(c.joined)
	s.On.CallMade.Subscribe(c.callMade)
	s.On.CallEnded.Subscribe(c.callEnded)
	s.On.Notified.Subscribe(c.notified)
	s.On.RequestSent.Subscribe(c.requestSent)
	s.On.StepEnded.Subscribe(func(time.Duration) { c.reentered = slices.DeleteFunc(c.reentered, c.retire) })
}

func (c *reentrancyChecker) useOf(key useKey, lock string) *use {
	if c.holds[key] == nil {
		c.holds[key] = &use{lock: lock}
	}
	return c.holds[key]
}

func (c *reentrancyChecker) granted(g observe.Grant) {
	key := useKeyOf(g.Client, g.Session, g.Token)
	if c.useOf(key, g.Lock).locked > 0 { // the process has taken over its own session
		delete(c.holds, key)
		if i := slices.Index(c.reentered, key); i >= 0 {
			c.reentered = slices.Delete(c.reentered, i, i+1)
		}
	}
	c.useOf(key, g.Lock).locked++
	delete(c.lost, key)
}

func (c *reentrancyChecker) joined(j observe.Join) {
	key := useKeyOf(j.Client, j.Session, j.Token)
	u := c.useOf(key, j.Lock)
	c.Checked("G8 users")
	if c.lost[key] || u.lock != j.Lock {
		c.Fail("G2", "client %d is given token %d of %q again, which session %d has lost, or has of %q",
			key.client, j.Token, j.Lock, j.Session, u.lock)
	}
	u.locked++
	if !u.reentered {
		u.reentered = true
		c.reentered = append(c.reentered, key)
	}
	c.probes.Hit(probe.UsedAgain)
	c.probes.HitIf(probe.UsedByWaiter, j.Waited)
}

func (c *reentrancyChecker) callMade(call *observe.Call) {
	switch op := call.Request.GetOp().(type) {
	case *dlmv1.Request_Release:
		key := useKeyOf(call.Client, call.Session, op.Release.GetToken())
		u := c.useOf(key, op.Release.GetLock())
		if u.lock != op.Release.GetLock() {
			return
		}
		if op.Release.GetTo() != 0 && u.reliedOnBySeveral() {
			c.mustFail[call] = weakening{key, u.timesAlone}
		}
		u.unlocked++
		if u.users() <= 1 {
			u.timesAlone++
		}
	case *dlmv1.Request_Acquire:
		key := useKeyOf(call.Client, call.Session, op.Acquire.GetReplaces())
		if u := c.holds[key]; u.reliedOnBySeveral() && c.downgrading[key] {
			c.mustFail[call] = weakening{key, u.timesAlone}
		}
		delete(c.downgrading, key)
	}
}

func (c *reentrancyChecker) callEnded(r observe.Result) {
	call, client := r.Call, r.Call.Client
	refusedLocally := r.Answer == nil && r.CausedBy(observe.AlreadyHeld)
	if release := call.Request.GetRelease(); release != nil && refusedLocally {
		key := useKeyOf(client, call.Session, client.CurrentToken(release.GetToken()))
		c.useOf(key, release.GetLock()).unlocked--
		c.probes.Hit(probe.UsedAndKept)
	}
	w, suspect := c.mustFail[call]
	delete(c.mustFail, call)
	if !suspect || r.Err != nil {
		return
	}
	w.token = client.CurrentToken(w.token)
	if u := c.holds[w.useKey]; u != nil && u.reentered && !u.revoked && u.timesAlone == w.timesAlone {
		c.Fail("G2", "client %d hands token %d over, or shares it, while others of session %d count on it",
			w.client, w.token, w.session)
	}
}

func (c *reentrancyChecker) notified(n observe.Notification) {
	key := useKeyOf(n.Client, n.Session, n.Token)
	switch u := c.holds[key]; {
	case n.Kind == observe.SessionLost:
		for _, other := range c.reentered {
			if other.client == key.client && other.session == n.Session {
				delete(c.holds, other)
			}
		}
	case u == nil:
	case n.Kind == observe.ModeChanged:
		delete(c.holds, key)
		key.token = n.NewToken
		c.holds[key] = u
		if u.reentered {
			c.reentered = append(c.reentered, key)
			c.Count("the mode of a hold changes that several use")
		}
	case n.Kind == observe.LockLost:
		c.lost[key] = true
		u.revoked = n.CausedBy(observe.Revoked) && c.byHand[useKeyOf(n.Client, n.Session, 0)]
		if !u.revoked {
			delete(c.holds, key)
		}
		c.probes.HitIf(probe.UsedAndLost, u.users() > 1)
		c.probes.HitIf(probe.UsedAndConfirmed, u.revoked && u.users() > 1)
	}
}

func (c *reentrancyChecker) requestSent(r observe.Request) {
	release := r.GetRelease()
	if release == nil {
		return
	}
	key := useKeyOf(r.Client, r.GetSession(), release.GetToken())
	if u := c.holds[key]; u != nil && u.reentered && u.users() > 0 {
		c.Fail("G2", "client %d releases token %d of %q, and %d callers of session %d still use it",
			key.client, key.token, release.GetLock(), u.users(), key.session)
	}
}

// retire forgets a reentered hold that has no users left, and reports whether it did. The library must
// have dropped the hold by then.
func (c *reentrancyChecker) retire(key useKey) bool {
	client, u := c.Clients[key.client], c.holds[key]
	switch {
	case u == nil || !inIncarnation(client, key.incarnation):
	case u.users() > 0 || client.Frozen():
		return false
	case client.Library().Users(key.session, key.token) > 0:
		c.Fail("G8", "client %d still has token %d of %q, which all callers of session %d have unlocked",
			key.client, key.token, u.lock, key.session)
	}
	delete(c.holds, key)
	return true
}
