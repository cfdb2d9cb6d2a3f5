package wholecluster

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"dlm/client"
)

// The callers take turns with one lock, and sometimes a second one. The file belongs to the first.
const (
	turnLock  = "turns"
	alsoLock  = "turns-too"
	turnFile  = "turns"
	callerTTL = 6 * sec

	acquirePath = "locks/" + turnLock + "/acquire"
)

// caller is a program that follows docs/http.md: it repeats each request until it is decided.
type caller struct {
	*worker
	w       *world
	courier *courier
	audit   *audit
	limits  *rand.Rand // draws only hold limits, so that they shift no other draw of a seed
	variant variant

	session  *sessionRecord
	sequence uint64 // unused
}

// startCallers starts HTTP callers whose requests are lost, repeated and delayed, and an observer
// that shows the audit who holds and who waits.
func (w *world) startCallers(s step) {
	w.calm()
	w.audit, w.courier = newAudit(w.ledger), w.newCourier(s.mishaps, 2*callerTTL)
	for i := range s.count {
		c := &caller{worker: w.newWorker(fmt.Sprint("caller-", i)), w: w, courier: w.courier, audit: w.audit, variant: s.variant}
		c.limits = rand.New(rand.NewPCG(w.plan.seed, uint64(i)))
		w.apps = append(w.apps, c.worker)
		w.running.Go(func() {
			for n := 0; w.ctx.Err() == nil; n++ {
				c.useSession(fmt.Sprint(c.name, ".", n))
			}
		})
	}
	w.running.Go(func() {
		for sleep(w.ctx, 300*ms) == nil {
			asked := time.Now()
			var seen lockView
			if text, ok := w.courier.get(w.ctx, "locks/"+turnLock); ok && json.Unmarshal(text, &seen) == nil {
				w.audit.observed(asked, seen)
			}
		}
	})
	w.pause(2 * callerTTL)
}

// disturbCallers changes the leader under the callers, in one way or another.
func (w *world) disturbCallers(s step) {
	w.calm()
	w.inject(s)
	if m := w.leader; s.stop != "" {
		w.disturb(s.down)
		w.after(s.down, w.takeDown(m, s.stop))
	} else {
		id, _ := strconv.ParseUint(m.dir.id.member, 16, 64)
		_ = w.ask(w.fleet, func(ctx context.Context, c *client.Client) error { return c.TransferLead(ctx, id, 0, "the operator") })
	}
	w.pause(s.down + 2*callerTTL)
}

// checkFile compares the callers' file with what they were told of their appends.
func (w *world) checkFile(step) {
	w.calm()
	w.await(func() error {
		return w.call(time.Minute, func(ctx context.Context) error {
			asked := time.Now()
			text, ok := w.courier.get(ctx, "files/"+turnFile)
			if !ok {
				_ = sleep(ctx, sec)
				return fmt.Errorf("the file %s cannot be read", turnFile)
			}
			w.audit.checkFile(asked, string(text))
			return nil
		})
	})
}

// useSession takes some turns in a new session. Then it closes the session, or dies without a word.
func (c *caller) useSession(label string) {
	var opened response
	for opened.status != http.StatusOK && c.pause(opened) {
		opened = c.courier.post("sessions", map[string]any{"ttl": callerTTL.Seconds(), "label": label}, callerTTL/3, true, func(response) {})
	}
	c.session, c.sequence = c.audit.opened(label, opened), opened.Sequence
	alive, die := context.WithCancel(c.w.ctx)
	defer die()
	c.w.running.Go(c.renewer(alive))
	for range 1 + c.rng.IntN(4) {
		if end := c.takeTurn(die); end == dies {
			return
		} else if end == givesUp {
			break
		}
		c.think(c.w.ctx, 3*sec)
	}
	die()
	c.audit.lettingGo(c.session)
	if r := c.decide("sessions/close", map[string]any{}, true, nil); r.status == http.StatusOK {
		c.audit.idle(c.session)
	}
}

// renewer renews the session on a fixed schedule, so that one lost request does not delay the next.
func (c *caller) renewer(alive context.Context) func() {
	s := c.session
	return func() {
		for sleep(alive, callerTTL/5) == nil {
			c.w.running.Go(func() {
				c.courier.post("sessions/renew", map[string]any{"session": s.handle}, callerTTL/3, true, func(r response) { c.audit.renewed(s, r) })
			})
		}
	}
}

// ending is what a caller does after a turn.
type ending int

const (
	goesOn  ending = iota
	givesUp        // it closes its session
	dies           // it neither releases nor renews, and relies on the lock for as long as it was promised
)

