package check

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
)

const (
	// reconnectWithin is how long after a disturbance a client may still give up an older connection.
	reconnectWithin = 3 * time.Second
	// failoverTTL is the shortest TTL that must survive a failover. The rest of such a lease covers an
	// election with split votes, and the client's search for the new leader.
	failoverTTL = 3 * time.Second
)

var keepAliveDigest = digest.Op(&dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})

// renewalChecker checks L4. A session is protected once it has been opened or renewed during the calm.
// While its process lives, a protected session expires neither in the client nor in the log.
type renewalChecker struct {
	*Suite
	calmIndex     uint64             // the first log index of the calm, or 0 before it
	protected     map[uint64]renewer // by session
	justProtected []uint64           // in this step, which may also reveal that they had expired
	expiredSeen   int                // how much of Log.Expired was checked
	heardAt       []time.Duration    // by client: its first link or answer since the last disturbance
	refusedAt     []time.Duration    // by client: when a late copy last said that a server cannot serve
}

// renewer is the process that has last renewed a session.
type renewer struct {
	client   int
	instance uint64
}

func watchRenewals(s *Suite) {
	c := &renewalChecker{Suite: s, protected: map[uint64]renewer{}, heardAt: make([]time.Duration, len(s.Clients))}
	c.refusedAt = make([]time.Duration, len(s.Clients))
	s.On.FrameReceived.Subscribe(c.frameReceived)
	s.On.CalmBegan.Subscribe(func(time.Duration) { c.calmIndex = s.Log.Index + 1 })
	s.On.StepEnded.Subscribe(func(time.Duration) { c.justProtected = c.justProtected[:0] })
	s.On.AnswerReceived.Subscribe(c.answerReceived)
	s.On.CallMade.Subscribe(c.callMade)
	s.On.CallEnded.Subscribe(c.callEnded)
	s.On.Notified.Subscribe(c.notified)
	s.On.EntryApplied.Subscribe(c.entryApplied)
	s.On.ClientCutOff.Subscribe(c.excuseClient)
	s.On.LeaderHung.Subscribe(func(observe.Server) { c.excuseShortTTLs() })
	s.On.ServerExiting.Subscribe(func(e observe.Exit) {
		if e.Failover {
			c.excuseShortTTLs()
		} else {
			clear(c.protected) // an outage, in which nothing is renewed
		}
	})
}

// applies is false with clocks beyond rho: the server may count a TTL in half of the client's time.
func (c *renewalChecker) applies() bool { return c.calmIndex != 0 && !c.Config.ClocksBeyondRho }

func (c *renewalChecker) isLive(session, instance uint64) bool {
	s := c.Log.Session(session)
	return s != nil && !s.Ended && !s.Revoked && s.Instance == instance
}

// answerReceived protects a session whose keep-alive was sent after the last disturbance.
func (c *renewalChecker) answerReceived(a observe.Answer) {
	c.heard(a.Client)
	succeeded := a.GetReason() == dlmv1.Reason_REASON_OK && a.GetIndex() >= c.calmIndex
	if !c.applies() || !succeeded || !c.AllUp() { // a server may have stopped since the answer left
		return
	}
	session := a.GetSession()
	instance := a.Client.Instance(session)
	if !c.isLive(session, instance) || !sessionIsLive(a.Client, session) {
		return
	}
	sent := c.replies.Out[model.RequestID{Session: session, Instance: instance, Sequence: a.GetSequence()}]
	if sent != nil && sent.At > c.DisturbedUntil() && sent.Op == keepAliveDigest {
		c.protected[session] = renewer{a.Client.ID(), instance}
		c.justProtected = append(c.justProtected, session)
	}
}

// callEnded protects a session that was opened after the last disturbance.
func (c *renewalChecker) callEnded(r observe.Result) {
	opened := r.Err == nil && r.Call.Request.GetOpen() != nil
	if !opened || !c.applies() || r.Call.Began <= c.DisturbedUntil() {
		return
	}
	if instance := r.Answer.GetInstance(); c.isLive(r.Session, instance) {
		c.protected[r.Session] = renewer{r.Call.Client.ID(), instance}
	}
}

// callMade excuses a session whose close has to wait for guarded work, and which may expire meanwhile.
func (c *renewalChecker) callMade(call *observe.Call) {
	if call.Request.GetClose() != nil && c.losses.hasGuard(call.Session) {
		delete(c.protected, call.Session)
	}
}

func (c *renewalChecker) excuseClient(client observe.Client) {
	for _, s := range c.Log.Sessions {
		if by, ok := c.protected[s.ID]; ok && by.client == client.ID() {
			delete(c.protected, s.ID)
		}
	}
}

func (c *renewalChecker) excuseShortTTLs() {
	for _, s := range c.Log.Sessions {
		if s.TTL < uint64(failoverTTL) {
			delete(c.protected, s.ID)
		}
	}
	c.Checks["L4 failover"] += len(c.protected)
}

