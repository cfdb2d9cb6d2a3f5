package check

import (
	"time"

	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
)

// leaseObserver connects a leaseChecker to the clients, and knows the documented exceptions to G2.
type leaseObserver struct {
	*Suite
	checker     leaseChecker
	claims      []*claim     // all that clients with an engine have ever made
	suspensions []suspension // by client
}

// suspension is the last time that a machine's clocks stood still. Its library cannot know, so it may
// report a hold for too long. The first answer that was created afterwards corrects the lease, except
// for the time that this answer spent in transit.
type suspension struct {
	happened  bool
	corrected bool
	transit   time.Duration // of the fastest such answer
}

func watchLeases(s *Suite) {
	l := &leaseObserver{Suite: s, suspensions: make([]suspension, len(s.Clients))}
	l.checker = leaseChecker{Report: s.Report, Held: l.held, Excused: l.excused, Expired: l.expiredInLog}
	l.checker.Pooled = func(lock string) bool { return s.Log.Lock(lock).Pooled }
	s.leases = l
	s.On.StepEnded.Subscribe(func(time.Duration) { l.checker.Check() })
	s.On.ClientRan.Subscribe(func(int) { l.checker.Invalidate() })
	s.On.ClientExited.Subscribe(l.checker.ClientDied)
	s.On.Granted.Subscribe(l.granted)
	s.On.Claimed.Subscribe(l.claimed)
	s.On.NaiveClaimed.Subscribe(func(n observe.NaiveClaim) {
		l.checker.Add(&claim{
			Client: n.Client, Naive: n.Held, Session: n.Session, Instance: n.Instance, Lock: n.Lock, Token: n.Token,
		})
	})
	s.On.Downgrading.Subscribe(func(d observe.Downgrade) {
		l.checker.Downgrade(d.Client.ID(), d.Token, d.Permits, d.Weight)
	})
	s.On.ClientSuspended.Subscribe(func(c observe.Client) { l.suspensions[c.ID()] = suspension{happened: true} })
	s.On.FrameReceived.Subscribe(l.frameReceived)
}

// EachClaim visits every hold that a running process has claimed, and says whether it is still held.
func (s *Suite) EachClaim(visit func(h observe.Hold, held bool)) {
	for _, k := range s.leases.claims {
		if c := s.Clients[k.Client]; c.Incarnation() == k.Incarnation {
			visit(observe.Hold{Client: c, Session: k.Session, Lock: k.Lock, Token: k.Token}, k.Held)
		}
	}
}

func (l *leaseObserver) claimed(h observe.Hold) {
	k := &claim{
		Client: h.Client.ID(), Incarnation: h.Client.Incarnation(),
		Session: h.Session, Instance: h.Instance, Lock: h.Lock, Token: h.Token, Shared: h.Shared,
	}
	if logged := l.Log.Lock(h.Lock).Hold(h.Token); logged != nil {
		k.Permits, k.Weight = logged.Permits, logged.Weight
	}
	l.claims = append(l.claims, k)
	l.checker.Add(k)
}

// granted checks the lease in a call's result, on which package client relies without asking again.
func (l *leaseObserver) granted(g observe.Grant) {
	if g.Acquire == nil {
		return
	}
	if end, ok := g.Client.Library().LeaseEnd(g.Session, g.Lock, g.Token); ok && g.LeaseEnd > end {
		l.Fail("G2", "client %d was told that token %d of %q lasts until %v, its engine counts on %v",
			g.Client.ID(), g.Token, g.Lock, g.LeaseEnd, end)
	}
}

// held asks a claim's client.
func (l *leaseObserver) held(k *claim) bool {
	if k.Naive != nil {
		return k.Naive()
	}
	c := l.Clients[k.Client]
	switch {
	case !inIncarnation(c, k.Incarnation):
		return false
	case k.Lapsed && c.Frozen(): // an attach may have recovered it, but the application does not know yet
		return false
	case c.Instance(k.Session) != k.Instance: // the process has taken over its own session
		return false
	}
	return c.Library().Held(c.LocalTime(), k.Session, k.Lock, k.Token)
}

// excused reports whether an exception to G2 applies to a claim. Fencing must hold even then, which
// ackedAppends checks.
func (l *leaseObserver) excused(k *claim) bool {
	switch {
	case l.Config.ClocksBeyondRho:
		l.probes.HitOnce(probe.BeyondRho, k.Token)
	case l.Log.RevokedNow[k.Token].Until > l.Log.Now:
		l.probes.HitOnce(probe.RevokeNowOverlap, k.Token)
	case l.justTakenOver(k):
		l.probes.HitOnce(probe.TakeOverOverlap, k.Token)
	case l.misledBySuspension(k):
		l.probes.HitOnce(probe.StoppedOverlap, k.Token)
	default:
		return false
	}
	return true
}

func (l *leaseObserver) justTakenOver(k *claim) bool {
	return l.Log.TakenUntil(k.Session, k.Instance) > l.Log.Now
}

// expiredInLog reports whether the session's lease, the hold limit, or the lease as of a revocation has
// ended. The library must stop before that, whether or not there is a next holder.
func (l *leaseObserver) expiredInLog(k *claim) bool {
	if l.Config.ClocksBeyondRho || l.justTakenOver(k) || l.misledBySuspension(k) {
		return false
	}
	revocation, revoked := l.Log.RevokedNow[k.Token]
	_, expired := l.Log.ExpiredAt[k.Token]
	return expired || revoked && l.Log.Now >= revocation.Until
}

func (l *leaseObserver) frameReceived(f observe.ServerFrame) {
	s := &l.suspensions[f.Client.ID()]
	if !s.happened {
		return
	}
	for _, a := range f.Frame.GetAnswers() {
		proposal, known := l.Proposal(a.GetIndex())
		createdAfterwards := known && proposal.At >= f.Client.SuspendedUntil()
		ignored := a.GetStamp() > f.Client.Library().Seen()
		if !createdAfterwards || ignored {
			continue
		}
		if transit := l.Now() - proposal.At; !s.corrected || transit < s.transit {
			s.corrected, s.transit = true, transit
		}
	}
}

func (l *leaseObserver) misledBySuspension(k *claim) bool {
	if k.Naive != nil || !l.suspensions[k.Client].happened {
		return false
	}
	s := l.suspensions[k.Client]
	if !s.corrected {
		return true
	}
	slack := s.transit + s.transit/4 + time.Millisecond // the server's clock may be faster, by rho
	if revocation, revoked := l.Log.RevokedNow[k.Token]; revoked && l.Log.Now >= revocation.Until {
		return l.Log.Now < revocation.Until+uint64(slack)
	}
	expiredAt, expired := l.Log.ExpiredAt[k.Token]
	return expired && l.Now() < expiredAt+slack
}
