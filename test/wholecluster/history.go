package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

const (
	actStartSchedule   action = "start scheduled jobs with minimum hold times"
	actDisturbSchedule action = "disturb those scheduled jobs"
	actFillHistory     action = "fill the history with other holds"
	actCheckHistory    action = "compare the history with what those jobs were told"

	longOutage   variant = "by an outage of more than a TTL" // actDisturbSchedule
	shortOutage  variant = "by an outage of less than a TTL"
	failover     variant = "by a failover"
	runnerCutOff variant = "by cutting one of them off"
	runnerDies   variant = "by a crash of one of them"
)

// historyPlanOf returns the history plan of a seed.
func historyPlanOf(seed int) plan { return example(drawHistoryPlan, seed) }

func drawHistoryPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	p.steps = []step{
		{action: actGrow, count: oneOf(t, 1, 3, 3), flags: flags{join: joinAll}},
		{action: actStartSchedule, count: 6, ttl: oneOf(t, failoverTTL, 30*sec)},
	}
	fillBefore := oneOf(t, -1, 1, 2)
	for i := range 3 {
		if i == fillBefore {
			p.steps = append(p.steps, step{action: actFillHistory})
		}
		p.steps = append(p.steps, step{
			action: actDisturbSchedule, stop: oneOf(t, sigterm, sigkill, powerOff),
			variant: oneOf(t, longOutage, longOutage, shortOutage, failover, runnerCutOff, runnerDies),
		})
	}
	p.steps = append(p.steps, step{action: actCheckHistory})
	return p
}

func (w *world) disturbSchedule(s step) {
	w.calm()
	ttl := w.schedule.ttl
	switch s.variant {
	case longOutage:
		w.stopAllFor(s.stop, ttl*3/2)
	case shortOutage: // long enough for Lead to give up now and then
		w.stopAllFor(s.stop, ttl*5/8)
	case failover:
		w.cycle(step{stop: s.stop, down: sec, flags: w.leader.flags}, w.leader, func() {})
	case runnerCutOff:
		w.cutRunner(w.awaitRun().runner, ttl*time.Duration(3+w.rng.IntN(4))/4)
	case runnerDies:
		w.crashRunner(w.awaitRun())
	}
	w.calm()
	w.pause(ttl)
}

func (w *world) stopAllFor(how stopKind, d time.Duration) {
	boot := w.stop(how, w.fleet...)
	w.disturb(d)
	w.pause(d)
	boot()
	w.pause(linkDelay + tick) // the network is up before the service
	w.startAll(w.fleet)
}

func (w *world) awaitRun() (run *scheduledRun) {
	w.await(func() error {
		run = w.schedule.working()
		if run == nil {
			return errors.New("no scheduled job runs")
		}
		return nil
	})
	return run
}

func (w *world) cutRunner(r *runner, d time.Duration) {
	w.schedule.update(func() { r.cutUntil = time.Now().Add(d) })
	for _, m := range w.fleet {
		w.after(d, w.net.cut(r.host, m.host))
	}
	w.disturb(d)
}

// crashRunner ends a runner's client without a word. Its lock must be free once both its lease and
// its minimum hold time have passed.
func (w *world) crashRunner(run *scheduledRun) {
	var c *client.Client
	w.schedule.update(func() { c = run.runner.client })
	c.Leave()
	slack := sec + 4*w.plan.rtt
	w.pause(max(w.schedule.ttl, time.Until(run.began.Add(run.atLeast))) + slack)
	for _, token := range w.tokensOf(&account{lock: run.lock}) {
		if token == run.token {
			w.ledger.fail("a crashed run blocks the next one: token %d still has %s after %v, and asked for %v",
				token, run.lock, time.Since(run.began), run.atLeast)
		}
	}
}