// protector returns who must keep a session alive. A client with a withdrawn access token cannot.
func (c *renewalChecker) protector(session uint64) (renewer, bool) {
	by, ok := c.protected[session]
	return by, ok && !slices.Contains(c.replies.Withdrawn, session)
}

func (c *renewalChecker) heard(client observe.Client) {
	if at := &c.heardAt[client.ID()]; c.calmIndex != 0 && *at <= c.DisturbedUntil() {
		*at = c.Now()
	}
}

// mustKeepLink reports whether a client has no reason to give up its connection. One that has been
// silent since the faults is a reason at any time: an idle client takes that for a slow leader, and
// acts only when a call or its lease requires it.
func (c *renewalChecker) mustKeepLink(client observe.Client) bool {
	if c.calmIndex == 0 || !c.AllUp() {
		return false
	}
	// The client may have decided earlier in the step in which the first response arrives.
	at := c.heardAt[client.ID()]
	wasHeard := at > c.DisturbedUntil() && at < c.Now()
	return wasHeard && c.Now() > c.DisturbedUntil()+reconnectWithin
}

func (c *renewalChecker) frameReceived(f observe.ServerFrame) {
	if !f.Late {
		return
	}
	if slices.ContainsFunc(f.Frame.GetAnswers(), cannotServe) || slices.ContainsFunc(f.Frame.GetReads(), cannotServe) {
		c.refusedAt[f.Client.ID()] = c.Now()
	}
}

func cannotServe[A interface{ GetReason() dlmv1.Reason }](a A) bool {
	return a.GetReason() == dlmv1.Reason_REASON_NOT_LEADER || a.GetReason() == dlmv1.Reason_REASON_UNAVAILABLE
}

// hasLateRefusal reports whether a client has just received a refusal from the time of the faults. The
// network delivers a late copy on the current connection, where it looks like a new one.
func (c *renewalChecker) hasLateRefusal(client observe.Client) bool {
	return c.refusedAt[client.ID()] == c.Now() && c.mustKeepLink(client)
}

func (c *renewalChecker) notified(n observe.Notification) {
	switch {
	case n.CausedBy(observe.Detour):
		c.Count("a client ends a detour")
	case n.CausedBy(observe.Credentials):
		c.Count("a client replaces its token")
	case n.Kind == observe.Disconnected && c.hasLateRefusal(n.Client):
		c.Count("a client leaves a server for a late copy of a refusal")
	case n.Kind == observe.Disconnected && n.Err != nil && c.mustKeepLink(n.Client):
		c.Fail("L4", "client %d gives up its connection, though all is well: %v", n.Client.ID(), n.Err)
	}
	switch {
	case n.Kind == observe.Connected:
		c.heard(n.Client)
	case n.Kind == observe.LockLost && n.CausedBy(observe.StaleToken):
		c.checkStaleToken(n)
	case n.Kind == observe.SessionLost:
		c.checkSessionLost(n)
	}
}

func (c *renewalChecker) checkSessionLost(n observe.Notification) {
	client := n.Client.ID()
	if sessionIsLive(n.Client, n.Session) {
		c.Fail("G2", "client %d hears of the end of session %d when its next instance has begun: "+
			"it cannot tell whose locks are lost", client, n.Session)
	}
	if n.CausedBy(observe.Renamed) { // it has no work, and its client has adopted another name
		c.Count("a client adopts a new name")
		delete(c.protected, n.Session)
		c.losses.mayBeLeftToExpire[n.Session] = true
	}
	if slices.Contains(c.justProtected, n.Session) {
		delete(c.protected, n.Session) // its lease had ended before the answer arrived
		return
	}
	if by, ok := c.protector(n.Session); ok && by.client == client && n.CausedBy(observe.Expired) {
		c.Fail("L4", "client %d lost session %d, though all is well and it renews: %v", client, n.Session, n.Err)
	}
}

// checkStaleToken requires that a hold is not given up merely because an upgrade or a downgrade has
// replaced its token.
func (c *renewalChecker) checkStaleToken(n observe.Notification) {
	s := c.Log.Session(n.Session)
	if s == nil || s.Ended || n.Client.Instance(s.ID) != s.Instance {
		return
	}
	c.Checked("L4 changed holds")
	for _, h := range c.Log.Lock(n.Lock).Holds {
		if h.Session == s.ID && !h.Revoked && slices.Contains(h.Former, n.Token) {
			c.Fail("L4", "client %d takes token %d of %q for lost, and session %d goes on to hold it as token %d: %v",
				n.Client.ID(), n.Token, n.Lock, s.ID, h.Token, n.Err)
		}
	}
}

func (c *renewalChecker) entryApplied(observe.Entry) {
	for _, id := range c.Log.Expired[c.expiredSeen:] {
		if by, ok := c.protector(id); ok && by.instance == c.Log.Session(id).Instance {
			c.Fail("L4", "session %d of client %d expires, though all is well and it renews", id, by.client)
		}
	}
	c.expiredSeen = len(c.Log.Expired)
	if c.Healed() {
		c.Checks["L4"] += len(c.protected)
	}
}
