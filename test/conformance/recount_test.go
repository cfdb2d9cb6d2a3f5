package conformance

// The scenarios of this file make a lease or a hold limit wrong after the client has computed it (R1, R17).

import (
	"fmt"
	"regexp"
	"strconv"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// missedPause shows a holder what it would see if its clocks missed a pause right after the grant. The
// proxy dates the grant back, and shortens its limit by as much. That passes over a lease later.
func missedPause(r *run) {
	ttl, pause, limit := r.lease(4*time.Second), r.lease(2500*time.Millisecond), r.lease(8*time.Second)
	if r.library.has(hasRawClock) {
		// Such a library's only margin is the drift bound, 1% of the limit. It must cover the transit of an answer.
		limit *= 4
	}
	a, rival := r.join(r.library).actor("holder", ttl), r.rival()
	var resumed atomic.Bool
	if r.library.has(speaksHTTP) {
		a.proxy.SetRewrite(func(body []byte) []byte {
			return addTo(addTo(body, "hold_limit", -pause.Seconds()), "limit_ms", 1000*pause.Seconds())
		})
	} else {
		r.underWay()
		r.sleep(pause) // a stamp cannot be dated before the cluster's start
		a.tap(datingBack(uint64(pause), &resumed))
	}
	h := a.acquire(request{Lock: "lock", HoldLimit: limit.Seconds()})
	resumed.Store(true)
	h.untilRenewed(1)
	h.yieldTo(rival)
}

func datingBack(pause uint64, resumed *atomic.Bool) proxy.Tap {
	return func(m proxy.Message, c proxy.Content) proxy.Fate {
		if acquire := c.Request.GetAcquire(); acquire != nil {
			acquire.HoldLimitNanos -= pause
		}
		if c.Answer.GetSessionDeadline() != 0 && !resumed.Load() {
			c.Answer.Stamp -= pause
			c.Answer.SessionDeadline -= pause
		}
		return withoutNotices(m)
	}
}

// addTo changes a numeric field in JSON text, unless it is 0.
func addTo(body []byte, field string, change float64) []byte {
	pattern := regexp.MustCompile(`"` + field + `": ?([1-9][0-9.]*)`)
	return pattern.ReplaceAllFunc(body, func(found []byte) []byte {
		number, _ := strconv.ParseFloat(string(pattern.FindSubmatch(found)[1]), 64)
		return fmt.Appendf(nil, "%q:%v", field, number+change)
	})
}

// forgottenExtend restarts a server from a copy that has a hold, but not its extension. R13 shows nothing:
// cluster time has caught up, and a renewal overtakes the attach.
func forgottenExtend(r *run) {
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	a := r.join(r.library).actor("holder", r.lease(12*time.Second))
	a.acquire(request{Lock: "first"}).release() // a slow start would lengthen the catching up
	began := time.Now()
	h := a.acquire(request{Lock: "lock", HoldLimit: r.lease(14 * time.Second).Seconds()})
	restore := r.copyServer()
	h.extend(forever).ok()
	a.inject(proxy.Partition)
	age := time.Since(began)
	restore()
	ctx, cancel := r.bounded(harness)
	defer cancel()
	_, err := r.cluster.Server(0).Ready(ctx)
	r.must(harness, err)
	r.sleep(age)
	h.requireHeld()
	renewed := false
	a.tap(func(m proxy.Message, c proxy.Content) proxy.Fate {
		renewed = renewed || m == renewedAnswer
		if isAttach(c.Request) && !renewed {
			return dropped
		}
		return withoutNotices(m)
	})
	a.proxy.Disconnect()
	h.yieldTo(r.rival())
}

// raisedDrift raises the drift bound under connected holders. It judges as driftBound does.
func raisedDrift(r *run) {
	const ppm = 500_000
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	p, granted := r.join(r.library), r.lease(6*time.Second)
	requireEnd := func(h *hold, since time.Time) {
		h.actor.inject(proxy.Partition)
		r.sleep(time.Until(since.Add(granted/(1e6+ppm)*1e6 + granted/200)))
		r.require(!h.held(), safeLeases, "%s still counts with the earlier drift bound", h.actor.name)
		h.actor.heal()
		h.send("release").expect(protocol.Lost)
	}
	renewing := p.actor("renewed", granted).acquire(request{Lock: "renewed"})
	cases := map[string]func(string){"renewed": func(string) {
		renewing.untilRenewed(2)
		requireEnd(renewing, time.Now())
	}}
	// On a stream, the hello alone must shorten what is running.
	addRunning := func(ttl time.Duration, asked request) {
		a := p.actor(asked.Lock, ttl)
		h := a.acquire(asked)
		var told atomic.Bool
		a.tap(func(_ proxy.Message, c proxy.Content) proxy.Fate {
			if c.Hello.GetDriftPpm() != ppm {
				return dropped
			}
			told.Store(true)
			return proxy.Fate{}
		})
		since := time.Now()
		cases[asked.Lock] = func(string) {
			r.until(progress, func() string { return unless(told.Load(), "%s gets no new hello", a.name) })
			r.require(time.Since(since) < granted/3, staged, "the hello came too late for %s", a.name)
			requireEnd(h, since)
		}
	}
	if r.library.has(speaksStream | hasHoldLimits) {
		addRunning(forever, request{Lock: "limit", HoldLimit: granted.Seconds()})
	}
	if r.library.has(speaksStream) {
		addRunning(granted, request{Lock: "lease"})
	}
	r.must(harness, r.cluster.admin.SetLimits(r.ctx, &dlmv1.Limits{DriftPpm: ppm}))
	r.concurrently(cases)
}

// unansweredDrift gives a hold its first limit under the highest drift bound, and drops the answer.
func unansweredDrift(r *run) {
	const ppm = 500_000
	r.ownCluster(clusterSpec{program: r.server, size: 1})
	r.must(harness, r.cluster.admin.SetLimits(r.ctx, &dlmv1.Limits{DriftPpm: ppm}))
	a, limit := r.join(r.library).actor("holder", forever), 3*time.Second
	h := a.acquire(theLock)
	a.inject(withoutAnswers)
	extending := h.extend(limit)
	r.until(progress, func() string {
		info, err := r.cluster.admin.GetLock(r.ctx, h.grant.Lock)
		r.must(harness, err)
		holders := info.GetHolders()
		return unless(len(holders) == 0 || holders[0].GetHoldDeadline() != 0, "the extension has not arrived")
	})
	r.sleep(limit/(1e6+ppm)*1e6 + limit/200)
	r.require(!h.held(), safeLeases, "%s ignores the drift bound while its extension has no answer", a.name)
	a.heal()
	extending.expect("", protocol.Lost)
	h.send("release").expect(protocol.Lost)
}
