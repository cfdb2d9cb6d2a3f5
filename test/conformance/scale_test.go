package conformance

// The scenarios of this file measure what a library costs the servers.

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// mostConnections bounds what one process opens, whatever the number of its locks. While there is no
// leader it also tries the dead member again and again, so a long election adds redialsPerSecond.
const (
	mostConnections  = 20
	redialsPerSecond = 5
)

// many are acquires whose number forbids asking each holder at each grant.
type many []*attempt

func (at *attempt) send(op string) *call {
	return at.actor.process.send(protocol.Command{Op: op, Hold: at.command.ID})
}

// awaitTurn waits for the grant without a limit of its own, because many others come first.
func (at *attempt) awaitTurn() {
	select {
	case got := <-at.replies:
		at.run.require(got.Error == "", leaseKept, "%s: %s", at.actor.name, got.Message)
	case <-time.After(5 * patience):
		panic(failed(progress, "%s does not get its turn", at.actor.name))
	case <-at.run.ctx.Done():
		at.run.must(harness, at.run.ctx.Err())
	}
}

func (m many) granted() {
	for _, at := range m {
		at.ok()
	}
}

func (m many) each(op string) (replies []reply) {
	var calls []*call
	for _, at := range m {
		calls = append(calls, at.send(op))
	}
	for _, c := range calls {
		replies = append(replies, c.ok())
	}
	return replies
}

func (m many) requireHeld() {
	lost := len(slices.DeleteFunc(m.each("held"), func(got reply) bool { return got.Held }))
	m[0].run.require(lost == 0, leaseKept, "%s has lost %d of %d locks", m[0].actor.name, lost, len(m))
}

func (m many) release() { m.each("release") }

func (r *run) findLeader() int {
	ctx, cancel := r.bounded(harness)
	defer cancel()
	leader, err := r.cluster.leader(ctx)
	r.must(harness, err)
	return leader
}

// membersFrom lists the members, starting with one.
func (r *run) membersFrom(first int) []string {
	all := r.cluster.Addresses
	return slices.Concat(all[first%len(all):], all[:first%len(all)])
}

// thousands lets one process of each library hold many locks and wait for as many others, and then
// kills the leader. The quick run has just more waiters than fit into one session.
func thousands(r *run) {
	locks, ttl := 600, r.lease(15*time.Second)
	period := ttl
	if *long {
		locks, ttl, period = 5000, r.lease(30*time.Second), time.Minute
	}
	r.startsSlowly = true
	r.ownCluster(clusterSpec{program: r.server, size: 3})
	blockers, leader := r.rival().askMany("taken/", locks, request{}), r.findLeader()
	blockers.granted()
	type party struct {
		*actor
		holds, waits     many
		renewals, opened int
	}
	var parties []*party
	for _, l := range r.librariesWith(managesSessions) {
		a := r.start(l).actorFor(r.membersFrom(leader), "holder", ttl)
		p := &party{actor: a, holds: a.askMany(l.name+"/", locks, request{})}
		p.holds.granted()
		p.waits = a.askMany("taken/", locks, request{Shared: true})
		parties = append(parties, p)
	}
	r.untilWaiters(locks * len(parties))
	r.underWay()
	renewal := proxy.Message{Kind: proxy.Renew}
	for _, p := range parties {
		p.renewals = -p.proxy.Seen(renewal)
	}
	r.sleep(period)
	for _, p := range parties {
		p.renewals += p.proxy.Seen(renewal)
		_, p.opened = p.proxy.Connections()
		r.require(p.renewals < 30, result, "%s has sent %d renewals in %v", p.name, p.renewals, period)
		r.require(p.opened < mostConnections, result, "%s has opened %d connections", p.name, p.opened)
	}
	r.require(r.findLeader() == leader, staged, "the leader changed by itself")
	outage := r.killLeader(leader)
	allowed := mostConnections + redialsPerSecond*int(outage.Seconds())
	r.sleep(ttl)
	r.untilWaiters(locks * len(parties))
	for _, p := range parties {
		p.holds.requireHeld()
		_, opened := p.proxy.Connections()
		// A starved machine also delays answers, which are then hedged. So another attempt is allowed.
		r.require(opened-p.opened < allowed, staged,
			"%s has opened %d connections after the kill, with no leader for %v", p.name, opened-p.opened, outage)
		r.report("%s: %d locks and %d waiters: %d renewals in %v, %d connections; after the kill none lost, %d opened",
			p.process.library.name, locks, locks, p.renewals, period, p.opened, opened-p.opened)
	}
	blockers.release()
	for _, p := range parties {
		p.waits.granted()
		p.waits.release()
		p.holds.release()
	}
}

