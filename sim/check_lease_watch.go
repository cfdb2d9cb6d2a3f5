package sim

import (
	"time"

	"dlm/sim/internal/check"
)

// leaseWatch is a LeaseChecker that asks the world's engines.
type leaseWatch struct {
	check.LeaseChecker
	world *World
	told  []*check.Claim // all that there ever were
}

func newLeaseWatch(w *World) *leaseWatch {
	l := &leaseWatch{world: w}
	l.LeaseChecker = check.LeaseChecker{Report: reporter{w}, Held: l.says, Excused: l.excuse, Late: l.outlived}
	return l
}

func (l *leaseWatch) claim(c *client, session uint64, lock string, token uint64, shared bool) {
	l.world.tokens, l.world.holders = append(l.world.tokens, token), append(l.world.holders, session)
	l.world.scribe.claims(c, session, lock, token, shared)
	l.world.probes.claimed[token] = true
	k := &check.Claim{
		Client: c.id, Life: c.life, Session: session, Instance: c.instances[session], Lock: lock, Token: token, Shared: shared,
	}
	if h := l.world.logCheck.Lock(lock).Hold(token); h != nil {
		k.Permits, k.Weight = h.Permits, h.Weight
	}
	l.told = append(l.told, k)
	l.Add(k)
}

// granted takes until when a grant said that it lasts, which the library believes without asking the engine again.
func (l *leaseWatch) granted(c *client, session uint64, lock string, token uint64, until time.Duration) {
	if end, ok := c.engine.LeaseEnd(session, lock, token); ok && until > end {
		l.world.fail("G2", "client %d was told that token %d of %q lasts until %v, its engine counts on %v", c.id, token, lock, until, end)
	}
}

func (l *leaseWatch) says(k *check.Claim) bool {
	if k.Naive != nil {
		return k.Naive(k)
	}
	c := l.world.clients[k.Client]
	if c.frozen != nil && k.Lapsed {
		return false // what it has back by now it has not been told of yet
	}
	// If the process has taken the session over from itself, what its former instance held is not what it holds now.
	return c.up && c.life == k.Life && c.instances[k.Session] == k.Instance && c.engine.Held(c.read(), k.Session, k.Lock, k.Token)
}

// excuse says whether a risk that somebody took lasts: an operator's, or that of clocks which go at rates that the cluster
// was not told of, or stand still. Then G2 is not promised. What fencing is for is promised all the same: the files are checked for it
// (check.AckedAppends).
func (l *leaseWatch) excuse(k *check.Claim) bool {
	log := l.world.logCheck
	switch {
	case l.world.plan.Config.ClocksBeyondRho:
		l.world.probes.overlap(beyondRho, k.Token)
	case log.RevokedNow[k.Token].Until > log.Now:
		l.world.probes.overlap(revokeNowOverlap, k.Token)
	case log.TakenUntil(k) > log.Now:
		l.world.probes.overlap(takeOverOverlap, k.Token)
	case l.misled(k):
		l.world.probes.overlap(stoppedOverlap, k.Token)
	default:
		return false
	}
	return true
}

// outlived says whether the log has let time end the hold: its session's lease, its hold limit, or, after a revoke, the
// lease as of then, which nothing prolongs without telling the holder. The library has to stop before, whether there is a
// next holder or not. Where somebody took a risk, it has until the risk is over.
func (l *leaseWatch) outlived(k *check.Claim) bool {
	log := l.world.logCheck
	if l.world.plan.Config.ClocksBeyondRho || log.TakenUntil(k) > log.Now || l.misled(k) {
		return false
	}
	u, now := log.RevokedNow[k.Token]
	_, over := log.ExpiredAt[k.Token]
	return over || now && log.Now >= u.Until
}
