package conformance

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// actor is one client object in a driver, with a proxy of its own.
type actor struct {
	run     *run
	process *process
	name    string
	id      int
	ttl     time.Duration
	proxy   *proxy.Proxy // nil if the client takes its servers from the environment
	closed  atomic.Bool
}

// actor creates a client that lists the cluster's members in their usual order.
func (p *process) actor(name string, ttl time.Duration) *actor {
	return p.actorFor(p.run.cluster.Addresses, name, ttl)
}

func (p *process) actorFor(members []string, name string, ttl time.Duration) *actor {
	through, err := proxy.New(p.library.protocol(), members)
	p.run.must(harness, err)
	p.run.onExit(through.Close)
	return p.connect(through, name, ttl, nil)
}

// actorBehind creates a client whose only address is a load balancer.
func (p *process) actorBehind(balance proxy.Balance, name string, ttl time.Duration) *actor {
	through, err := proxy.NewBalancer(p.library.protocol(), p.run.cluster.Addresses, balance)
	p.run.must(harness, err)
	p.run.onExit(through.Close)
	return p.connect(through, name, ttl, nil)
}

func (p *process) connect(through *proxy.Proxy, name string, ttl time.Duration, env map[string]string) *actor {
	r := p.run
	a := &actor{run: r, process: p, name: r.prefix + p.library.name + "/" + name, ttl: ttl, proxy: through}
	command := protocol.Command{Op: "connect", Label: a.name, Env: env, RetryFor: p.retryFor.Seconds()}
	if through != nil {
		command.Servers = strings.Join(through.Addresses, ",")
	}
	a.id = p.send(command).ok().ID
	r.mu.Lock()
	defer r.mu.Unlock()
	r.actors = append(r.actors, a)
	return a
}

// rival returns a Go client that no fault touches, or another client of the fake.
func (r *run) rival() *actor {
	if r.inFake() {
		return r.join(r.library).actor("rival", forever)
	}
	return r.join(r.reference).actor("rival", forever)
}

func (a *actor) close() { a.beginClose().ok() }

func (a *actor) beginClose() *call {
	a.closed.Store(true)
	return a.process.send(protocol.Command{Op: "close", Client: a.id})
}

// inject replaces the proxy's rule, and traces the faults.
func (a *actor) inject(rule proxy.Rule) {
	a.proxy.SetRule(func(m proxy.Message) proxy.Fate {
		fate := rule(m)
		if fate.Fault == proxy.Substitute {
			a.run.logf("%s: %s %+v %v", a.name, fate.Fault, m, fate.Response)
		} else if fate.Fault != proxy.Pass {
			a.run.logf("%s: %s %+v %v", a.name, fate.Fault, m, fate.After)
		}
		return fate
	})
}

// tap is like inject, for a rule that needs the content of a stream's messages.
func (a *actor) tap(tap proxy.Tap) {
	a.proxy.SetTap(func(m proxy.Message, c proxy.Content) proxy.Fate {
		fate := tap(m, c)
		a.run.logf("%s: %s %.300v", a.name, cmp.Or(fate.Fault, "pass"), fmt.Sprintf("%+v", c))
		return fate
	})
}

// heal ends all faults, and the connections on which a dropped message is still awaited.
func (a *actor) heal() {
	a.proxy.SetRule(nil)
	a.proxy.Disconnect()
}

// untilInjected waits for the proxy's nth fault.
func (a *actor) untilInjected(n int) {
	a.run.until(staged, func() string { return unless(a.proxy.Injected() >= n, "%s sent nothing to hit", a.name) })
}

// The messages that scenarios wait for.
var (
	acquireRequest = proxy.Message{Kind: proxy.Acquire}
	grantAnswer    = proxy.Message{Kind: proxy.Acquire, Answer: true, OK: true}
	renewedAnswer  = proxy.Message{Kind: proxy.Renew, Answer: true, OK: true}
	closeRequest   = proxy.Message{Kind: proxy.Close}
)

// attempt is an acquire in flight.
type attempt struct {
	*call
	actor *actor
	lock  string
	floor uint64 // the highest token that had been reported before
}