// takeTurn acquires the lock, appends under it, and releases it.
func (c *caller) takeTurn(stopRenewing func()) ending {
	began := time.Now()
	body, numbered := c.drawAcquire()
	turn := c.audit.asking(c.session, numbered)
	// Without a sequence, a copy that arrives after the limit would be a second turn.
	if limit := c.drawHoldLimit(); limit > 0 && numbered {
		body["hold_limit"] = limit.Seconds()
		c.audit.limited(turn, limit)
	}
	giveUpAt := began.Add(time.Hour)
	if c.misbehaves(8) {
		giveUpAt = began.Add(time.Duration(c.rng.Int64N(int64(2 * sec))))
	}
	witness := func(r response) { c.audit.acquired(turn, r) }
	r := c.decideBy(giveUpAt, acquirePath, body, numbered, witness)
	switch {
	case r.status == http.StatusLocked && numbered:
		c.audit.idle(c.session)
		return goesOn
	case r.status != http.StatusOK && r.Reason != "already_held":
		return givesUp
	case c.misbehaves(12):
		stopRenewing()
		if numbered && c.rng.IntN(2) == 0 { // no later renewal hides what this repeat promises
			c.think(c.w.ctx, callerTTL/2)
			c.courier.post(acquirePath, body, callerTTL/3, false, witness)
		}
		return dies
	}
	line := c.audit.newLine(c.session)
	appended := c.decide("files/"+turnFile+"/append", map[string]any{"lock": turnLock, "token": r.Token, "text": line}, true,
		func(r response) { c.audit.appended(line, r) })
	if appended.status == http.StatusOK {
		c.progress.Store(&began)
	}
	c.think(c.w.ctx, 500*ms)
	// Only closing defeats the late copies of a request without a sequence.
	if !numbered || !c.release(r) {
		return givesUp
	}
	c.audit.idle(c.session)
	return goesOn
}

// misbehaves decides, once in so many times, that a caller gives up or dies. That ends with the
// plan, because a run of such turns would otherwise look like starvation.
func (c *caller) misbehaves(oneIn int) bool { return c.rng.IntN(oneIn) == 0 && !c.w.planEnded.Load() }

func (c *caller) drawAcquire() (body map[string]any, numbered bool) {
	body, numbered = map[string]any{}, c.rng.IntN(4) > 0 && c.variant != noSequences
	if numbered && c.rng.IntN(2) == 0 {
		body["poll"] = "1500ms"
	}
	if numbered && c.misbehaves(6) {
		body["wait"] = "1s"
	}
	if c.rng.IntN(4) == 0 {
		body["also"] = []string{alsoLock}
	}
	return body, numbered
}

// drawHoldLimit returns 0, or a limit that may end during the work, within the lease, or after it.
// Limits end with the plan, like misbehavior.
func (c *caller) drawHoldLimit() time.Duration {
	if c.limits.IntN(3) > 0 || c.w.planEnded.Load() {
		return 0
	}
	limits := []time.Duration{200 * ms, sec, callerTTL / 2, 2 * callerTTL}
	return limits[c.limits.IntN(len(limits))]
}

func (c *caller) release(held response) bool {
	c.audit.lettingGo(c.session)
	for _, also := range held.Also {
		if c.decide("locks/"+alsoLock+"/release", map[string]any{"token": also.Token}, true, nil).status != http.StatusOK {
			return false
		}
	}
	return c.decide("locks/"+turnLock+"/release", map[string]any{"token": held.Token}, true, nil).status == http.StatusOK
}

func (c *caller) decide(path string, body map[string]any, numbered bool, witness func(response)) response {
	return c.decideBy(time.Now().Add(time.Hour), path, body, numbered, witness)
}

// decideBy repeats a request of the session until it is decided, or the deadline has passed.
// witness, if there is one, sees the response to each copy.
func (c *caller) decideBy(deadline time.Time, path string, body map[string]any, numbered bool, witness func(response)) (r response) {
	s := c.session
	body["session"] = s.handle
	patience := callerTTL / 3
	if _, polls := body["poll"]; !polls && path == acquirePath {
		patience = 20 * sec
	}
	var sequence uint64
	if numbered {
		if sequence = c.takeSequence(); sequence == 0 {
			return r
		}
		body["sequence"] = sequence
	}
	for !r.decided() && !due(deadline) && c.pause(r) {
		r = c.courier.post(path, body, min(patience, time.Until(deadline)), true, func(r response) {
			if numbered {
				c.audit.answered(s, sequence, path, r)
			}
			if witness != nil {
				witness(r)
			}
		})
		if r.Reason == "cancelled" && !numbered { // a late copy has taken this one's place
			r = response{}
		}
	}
	if r.tookEffect() {
		c.sequence = r.Sequence
	} else {
		c.w.trace.printf(s.label, "%s, sequence %d: %d %s", path, sequence, r.status, r.Message)
	}
	return r
}

// takeSequence returns an unused sequence, or 0 if the session has ended.
func (c *caller) takeSequence() uint64 {
	if c.sequence == 0 {
		s := c.session
		c.decide("sessions/renew", map[string]any{}, false, func(r response) { c.audit.renewed(s, r) })
	}
	sequence := c.sequence
	c.sequence = 0
	return sequence
}

// pause waits before the next attempt, and reports whether the run goes on.
func (c *caller) pause(last response) bool {
	if last.status != http.StatusAccepted {
		c.think(c.w.ctx, 200*ms)
	}
	return c.w.ctx.Err() == nil
}
