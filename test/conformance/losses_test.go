package conformance

// The scenarios of this file tell a client of a loss in only one way at a time (R3, R7, R13).

import (
	"sync/atomic"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

func withoutNotices(m proxy.Message) proxy.Fate {
	if m.Kind == proxy.Notice {
		return dropped
	}
	return proxy.Fate{}
}

// manyLosses has a renewal report several losses, one of them in a group, and then cuts the holder off.
func manyLosses(r *run) {
	a, rival := r.join(r.library).actor("holder", r.lease(serviceLease)), r.rival()
	var holds []*hold
	for _, asked := range []request{theLock, {Lock: "shared", Shared: true}, group("first", "second")} {
		holds = append(holds, a.acquire(r.library.orPlain(asked)))
	}
	a.inject(withoutNotices)
	together(r, holds, func(h *hold) { r.revoke(&hold{grant: h.grants()[len(h.also)]}) })
	renewals := 0
	a.inject(func(m proxy.Message) proxy.Fate {
		if renewals == 2 { // the first may have preceded the revocations
			return dropped
		}
		if m == renewedAnswer {
			renewals++
		}
		return withoutNotices(m)
	})
	together(r, []string{"lock", "shared", "second"}, func(lock string) { rival.acquire(request{Lock: lock}).release() })
	together(r, holds, func(h *hold) { h.send("lost").ok() })
	a.heal()
	together(r, holds, func(h *hold) { h.send("release").expect(protocol.Lost) })
}

// lossInResult ends holds and sessions long before their next renewal. Only the result of an append or
// an extension tells the holder. On a stream, the proxy also puts each reason of R3 into that result.
func lossInResult(r *run) {
	type loss struct {
		name                string
		session, now, renew bool
		reason              dlmv1.Reason // REASON_OK keeps the server's
	}
	losses := []loss{
		{name: "revoked"},
		{name: "taken", now: true},
		{name: "session-revoked", session: true},
		{name: "session-ended", session: true, now: true},
	}
	if r.library.has(hasHoldLimits | hasExtend) {
		losses = append(losses, loss{name: "extended", now: true, renew: true})
	}
	if r.library.has(speaksStream) {
		for reason, session := range endsSession {
			losses = append(losses, loss{name: reason.String(), session: session, now: true, reason: reason})
		}
	}
	p := r.join(r.library)
	together(r, losses, func(l loss) {
		a, asked := p.actor(l.name, forever), request{Lock: l.name}
		if l.renew {
			asked.HoldLimit = forever.Seconds()
		}
		h, other := a.acquire(asked), a.acquire(request{Lock: l.name + "/other"})
		session := r.sessionOf(h)
		losesOther := l.session && r.sessionOf(other) == session
		a.reportLossesAs(l.reason)
		var options []client.RevokeOption
		if l.now {
			options = append(options, client.RevokeNow())
		}
		if l.session {
			r.must(harness, r.cluster.admin.RevokeSession(r.ctx, session, options...))
		} else {
			r.revoke(h, options...)
		}
		if l.renew {
			h.extend(forever).expect(protocol.Lost, protocol.Other)
		} else {
			h.append(protocol.Lost, protocol.Other)
		}
		r.require(!h.held(), safeLeases, "%s holds its lock after a result has reported the loss", a.name)
		if losesOther {
			r.until(safeLeases, func() string { return unless(!other.held(), "%s keeps a hold of a lost session", a.name) })
		}
		a.proxy.SetRule(nil)
		together(r, []*hold{h, other}, func(h *hold) { h.send("release").expect("", protocol.Lost) })
	})
}

// endsSession has the reasons that R3 lists. The others of them end only a hold.
var endsSession = map[dlmv1.Reason]bool{
	dlmv1.Reason_REASON_LOCK_REVOKED:    false,
	dlmv1.Reason_REASON_HOLD_LIMIT:      false,
	dlmv1.Reason_REASON_STALE_TOKEN:     false,
	dlmv1.Reason_REASON_NO_SESSION:      true,
	dlmv1.Reason_REASON_SESSION_ENDED:   true,
	dlmv1.Reason_REASON_SESSION_EXPIRED: true,
	dlmv1.Reason_REASON_SESSION_CLOSED:  true,
	dlmv1.Reason_REASON_SESSION_REVOKED: true,
	dlmv1.Reason_REASON_INSTANCE_FENCED: true,
}

// reportLossesAs drops notices, and replaces the reason of each loss unless the new one is REASON_OK.
func (a *actor) reportLossesAs(reason dlmv1.Reason) {
	if reason == dlmv1.Reason_REASON_OK {
		a.inject(withoutNotices)
		return
	}
	a.tap(func(m proxy.Message, c proxy.Content) proxy.Fate {
		if _, isLoss := endsSession[c.Answer.GetReason()]; isLoss && m.Kind == proxy.Append {
			c.Answer.Reason, c.Answer.Instance = reason, 2 // only a later instance fences
		}
		return withoutNotices(m)
	})
}

// unreleasedLoss never releases a revoked hold, while another keeps the session alive. The server frees
// the revoked lock by itself, but neither the rest of a group nor its record of the loss.
func unreleasedLoss(r *run) {
	a := r.join(r.library).actor("holder", r.lease(serviceLease))
	anchor, h := a.acquire(request{Lock: "anchor"}), a.acquire(r.library.orPlain(group("lock", "rest")))
	r.revoke(h)
	h.send("lost").ok()
	anchor.requireNoOrphans("lock", "rest")
	r.until(noOrphans, func() string { return unless(a.proxy.Seen(closeRequest) > 0, "%s never acknowledges its loss", a.name) })
	h.send("release").expect(protocol.Lost)
	anchor.finish()
}

// signsOfRollback shows a client each sign of R13 alone. After a real rollback, one would hide that
// another is ignored.
func signsOfRollback(r *run) {
	p := r.join(r.library)
	showing := func(forge func(proxy.Message, proxy.Content)) func(string) {
		return func(name string) {
			a := p.actor(name, forever)
			h := a.acquire(request{Lock: name})
			h.forgotten = true
			session := r.sessionOf(h)
			a.tap(func(m proxy.Message, c proxy.Content) proxy.Fate {
				forge(m, c)
				return proxy.Fate{}
			})
			a.proxy.Disconnect()
			r.until(safeLeases, func() string { return unless(!h.held(), "%s ignores the sign of a rollback", a.name) })
			r.sleep(moment)
			h.requireTaken(safeLeases)
			r.must(harness, r.cluster.admin.RevokeSession(r.ctx, session, client.RevokeNow()))
			h.send("release").expect(protocol.Lost)
		}
	}
	r.concurrently(map[string]func(string){
		"cluster-id": showing(func(_ proxy.Message, c proxy.Content) {
			if len(c.Hello.GetClusterId()) > 0 {
				c.Hello.ClusterId[0]++
			}
		}),
		"stamp": showing(func(m proxy.Message, c proxy.Content) {
			if m == renewedAnswer {
				c.Answer.SessionDeadline -= c.Answer.Stamp - 1
				c.Answer.Stamp = 1
			}
		}),
		"next-sequence": showing(func(m proxy.Message, c proxy.Content) {
			if m == keyedAnswer {
				c.Answer.NextSequence = 1
			}
		}),
		"holds": showing(func(m proxy.Message, c proxy.Content) {
			if m == keyedAnswer {
				c.Answer.Holds = nil
			}
		}),
	})
}

// keyedAnswer is the successful answer to an open or an attach.
var keyedAnswer = proxy.Message{Kind: proxy.Open, Answer: true, OK: true}

// noRollback answers an attach in the ways that only resemble a rollback.
func noRollback(r *run) {
	p := r.join(r.library)
	showing := func(forge func(attached, opened *dlmv1.Answer)) func(string) {
		return func(name string) {
			a := p.actor(name, forever)
			var opened *dlmv1.Answer
			var forged atomic.Bool
			a.tap(func(m proxy.Message, c proxy.Content) proxy.Fate {
				switch {
				case m != keyedAnswer:
				case opened == nil:
					opened = proto.CloneOf(c.Answer)
				case len(c.Answer.GetHolds()) > 0 && !forged.Swap(true):
					forge(c.Answer, opened)
				}
				return proxy.Fate{}
			})
			h := a.acquire(request{Lock: name})
			a.proxy.Disconnect()
			r.until(progress, func() string { return unless(forged.Load(), "%s does not attach", a.name) })
			r.sleep(moment)
			r.require(h.held(), result, "%s has dropped a hold that the cluster still has", a.name)
			h.finish()
		}
	}
	r.concurrently(map[string]func(string){
		"old-answer": showing(func(attached, opened *dlmv1.Answer) {
			attached.Reset()
			proto.Merge(attached, opened)
		}),
		"more-holds": showing(func(attached, _ *dlmv1.Answer) { attached.Holds, attached.MoreHolds = nil, true }),
	})
}