func (a *actor) ask(request protocol.Request) *attempt { return a.askBy(a.process.send, request) }

func (a *actor) askBy(send func(protocol.Command) *call, request protocol.Request) *attempt {
	at := &attempt{actor: a, lock: request.Lock, floor: a.run.ledger.Floor()}
	request.Lock, request.TTL = a.run.prefix+request.Lock, a.ttl.Seconds()
	request.Also = a.run.prefixed(request.Also)
	at.call = send(protocol.Command{Op: "acquire", Client: a.id, Request: request})
	return at
}

func (a *actor) acquire(request protocol.Request) *hold { return a.ask(request).granted() }

// requireBusy makes a request with a limited wait, which must end without the lock. It returns how
// long that took. A starved server may miss the limit, and then it asks again.
func (a *actor) requireBusy(request protocol.Request) (took time.Duration) {
	a.run.until(progress, func() string {
		at := a.ask(request)
		got := at.expect(protocol.Busy, protocol.Unavailable)
		took = got.arrived.Sub(at.sent)
		return unless(got.Error == protocol.Busy, "%s", got.Message)
	})
	return took
}

// enqueue returns when the server lists the actor as a waiter.
func (a *actor) enqueue(request protocol.Request) *attempt {
	at := a.ask(request)
	a.run.until(progress, func() string {
		if len(at.replies) > 0 {
			at.ok()
			panic(failed(leaseKept, "%s did not have to wait", a.name))
		}
		_, waiters := a.run.labels(request.Lock)
		return unless(slices.Contains(waiters, a.name), "%s is not in the queue", a.name)
	})
	return at
}

func (at *attempt) cancel() {
	at.actor.process.send(protocol.Command{Op: "cancel", Hold: at.command.ID}).ok()
}

func (at *attempt) granted() *hold { return at.outcome("") }

// outcome waits for one of the errors, and returns the hold if the acquire succeeded. A grant is the
// instant at which no rival may say "held" any more, so every holder of the lock is asked then.
func (at *attempt) outcome(errors ...protocol.Error) *hold {
	a, r, got := at.actor, at.actor.run, at.expect(errors...)
	if got.Error != "" {
		return nil
	}
	if !r.startsSlowly {
		r.underWay()
	}
	r.must(fencing, r.ledger.Granted(at.lock, got.Token, at.floor))
	r.require(a.proxy == nil || r.inFake() || a.proxy.Granted(got.Token), harness, "%s got token %d past the proxy", a.name, got.Token)
	h := &hold{actor: a, id: got.ID, lock: at.lock}
	h.grant = grant{Request: at.command.Request, who: a.name, token: got.Token, reported: got.arrived}
	h.also = at.otherGrants(h.grant, got.Tokens)
	r.mu.Lock()
	r.holds = append(r.holds, h)
	others := slices.DeleteFunc(slices.Clone(r.holds), func(o *hold) bool {
		return o == h || !o.overlaps(h) || o.over || o.actor.process.stalled.Load()
	})
	r.mu.Unlock()
	together(r, others, func(o *hold) { o.held() })
	return h
}

// otherGrants returns the grants of the locks in Also.
func (at *attempt) otherGrants(first grant, tokens []string) (others []grant) {
	r := at.actor.run
	if len(first.Also) == 0 {
		return nil
	}
	complete := len(tokens) == 1+len(first.Also) && tokens[0] == strconv.FormatUint(first.token, 10)
	r.require(complete, result, "%v has the tokens %q for %q and %q", first, tokens, first.Lock, first.Also)
	for i, lock := range first.Also {
		token, err := strconv.ParseUint(tokens[1+i], 10, 64)
		r.must(result, err)
		r.must(fencing, r.ledger.Granted(lock, token, at.floor))
		other := first
		other.Lock, other.token = lock, token
		others = append(others, other)
	}
	return others
}

