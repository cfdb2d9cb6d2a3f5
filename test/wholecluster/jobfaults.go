package wholecluster

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"pgregory.net/rapid"

	"dlm/client"
)

const (
	actStartJobs      action = "start jobs that change accounts under Lead"
	actCutJobs        action = "cut paths between those jobs and single members"
	actPauseJob       action = "pause one of those jobs between its read and its write"
	actIsolateJob     action = "cut a job with an unfenced account off from all members"
	actRevertUnderJob action = "restart all machines from snapshots under those jobs"

	fromLeader     variant = "to the leader" // actCutJobs
	fromAllButOne  variant = "to all but one follower"
	thenLeaderDies variant = "to all but the leader and one follower, and kill the leader"
	followerFrozen variant = "by freezing a follower"
	oldConnections variant = "for the connections that exist"

	reconnectLate variant = "which reconnect when the cluster has caught up" // actRevertUnderJob
	clockBehind   variant = "with one clock an hour behind"
)

// The shortest TTLs for which docs/guarantees.md and docs/ttl.md promise that a job goes on.
const (
	nearTTL     = 3 * sec // within one data center
	farTTL      = 10 * sec
	failoverTTL = 15 * sec
)

// jobPlanOf returns the job plan of a seed.
func jobPlanOf(seed int) plan { return example(drawJobPlan, seed) }

// drawJobPlan draws jobs and three things that happen to them, and then isolates a job. Nothing else
// breaks, so a job that stops has a known cause.
func drawJobPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	size, ttl := oneOf(t, 1, 3, 3, 3, 3, 5), oneOf(t, nearTTL, nearTTL, farTTL, failoverTTL, 30*sec)
	if p.rtt > 2*ms {
		ttl = max(ttl, farTTL)
	}
	cuts, reverts := []variant{oldConnections}, []variant{"", reconnectLate}
	if size > 1 {
		cuts = append(cuts, fromLeader, fromLeader, fromAllButOne, fromAllButOne, followerFrozen)
		reverts = append(reverts, clockBehind)
	}
	if size > 1 && ttl >= failoverTTL {
		cuts = append(cuts, thenLeaderDies, thenLeaderDies)
	}
	p.steps = []step{
		{action: actGrow, count: size, flags: flags{join: joinAll}},
		{action: actStartJobs, count: 6, ttl: ttl},
	}
	for range 3 {
		s := step{action: oneOf(t, actCutJobs, actCutJobs, actCutJobs, actPauseJob, actRevertUnderJob)}
		switch s.action {
		case actCutJobs:
			s.variant = oneOf(t, cuts...)
		case actRevertUnderJob:
			s.variant, s.machine = oneOf(t, reverts...), drawMachine(t)
		}
		if s.variant == thenLeaderDies {
			s.stop, s.down = oneOf(t, sigterm, sigkill, powerOff), ttl
		}
		if s.variant == clockBehind {
			s.down = oneOf(t, sec, 2*sec, 5*sec) // until the other machines start
		}
		p.steps = append(p.steps, s)
	}
	p.steps = append(p.steps, step{action: actIsolateJob})
	return p
}

// cutJobs takes routes away from the jobs for a TTL. Each can still reach a member that can reach
// the leader, so none may stop, and a new one must get its lock.
func (w *world) cutJobs(s step) {
	w.calm()
	ttl, newHost := w.jobs.ttl, w.net.addHost(clientTimeout)
	followers := w.others(w.leader)
	w.rng.Shuffle(len(followers), func(a, b int) { followers[a], followers[b] = followers[b], followers[a] })
	var lost []*machine
	switch s.variant {
	case fromLeader:
		lost = []*machine{w.leader}
	case fromAllButOne:
		lost = w.others(followers[0])
	case thenLeaderDies:
		lost = followers[1:]
	case followerFrozen:
		w.net.stall(followers[1].host, ttl)
	case oldConnections: // as when a firewall forgets them
		for _, j := range w.jobs.all {
			w.net.renumber(j.host)
		}
	}
	for _, m := range lost {
		w.after(ttl, w.net.cut(newHost, m.host))
		for _, j := range w.jobs.all {
			w.after(ttl, w.net.cut(j.host, m.host))
		}
	}
	w.disturb(ttl)
	switch {
	case s.variant == thenLeaderDies:
		w.cycle(step{stop: s.stop, down: s.down, flags: w.leader.flags}, w.leader, func() {})
	case len(followers) > 0:
		w.checkNewJob(newHost, followers)
	}
	w.pause(time.Until(w.healed) + ttl/2)
}

