package goals

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// Timeout is goal 3.
var Timeout = Goal{
	number: 3, name: "lock timeout", title: "against %s", run: runTimeout,
	flags: func(f *flag.FlagSet, o *options) {
		f.BoolVar(&o.slow, "default", false, "also test the default timeout, which takes 30 s")
	},
}

// lateBy is the promised maximum delay between an expiry and the next grant.
const lateBy = time.Second

func runTimeout(ctx context.Context, e *env, r *rig.Report) {
	g := timeoutGoal{e}
	scenarios := []*rig.Scenario{
		rig.NewScenario("The holder is partitioned from the server", g.expires(expiry{name: "silent", ttl: 1500 * time.Millisecond, stop: silent})),
		rig.NewScenario("The holder's connection breaks and cannot be reopened", g.expires(expiry{name: "cut", ttl: time.Second, stop: cut})),
		rig.NewScenario("A lock-delay postpones the grant after an expiry", g.expires(expiry{name: "delay", ttl: time.Second, delay: 1500 * time.Millisecond, stop: silent})),
		rig.NewScenario("A lock-delay does not apply to a release", g.released),
		rig.NewScenario("A holder that renews keeps its lock", g.renews),
		rig.NewScenario("A hold limit expires the hold although the session is alive", g.holdLimit),
	}
	if e.slow {
		scenarios = append(scenarios, rig.NewScenario("The default timeout", g.expires(expiry{name: "default", stop: silent})))
	}
	r.Together(ctx, scenarios...)
}

type timeoutGoal struct{ *env }

// expiry describes one way in which a holder stops renewing.
type expiry struct {
	name       string
	ttl, delay time.Duration // ttl 0 selects the cluster's default, which must be unmodified
	stop       func(p *rig.Proxy) string
}

func silent(p *rig.Proxy) string {
	p.Silence(true, true)
	return "blocked all traffic between the holder and the server"
}

func cut(p *rig.Proxy) string {
	p.Refuse(true)
	return fmt.Sprintf("cut %d connection of the holder and refused new ones", p.Cut())
}

const defaultTTL = 30 * time.Second

// expires checks that the waiter gets the lock when the holder's session expires, neither earlier nor
// much later.
func (g timeoutGoal) expires(x expiry) func(context.Context, *rig.Scenario) error {
	return func(ctx context.Context, s *rig.Scenario) error {
		probed := g.addr
		if x.ttl == 0 {
			probed = "" // shows that an idle server expires a session without a request to wake it
		}
		return whileAwake(ctx, s, probed, func(w *stopwatch) error { return g.expiresOnce(ctx, s, w, x) })
	}
}

func (g timeoutGoal) expiresOnce(ctx context.Context, s *rig.Scenario, w *stopwatch, x expiry) error {
	p, err := g.newPair(ctx, x.name, x.ttl, client.LockDelay(x.delay))
	if err != nil {
		return err
	}
	defer p.close()
	ttl := p.hs.TTL()
	if x.ttl == 0 && ttl != defaultTTL {
		return fmt.Errorf("this cluster's default TTL is %v, not %v: use a new data directory without --lock-timeout", ttl, defaultTTL)
	}
	if x.ttl != 0 {
		if err := g.outlive(ctx, p); err != nil {
			return err
		}
	}
	if g.calm {
		return nil
	}
	how := x.stop(p.proxy)
	stopped := p.holderTap.Now()
	if err := p.stillHeld(); err != nil {
		return err
	}
	s.Inject(1, "%s (TTL %v, lock-delay %v)", how, ttl, x.delay)
	gr, err := p.await(ctx)
	if err != nil {
		return err
	}
	if lost := p.held.Err(); !errors.Is(lost, client.ErrExpired) {
		return fmt.Errorf("the holder's client reports %w, want an expired session", lost)
	}
	return g.judge(s, p, gr, x.delay, gr.at.Sub(p.holderTap.Began()), stopped, w.lateness())
}

// outlive waits until the holder has renewed its lock for longer than its TTL. It returns just after an
// acknowledged renewal, so that no renewal in flight can extend the lease unnoticed.
func (g timeoutGoal) outlive(ctx context.Context, p *pair) error {
	ttl := p.hs.TTL()
	sleep(ctx, ttl+ttl/4)
	for began, acked := time.Now(), p.keepAlives(); p.keepAlives() == acked; {
		if !p.held.Held() || time.Since(began) > ttl {
			return ifLate(fmt.Errorf("the holder lost its lock or stopped renewing although the server was reachable: %w", p.held.Err()))
		}
		sleep(ctx, time.Millisecond)
	}
	return nil
}

// judge compares the time of the grant with what the holder's tap has seen.
func (g timeoutGoal) judge(s *rig.Scenario, p *pair, gr grant, delay, got, stopped, late time.Duration) error {
	var acked, sent time.Duration // first send of the last acknowledged renewal, and of the last one sent
	var deadline uint64
	for _, r := range p.holderTap.Records() {
		if r.Request.GetAttach() != nil {
			continue // renews nothing
		}
		if first := r.Sendings[0].At; first <= stopped {
			sent = max(sent, first)
			if len(r.Answers) > 0 {
				acked = max(acked, first)
				deadline = max(deadline, r.Answers[0].GetSessionDeadline())
			}
		}
	}
	stamp, err := p.grantStamp(gr.lock.Token())
	if err != nil {
		return err
	}
	ttl := p.hs.TTL()
	after, afterSent := got-acked, got-sent
	s.See("the waiter got the lock %v after the last acknowledged renewal was sent; the holder had been notified", roundMS(after))
	s.See("in cluster time, that was %v after the holder's last known deadline; scheduling delay was at most %v", roundMS(time.Duration(stamp-deadline)), roundMS(late))
	switch {
	case after < ttl+delay:
		return fmt.Errorf("granted too early: TTL plus lock-delay is %v", ttl+delay)
	case stamp < deadline+uint64(delay):
		return errors.New("granted too early in cluster time")
	case afterSent > ttl+delay+lateBy+late:
		return ifLate(fmt.Errorf("granted too late: %v after the last renewal that may have arrived; the bound is %v plus %v", afterSent, ttl+delay, lateBy))
	}
	return nil
}

