package check

import (
	"slices"
	"time"

	"dlm/sim/internal/observe"
)

// workChecker checks G2 for the callers' work, where leaseChecker asks what the libraries believe. A
// caller that is told of a revocation needs time to stop. Its work goes on until it unlocks the hold or
// closes the session, or until its lease as of the revocation ends.
type workChecker struct {
	*Suite
	works []*work
}

// work is what the callers of one hold do under it.
type work struct {
	observe.Hold
	callers  int           // those that have yet to unlock it
	leaseEnd time.Duration // on the client's clock, as the callers were last told
	revoked  bool
}

func watchWork(s *Suite) {
	c := &workChecker{Suite: s}
	s.On.Granted.Subscribe(func(g observe.Grant) { c.begin(g.Hold, g.LeaseEnd) })
	s.On.HoldJoined.Subscribe(func(j observe.Join) { c.begin(j.Hold, 0) })
	s.On.Downgrading.Subscribe(func(d observe.Downgrade) {
		if w := c.find(d.Client, d.Session, d.Token); w != nil {
			w.Shared = true
		}
	})
	s.On.ClientFlushed.Subscribe(c.readLeases)
	s.On.CallMade.Subscribe(c.callMade)
	s.On.Notified.Subscribe(c.notified)
	s.On.RequestSent.Subscribe(c.requestSent)
	s.On.Claimed.Subscribe(c.claimed)
	s.On.ClientExited.Subscribe(func(client int) { c.end(func(w *work) bool { return w.Client.ID() == client }) })
}

func (w *work) isIn(client observe.Client, session uint64) bool {
	return w.Client == client && w.Session == session
}

// outlastsRevocation reports whether the work goes on although its hold is revoked.
func (w *work) outlastsRevocation() bool { return w.revoked && w.Client.LocalTime() < w.leaseEnd }

func (c *workChecker) find(client observe.Client, session, token uint64) *work {
	for _, w := range c.works {
		if w.isIn(client, session) && w.Token == token {
			return w
		}
	}
	return nil
}

func (c *workChecker) end(ends func(*work) bool) { c.works = slices.DeleteFunc(c.works, ends) }

func (c *workChecker) begin(h observe.Hold, leaseEnd time.Duration) {
	w := c.find(h.Client, h.Session, h.Token)
	if w == nil {
		w = &work{Hold: h, leaseEnd: leaseEnd}
		c.works = append(c.works, w)
	}
	w.callers++
}

func (c *workChecker) readLeases(client observe.Client) {
	for _, w := range c.works {
		if w.Client != client || w.revoked {
			continue
		}
		if end, held := client.Library().LeaseEnd(w.Session, w.Lock, w.Token); held {
			w.leaseEnd = end
		}
	}
}

func (c *workChecker) callMade(call *observe.Call) {
	if call.Request.GetClose() != nil {
		c.end(func(w *work) bool { return w.isIn(call.Client, call.Session) })
		return
	}
	release := call.Request.GetRelease()
	if w := c.find(call.Client, call.Session, release.GetToken()); w != nil && w.Lock == release.GetLock() {
		w.callers--
		c.end(func(w *work) bool { return w.callers == 0 })
	}
}

// notified ends the work at once after any loss but a revocation, for which the cluster does not wait.
func (c *workChecker) notified(n observe.Notification) {
	switch w := c.find(n.Client, n.Session, n.Token); {
	case n.Kind == observe.SessionLost && !n.CausedBy(observe.Revoked):
		c.end(func(w *work) bool { return w.isIn(n.Client, n.Session) })
	case w == nil:
	case n.Kind == observe.ModeChanged:
		w.Token, w.Shared = n.NewToken, n.Shared
	case n.Kind == observe.LockLost && n.CausedBy(observe.Revoked):
		w.revoked = true
	case n.Kind == observe.LockLost:
		c.end(func(other *work) bool { return other == w })
	}
}

func (c *workChecker) requestSent(r observe.Request) {
	for _, w := range c.works {
		if w.Client != r.Client || !w.outlastsRevocation() {
			continue
		}
		c.Checked("G2 work after a revocation")
		if endsHold(r.Request, &w.Hold) {
			c.Fail("G2", "client %d acknowledges the revocation of token %d of %q, which a caller has not unlocked",
				r.Client.ID(), w.Token, w.Lock)
		}
	}
}

func (c *workChecker) claimed(next observe.Hold) {
	for _, w := range c.works {
		conflicts := w.Lock == next.Lock && w.Token < next.Token && !(w.Shared && next.Shared)
		if conflicts && w.outlastsRevocation() && !c.needNotWaitFor(w) {
			c.Fail("G2", "client %d starts under token %d of %q, while client %d still works under the revoked token %d",
				next.Client.ID(), next.Token, w.Lock, w.Client.ID(), w.Token)
		}
	}
}

// needNotWaitFor reports whether the cluster may pass a lock on without its holder: after Revoke.now, the
// end of the lease in the log, or a takeover of the session.
func (c *workChecker) needNotWaitFor(w *work) bool {
	_, unblocked := c.Log.RevokedNow[w.Token]
	_, expired := c.Log.ExpiredAt[w.Token]
	return unblocked || expired || c.Log.TakenUntil(w.Session, w.Instance) != 0
}