// checkNewJob requires that a job gets its lock if it lists the first follower, whatever else it lists.
func (w *world) checkNewJob(on *host, followers []*machine) {
	servers := []string{withPort(followers[0].host.ip), withPort(followers[1].host.ip)}
	if w.rng.IntN(2) == 0 {
		servers = w.listed.Load().addresses
	}
	j := w.newJob("new job", on, servers)
	c := w.dialOn(j.network, j.servers...)
	defer c.Leave()
	w.checkRoute("a new job", func(ctx context.Context) error {
		_, err := c.Lock(ctx, fmt.Sprintf("new-%08x", j.rng.Uint32()))
		return err
	})
}

// pauseJob stops a job's process after a read, until the next holder has read too.
func (w *world) pauseJob(step) {
	w.calm()
	js := w.jobs
	var paused *jobRun
	w.await(func() error {
		runs := js.running(func(r *jobRun) bool { return r.hasRead })
		if len(runs) == 0 {
			return fmt.Errorf("no job works")
		}
		paused = runs[w.rng.IntN(len(runs))]
		return nil
	})
	js.excuseFor(time.Hour)
	resume := js.pause(paused)
	heal := w.cutFromMembers(paused.job.host)
	w.disturb(js.ttl)
	w.startSuccessor(paused.account, 1)
	w.await(func() error {
		if !paused.account.wasReadAfter(paused.token) {
			return fmt.Errorf("nobody succeeds %s", paused.job.name)
		}
		return nil
	})
	resume()
	heal()
	js.excuseFor(tick)
	w.pause(js.ttl)
}