// fillHistory ends more holds than the history has room for. Long names make that cheap.
func (w *world) fillHistory(step) {
	const sessions, rounds, locks = 4, 12, 256
	w.calm()
	c := w.dial(w.opsHost, w.listed.Load().addresses...)
	defer c.Leave()
	padding := strings.Repeat("x", 220)
	err := w.call(time.Minute, func(ctx context.Context) error {
		for i := range sessions {
			s, err := c.OpenSession(ctx, client.WithLabel(padding))
			for round := 0; round < rounds && err == nil; round++ {
				names := make([]string, locks)
				for n := range names {
					names[n] = fmt.Sprintf("flood/%08x-%d-%d-%d-%s", w.plan.seed, i, round, n, padding[:200])
				}
				_, err = s.LockAll(ctx, names)
			}
			if err != nil {
				return err
			}
			if err := errors.Join(sleep(ctx, sec), s.Close(ctx)); err != nil {
				return err
			}
		}
		return nil
	})
	kept := len(w.readHistory("flood/"))
	if err != nil || kept == 0 || kept >= sessions*rounds*locks {
		w.ledger.fail("the history is not full: it has %d of %d holds (%v)", kept, sessions*rounds*locks, err)
	}
}

func (w *world) readHistory(prefix string) (records map[uint64]*dlmv1.EndedHold) {
	w.await(func() error {
		return w.askFor(time.Minute, w.fleet, func(ctx context.Context, c *client.Client) error {
			records = map[uint64]*dlmv1.EndedHold{}
			for r, err := range c.History(ctx, client.HistoryFilter{Prefix: prefix}) {
				if err != nil {
					return err
				}
				records[r.GetToken()] = r
			}
			return nil
		})
	})
	return records
}

// checkHistory stops the schedule, and compares each record with what its holder was told.
func (w *world) checkHistory(step) {
	sc := w.schedule
	sc.stop()
	_ = w.call(time.Minute, func(context.Context) error { sc.running.Wait(); return nil })
	w.pause(sc.ttl)
	w.compareHistory(w.readHistory(schedulePrefix))
}

// compareHistory judges the records of the scheduled locks, by token.
func (w *world) compareHistory(records map[uint64]*dlmv1.EndedHold) {
	sc := w.schedule
	sc.mu.Lock()
	defer sc.mu.Unlock()
	for _, run := range sc.runs {
		if run.excusesLoss(records[run.token]) {
			w.count(string(lossesExcused))
		} else if wrong := run.contradiction(records[run.token]); wrong != "" {
			w.ledger.fail("the history is wrong: %s was told %q about token %d of %s, but %s: {%v}",
				run.runner.name, run.told, run.token, run.lock, wrong, records[run.token])
		}
		w.count("history: runs " + string(run.told))
		delete(records, run.token)
	}
	for _, r := range records {
		if r.GetGivenUp() && !sc.lostAtOnce[r.GetSession()] {
			w.ledger.fail("the history is wrong: a grant that no job has seen is given up: {%v}", r)
		}
	}
}

// contradiction says how a record, which may be nil, differs from the run. It returns "" if they agree.
func (run *scheduledRun) contradiction(r *dlmv1.EndedHold) string {
	switch {
	case run.told != succeeded && !isLoss(r):
		return "no loss is recorded"
	case run.told != succeeded:
	case isLoss(r):
		return "a loss is recorded"
	case run.exitStatus != nil && (r == nil || r.ExitStatus == nil || *r.ExitStatus != *run.exitStatus):
		return fmt.Sprint("the exit status was ", *run.exitStatus)
	}
	return ""
}

func isLoss(r *dlmv1.EndedHold) bool { return r.GetEnd() >= dlmv1.EndedHold_END_SESSION_EXPIRED }

// excusesLoss reports whether a run that succeeded is recorded as a loss through no fault of the product.
func (run *scheduledRun) excusesLoss(r *dlmv1.EndedHold) bool {
	return run.told == succeeded && isLoss(r) && !r.GetGivenUp() && run.couldNotReport(r)
}

// couldNotReport reports whether the cluster may have ended the hold before the release could arrive.
// An outage is no excuse, because cluster time stands still in it.
func (run *scheduledRun) couldNotReport(r *dlmv1.EndedHold) bool {
	wasCutOff := run.ended.Before(run.runner.cutUntil)
	return !run.released && (wasCutOff || r.GetEnd() == dlmv1.EndedHold_END_HOLD_LIMIT)
}