// hold is a lock that a driver has been granted.
type hold struct {
	actor     *actor
	id        int
	lock      string
	also      []grant // of the other locks of its acquire
	appended  bool
	ending    *call // its first release
	forgotten bool  // by a cluster that was rolled back
	// The run's mutex guards these two.
	grant grant
	over  bool // the client has said that it does not hold the lock
}

func grantsOf(holds []*hold) (grants []grant) {
	for _, h := range holds {
		grants = append(grants, h.grants()...)
	}
	return grants
}

// grants returns a grant for each lock. To say "held" is to claim all of them.
func (h *hold) grants() []grant {
	all := append([]grant{h.grant}, h.also...)
	for i := range all {
		all[i].claimed = h.grant.claimed
	}
	return all
}

func (h *hold) locks() []string { return append([]string{h.grant.Lock}, h.grant.Also...) }

func (h *hold) overlaps(other *hold) bool {
	return slices.ContainsFunc(h.locks(), func(lock string) bool { return slices.Contains(other.locks(), lock) })
}

func (h *hold) send(op string) *call {
	c := h.actor.process.send(protocol.Command{Op: op, Hold: h.id})
	if op == "release" && h.ending == nil {
		h.ending = c
	}
	return c
}

func (h *hold) held() bool {
	c := h.send("held")
	return h.record(c.sent, c.ok().Held)
}

// record notes what the client said at some time after since.
func (h *hold) record(since time.Time, held bool) bool {
	h.actor.run.mu.Lock()
	defer h.actor.run.mu.Unlock()
	if h.over = h.over || !held; held && since.After(h.grant.claimed) {
		h.grant.claimed = since
	}
	return held
}

func (h *hold) requireHeld() {
	h.actor.run.require(h.held(), leaseKept, "%s has lost %q", h.actor.name, h.lock)
}

// untilRenewed waits for n more renewals, during which the lock must stay held.
func (h *hold) untilRenewed(n int) {
	a := h.actor
	n += a.proxy.Seen(renewedAnswer)
	a.run.until(leaseKept, func() string {
		renewed := a.proxy.Seen(renewedAnswer) >= n
		h.requireHeld()
		return unless(renewed, "%s does not renew", a.name)
	})
}

// append appends a unique line to the lock's file, and expects one of the errors. Most scenarios
// append only in passing, so it does nothing for a library without appends.
func (h *hold) append(errors ...protocol.Error) {
	if !h.actor.process.library.has(hasAppends) {
		return
	}
	r := h.actor.run
	write := r.ledger.Try(r.prefix+h.lock+".log", h.grant.token, h.actor.name, 0)
	c := h.actor.process.send(protocol.Command{Op: "append", Hold: h.id, File: write.File, Text: write.Line})
	if got := c.expect(errors...); got.Error == "" {
		write.Acked(got.Offset)
		h.appended = true
	}
}

// finish appends under a lock that must still be held, and releases it.
func (h *hold) finish() {
	h.requireHeld()
	h.append("")
	h.release()
}

func (h *hold) release() {
	h.send("release").ok()
	h.actor.run.require(!h.held(), result, "%s holds %q after its release", h.actor.name, h.lock)
}

// releaseAndAsk has the driver ask for a lock as soon as the release has returned. The reply to the
// release is in h.ending.
func (h *hold) releaseAndAsk(request protocol.Request) *attempt {
	p := h.actor.process
	return h.actor.askBy(func(acquire protocol.Command) *call {
		c := p.prepare(p.run, acquire)
		h.ending = p.send(protocol.Command{Op: "release", Hold: h.id, Then: &c.command})
		return c
	}, request)
}

// block blocks the driver's event loop, or keeps its GIL. The returned function ends that, and
// reports what the library says before anything else has had a turn.
func (h *hold) block(gil bool) (unblock func() (held bool)) {
	p := h.actor.process
	p.stalled.Store(true)
	c := p.send(protocol.Command{Op: "block", Hold: h.id, GIL: gil})
	c.ok()
	return func() bool {
		defer p.stalled.Store(false)
		since := time.Now()
		_, err := p.unblock.Write([]byte{0})
		p.run.must(harness, err)
		return h.record(since, c.ok().Held)
	}
}