// killLeader returns how long it took until another member answered as the leader.
func (r *run) killLeader(leader int) time.Duration {
	r.must(harness, r.cluster.Signal(leader, syscall.SIGKILL))
	killed := time.Now()
	ctx, cancel := r.bounded(harness)
	defer cancel()
	_, err := r.cluster.admin.Status(ctx)
	r.must(harness, err)
	return time.Since(killed)
}

func (r *run) untilWaiters(want int) {
	r.until(progress, func() string {
		ctx, cancel := r.bounded(harness)
		defer cancel()
		status, err := r.cluster.admin.Status(ctx)
		r.must(harness, err)
		return unless(status.GetWaiters() == uint64(want), "%d wait, want %d", status.GetWaiters(), want)
	})
}

// report prints a measurement, in the long run only.
func (r *run) report(format string, args ...any) {
	if *long {
		fmt.Printf(format+"\n", args...)
	}
}

// slowServers delays every answer. The client must settle on its connections, and on about one copy of
// each request.
func slowServers(r *run) {
	p := r.join(r.library)
	single := p.actorBehind(func(proxy.Kind) int { return 0 }, "one-address", forever)
	together(r, []*actor{p.actor("client", forever), single}, (*actor).slowPairs)
}

func (a *actor) slowPairs() {
	const pairs = 4
	r, lock := a.run, request{Lock: a.name}
	a.acquire(lock).release()
	a.inject(func(m proxy.Message) proxy.Fate {
		if m.Answer {
			return proxy.Fate{Fault: proxy.Delay, After: 1200 * time.Millisecond}
		}
		return proxy.Fate{}
	})
	sent := func() int { return a.proxy.Seen(acquireRequest) + a.proxy.Seen(closeRequest) }
	before := sent()
	for range pairs {
		a.acquire(lock).release()
	}
	_, opened := a.proxy.Connections()
	// A starved machine makes the delays irregular, so another attempt is allowed.
	r.require(sent()-before <= 3*pairs, staged, "%d pairs took %d requests", pairs, sent()-before)
	mostOpened := 8
	if r.library.has(timesOwnDials) {
		mostOpened += 2 * pairs
	}
	r.require(opened <= mostOpened, staged, "%d pairs took %d connections", pairs, opened)
}

// waiterFailover reports how long after the leader's failure the waiters of each library have their
// locks. The holder releases at once, and the waiters are connected straight to the leader.
func waiterFailover(signal syscall.Signal) func(*run) {
	return func(r *run) {
		r.startsSlowly = true
		r.ownCluster(clusterSpec{program: r.server, size: 3})
		leader := r.findLeader()
		servers := "DLM_SERVER=" + strings.Join(r.membersFrom(leader), ",")
		blocker := r.start(r.reference).direct("blocker", servers).acquire(theLock)
		var waiters []*attempt
		for _, l := range r.libraries {
			a := r.start(l).direct("waiter", servers)
			a.ttl = 30 * time.Second
			waiters = append(waiters, a.enqueue(request{Lock: "lock", Shared: true}))
		}
		r.sleep(2 * time.Second)
		r.require(r.findLeader() == leader, staged, "the leader changed by itself")
		r.must(harness, r.cluster.Signal(leader, signal))
		failed := time.Now()
		blocker.release()
		var times []string
		for _, at := range waiters {
			h := at.granted()
			times = append(times, fmt.Sprint(at.actor.process.library.name, " ", h.grant.reported.Sub(failed).Round(time.Millisecond)))
			h.release()
		}
		r.report("waiters after the leader was %v: %s", signal, strings.Join(times, ", "))
	}
}