// released checks that the lock-delay applies only to involuntary losses.
func (g timeoutGoal) released(ctx context.Context, s *rig.Scenario) error {
	return whileAwake(ctx, s, g.addr, func(w *stopwatch) error { return g.releasedOnce(ctx, s, w) })
}

func (g timeoutGoal) releasedOnce(ctx context.Context, s *rig.Scenario, w *stopwatch) error {
	const delay = time.Minute
	p, err := g.newPair(ctx, "released", nextTTL, client.LockDelay(delay))
	if err != nil {
		return err
	}
	defer p.close()
	if g.calm {
		return nil
	}
	began := time.Now()
	if err := p.held.Unlock(ctx); err != nil {
		return err
	}
	s.Inject(1, "the holder released a lock that has a lock-delay of %v", delay)
	gr, err := p.await(ctx)
	if err != nil {
		return err
	}
	took := gr.at.Sub(began)
	s.See("the waiter got the lock after %v", took.Round(10*time.Microsecond))
	if took > lateBy+w.lateness() {
		return ifLate(fmt.Errorf("granted too late: the bound is %v", lateBy))
	}
	return nil
}

const (
	renewTTL = 1500 * time.Millisecond
	renewFor = 4 * renewTTL
)

// renews checks that a holder with a working connection keeps its lock for many TTLs.
func (g timeoutGoal) renews(ctx context.Context, s *rig.Scenario) error {
	return whileAwake(ctx, s, g.addr, func(w *stopwatch) error { return g.renewsOnce(ctx, s, w) })
}

func (g timeoutGoal) renewsOnce(ctx context.Context, s *rig.Scenario, w *stopwatch) error {
	p, err := g.newPair(ctx, "renews", renewTTL)
	if err != nil {
		return err
	}
	defer p.close()
	if g.calm {
		return nil
	}
	asked := 0
	for until := time.Now().Add(renewFor); time.Now().Before(until); asked++ {
		if err := p.stillHeld(); err != nil {
			return err
		}
		select {
		case <-p.granted:
			return cmp.Or(p.stillHeld(), errors.New("the waiter was granted a lock that is still held"))
		case <-time.After(10 * time.Millisecond):
		}
	}
	renewals := p.keepAlives()
	s.Inject(1, "a client waited for the lock for %v, which is %d times the holder's TTL", renewFor, renewFor/renewTTL)
	began := time.Now()
	if err := p.held.Unlock(ctx); err != nil {
		return ifLate(err)
	}
	gr, err := p.await(ctx)
	if err != nil {
		return err
	}
	s.See("%d keep-alives were acknowledged and all %d checks reported the lock as held; the waiter got it %v after the release",
		renewals, asked, gr.at.Sub(began).Round(10*time.Microsecond))
	if took := gr.at.Sub(began); took > lateBy+w.lateness() {
		return ifLate(fmt.Errorf("granted too late: the bound is %v", lateBy))
	}
	return nil
}

// holdLimit checks that a renewal restarts the hold limit, and that the hold ends when the limit
// expires.
func (g timeoutGoal) holdLimit(ctx context.Context, s *rig.Scenario) error {
	return whileAwake(ctx, s, g.addr, func(w *stopwatch) error { return g.holdLimitOnce(ctx, s, w) })
}

func (g timeoutGoal) holdLimitOnce(ctx context.Context, s *rig.Scenario, w *stopwatch) error {
	const limit = 1500 * time.Millisecond
	p, err := g.newPair(ctx, "limit", nextTTL, client.HoldLimit(limit))
	if err != nil {
		return err
	}
	defer p.close()
	if g.calm {
		return nil
	}
	sleep(ctx, limit/2)
	sent := time.Now()
	if err := p.held.Renew(ctx, 0); err != nil {
		return ifLate(err)
	}
	answered := time.Now()
	// The library releases the lock shortly before the limit, by its conservative clock. Block that
	// release, so that the server's limit is what is measured.
	p.proxy.Silence(true, true)
	if err := p.stillHeld(); err != nil {
		return err
	}
	s.Inject(1, "a holder with a hold limit of %v renewed once, after %v, and was then partitioned; its session stayed alive (TTL %v)", limit, limit/2, nextTTL)
	gr, err := p.await(ctx)
	if err != nil {
		return err
	}
	if why := p.held.Err(); !errors.Is(why, client.ErrHoldLimit) {
		return fmt.Errorf("the holder's client reports %w, want an expired hold limit", why)
	}
	s.See("the waiter got the lock %v after the renewal was sent; the holder had been told the reason", roundMS(gr.at.Sub(sent)))
	p.proxy.Silence(false, false)
	if _, err := p.hs.TryLock(ctx, p.lock+"-other"); err != nil {
		return fmt.Errorf("the session should have outlived the hold: %w", err)
	}
	switch {
	case gr.at.Sub(sent) < limit:
		return fmt.Errorf("granted too early: the hold limit is %v", limit)
	case gr.at.Sub(answered) > limit+lateBy+w.lateness():
		return ifLate(fmt.Errorf("granted too late: the bound is %v plus %v", limit, lateBy))
	}
	return nil
}