func (w *world) cutFromMembers(h *host) (heal func()) {
	var heals []func()
	for _, m := range w.fleet {
		heals = append(heals, w.net.cut(h, m.host))
	}
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

// isolateJob cuts off a job that works until Lead stops it, while a successor waits. Nothing pauses,
// so the lease alone must protect their unfenced account. The ledger is not told of their grants:
// it would report two holders before the account could show the damage.
func (w *world) isolateJob(step) {
	const deposits = 8 // of the successor
	w.calm()
	ttl := w.jobs.ttl
	a := &account{lock: fmt.Sprintf("isolated-%08x", w.rng.Uint32()), unfenced: true}
	j := w.newJob("isolated", w.net.addHost(clientTimeout), w.drawServers())
	w.running.Go(func() { w.workUntilStopped(j, a) })
	w.await(func() error {
		if !a.wasReadAfter(0) {
			return fmt.Errorf("no job works on %s", a.lock)
		}
		return nil
	})
	done := w.startSuccessor(a, deposits)
	w.pause(time.Duration(w.rng.Int64N(int64(ttl))))
	defer w.cutFromMembers(j.host)()
	w.disturb(ttl)
	w.await(func() error {
		if !done.Load() {
			return fmt.Errorf("nobody succeeds %s", j.name)
		}
		return nil
	})
}

// workUntilStopped makes deposits for as long as Lead allows.
func (w *world) workUntilStopped(j *job, a *account) {
	c := w.dialOn(j.network, j.servers...)
	defer c.Leave()
	s, err := c.OpenSession(w.ctx, client.WithTTL(w.jobs.ttl))
	if err == nil {
		err = s.Lead(w.ctx, a.lock, func(ctx context.Context, l *client.Lock) error {
			return w.makeDeposits(ctx, &jobRun{job: j, account: a, token: l.Token()}, math.MaxInt)
		})
	}
	w.trace.printf(j.name, "stops: %v", err)
}

// startSuccessor makes sure that somebody waits for an account. It makes a few deposits there.
func (w *world) startSuccessor(a *account, deposits int) (done *atomic.Bool) {
	done = &atomic.Bool{}
	j := &job{worker: w.newWorker("successor"), host: w.net.addHost(clientTimeout)}
	c := w.dial(j.host, w.listed.Load().addresses...)
	w.running.Go(func() {
		defer c.Leave()
		_ = c.Lead(w.ctx, a.lock, func(ctx context.Context, l *client.Lock) error {
			r := &jobRun{job: j, account: a, token: l.Token(), began: time.Now(), finish: func() {}}
			w.jobs.begin(r)
			defer w.jobs.end(r)
			defer done.Store(true)
			return w.makeDeposits(ctx, r, deposits)
		})
	})
	return done
}

// revertUnderJobs copies the machines, lets the jobs change locks, and restarts the machines from the
// copies at once. The jobs' sessions are older than the copies, so they can be renewed.
func (w *world) revertUnderJobs(s step) {
	w.calm()
	js := w.jobs
	copies := map[*machine]*directory{}
	for _, m := range w.fleet {
		copies[m] = w.copyDir(m.dir, "")
	}
	for _, r := range js.running(anyRun) {
		r.finish()
	}
	w.pause(300*ms + 8*w.plan.rtt)
	if s.variant != reconnectLate {
		w.pause(time.Duration(w.rng.Int64N(int64(js.ttl))))
	}

	js.excuseFor(time.Hour)
	boot := w.stop(sigkill, w.fleet...)
	reverted := time.Now()
	w.ledger.forgetHolds()
	for _, m := range w.fleet {
		m.dir = copies[m]
	}
	early := w.fleet
	switch s.variant {
	case clockBehind:
		behind := w.pick(s.machine)
		early = []*machine{behind, w.next(behind)} // a bare majority elects the leader
		if len(w.fleet) == 5 {
			early = append(early, w.next(early[1]))
		}
		behind.hoursBehind.Store(1)
		defer behind.hoursBehind.Store(0)
	case reconnectLate:
		for _, j := range js.all {
			w.net.setOff(j.host, true)
		}
	}
	boot()
	w.startAll(early)
	w.pause(s.down)
	w.startAll(w.fleet)
	if s.variant == reconnectLate {
		w.takeLeases(w.fleet, 10)
		for _, j := range js.all {
			w.net.setOff(j.host, false)
		}
	}
	w.pause(time.Until(reverted.Add(js.ttl + tick)))
	w.checkForgottenRuns(reverted)
	w.calm()
	w.pause(js.ttl)
	js.excuseFor(0)
	w.checkForgottenHolds()
}

// tokensOf asks the cluster for the tokens with which an account is held.
func (w *world) tokensOf(a *account) (tokens []uint64) {
	var info client.LockInfo
	w.await(func() error {
		return w.ask(w.fleet, func(ctx context.Context, c *client.Client) (err error) {
			info, err = c.GetLock(ctx, a.lock)
			return err
		})
	})
	for _, h := range info.GetHolders() {
		tokens = append(tokens, h.GetToken())
	}
	return tokens
}

// checkForgottenRuns requires that no work from before a rollback goes on under a lock that the
// cluster has forgotten. A lease must have passed since.
func (w *world) checkForgottenRuns(reverted time.Time) {
	for _, r := range w.jobs.running(func(r *jobRun) bool { return r.began.Before(reverted) }) {
		isHeld := slices.Contains(w.tokensOf(r.account), r.token)
		if !isHeld && slices.Contains(w.jobs.running(anyRun), r) {
			w.ledger.fail("work outlasts a rollback: %s works on %s with token %d, which the cluster has forgotten",
				r.job.name, r.account.lock, r.token)
		}
	}
}

// checkForgottenHolds requires that nobody keeps a hold alive whose release the cluster has forgotten.
func (w *world) checkForgottenHolds() {
	for _, a := range w.jobs.accounts {
		w.await(func() error {
			tokens := w.tokensOf(a)
			works := func(r *jobRun) bool { return r.token == tokens[0] }
			if len(tokens) > 0 && len(w.jobs.running(works)) == 0 {
				w.pause(time.Second)
				return fmt.Errorf("a hold outlasts a rollback: no job works on %s with token %d", a.lock, tokens[0])
			}
			return nil
		})
	}
}
