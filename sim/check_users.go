package sim

import (
	"errors"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// userChecker counts, for holds that several of a session use together, who was told of a hold and who has let go of it. It
// requires that a hold is given back when the last one has let go, and not before, and that nobody is told of a hold that was lost.
type userChecker struct {
	w     *World
	holds map[useKey]*use
	again []useKey // those that were given to more than one, in order
	must  map[*call]crowd
	alone map[useKey]bool // an actor is about to give up having this lock alone
	gone  map[useKey]bool // the application was told of a loss
	// byHand are the sessions, as tokens 0, whose application confirms a revoke by unlocking.
	byHand map[useKey]bool
}

type useKey struct {
	client               int
	life, session, token uint64
}

// crowd is a hold that several use, which a call must not hand over or share before all others have let go.
type crowd struct {
	useKey
	thinned int // how often nobody else was left by then
}

// use is one hold.
type use struct {
	lock     string
	told     int // how often an application was given it
	left     int // how often it was unlocked
	together bool
	thinned  int  // how often nobody or one was left
	lost     bool // the applications know, and have to confirm it by their unlocks
}

func (u *use) users() int { return u.told - u.left }

func newUserChecker(w *World) *userChecker {
	return &userChecker{w: w, holds: map[useKey]*use{}, must: map[*call]crowd{}, alone: map[useKey]bool{}, gone: map[useKey]bool{}, byHand: map[useKey]bool{}}
}

func (x *userChecker) at(c *client, session uint64, lock string, token uint64) (useKey, *use) {
	k := useKey{c.id, c.life, session, token}
	if x.holds[k] == nil {
		x.holds[k] = &use{lock: lock}
	}
	return k, x.holds[k]
}

// granted: an application is told of a new hold, or of one that it has taken over.
func (x *userChecker) granted(c *client, session uint64, lock string, token uint64) {
	k, u := x.at(c, session, lock, token)
	if u.told > 0 { // taken over by the process that had it
		x.forget(k)
		_, u = x.at(c, session, lock, token)
	}
	u.told++
	delete(x.gone, k)
}

// speaks: an actor speaks for a session from now on.
func (x *userChecker) speaks(a *actor) {
	x.byHand[useKey{a.c.id, a.c.life, a.session, 0}] = a.plan.ByHand
}

// joined: an application is given a hold that its session has already, perhaps only since the call.
func (x *userChecker) joined(c *client, session uint64, lock string, token uint64, waited bool) {
	k, u := x.at(c, session, lock, token)
	x.w.checked("G8 users")
	if x.gone[k] || u.lock != lock {
		x.w.fail("G2", "client %d is given token %d of %q again, which session %d has lost, or has of %q", c.id, token, lock, session, u.lock)
	}
	if u.told++; !u.together {
		u.together = true
		x.again = append(x.again, k)
	}
	x.w.probes.meet(usedAgain)
	x.w.probes.meetIf(usedByWaiter, waited)
}

// called takes a call that may end or weaken a hold.
func (x *userChecker) called(c *client, k *call) {
	switch op := k.asked.op.GetOp().(type) {
	case *dlmv1.Request_Release:
		key, u := x.at(c, k.asked.session, op.Release.GetLock(), op.Release.GetToken())
		if u.lock != op.Release.GetLock() {
			return
		}
		if op.Release.GetTo() != 0 && u.users() > 1 && !u.lost {
			x.must[k] = crowd{key, u.thinned}
		}
		if u.left++; u.users() <= 1 {
			u.thinned++
		}
	case *dlmv1.Request_Acquire:
		key := useKey{c.id, c.life, k.asked.session, op.Acquire.GetReplaces()}
		if u := x.holds[key]; u != nil && u.users() > 1 && !u.lost && x.alone[key] {
			x.must[k] = crowd{key, u.thinned}
		}
		delete(x.alone, key)
	}
}

// weakens: an actor asks for a shared hold in the place of this one.
func (x *userChecker) weakens(c *client, session, token uint64) {
	if !c.engine.Shared(session, token) {
		x.alone[useKey{c.id, c.life, session, token}] = true
	}
}

// ended takes the end of such a call.
func (x *userChecker) ended(c *client, k *call, d engine.Completion) {
	refused := d.Answer == nil && errors.Is(d.Err, engine.ErrAlreadyHeld)
	if op := k.asked.op.GetRelease(); op != nil && refused {
		_, u := x.at(c, k.asked.session, op.GetLock(), c.follow(op.GetToken()).token)
		u.left--
		x.w.probes.meet(usedAndKept)
	}
	key, ok := x.must[k]
	if !ok {
		return
	}
	delete(x.must, k)
	key.token = c.follow(key.token).token
	if u := x.holds[key.useKey]; u != nil && u.together && !u.lost && u.thinned == key.thinned && d.Err == nil {
		x.w.fail("G2", "client %d hands token %d over, or shares it, while others of session %d count on it", c.id, key.token, key.session)
	}
}

func (x *userChecker) event(c *client, e *engine.Event) {
	k := useKey{c.id, c.life, e.Session, e.Token}
	switch u := x.holds[k]; {
	case e.Kind == engine.EventSessionLost:
		for _, k := range x.again {
			if k.client == c.id && k.session == e.Session {
				delete(x.holds, k)
			}
		}
	case u == nil:
	case e.Kind == engine.EventChanged:
		delete(x.holds, k)
		k.token = e.To
		x.holds[k] = u
		if u.together {
			x.again = append(x.again, k)
			x.w.count("the mode of a hold changes that several use")
		}
	case e.Kind == engine.EventLockLost:
		x.w.probes.meetIf(usedAndLost, u.users() > 1)
		x.gone[k] = true
		if u.lost = errors.Is(e.Err, engine.ErrRevoked) && x.byHand[useKey{c.id, c.life, e.Session, 0}]; !u.lost {
			delete(x.holds, k)
		}
		x.w.probes.meetIf(usedAndConfirmed, u.lost && u.users() > 1)
	}
}

// sent takes a request that leaves.
func (x *userChecker) sent(c *client, r *dlmv1.Request) {
	op := r.GetRelease()
	if op == nil {
		return
	}
	if u := x.holds[useKey{c.id, c.life, r.GetSession(), op.GetToken()}]; u != nil && u.together && u.users() > 0 {
		x.w.fail("G2", "client %d gives token %d of %q back, and %d of session %d still use it", c.id, op.GetToken(), op.GetLock(), u.users(), r.GetSession())
	}
}

// check is called after each event: what nobody uses any more must not be held.
func (x *userChecker) check() {
	rest := x.again[:0]
	for _, k := range x.again {
		c, u := x.w.clients[k.client], x.holds[k]
		if u == nil || !c.up || c.life != k.life {
			delete(x.holds, k)
			continue
		}
		if u.users() > 0 || c.frozen != nil {
			rest = append(rest, k)
			continue
		}
		if c.engine.Users(k.session, k.token) > 0 {
			x.w.fail("G8", "client %d still has token %d of %q, which all of session %d have let go of", k.client, k.token, u.lock, k.session)
		}
		delete(x.holds, k)
	}
	x.again = rest
}

func (x *userChecker) forget(k useKey) {
	delete(x.holds, k)
	for i, o := range x.again {
		if o == k {
			x.again = append(x.again[:i], x.again[i+1:]...)
			return
		}
	}
}
