package wholecluster

import (
	"context"
	"time"

	"dlm/client"
)

// sickenWorkers lets work or processes fail, while the cluster and the network are healthy.
func (w *world) sickenWorkers(s step) {
	w.calm()
	switch s.variant {
	case crashLoop:
		w.loopCrashes(s)
	case oneBreaks:
		w.breakOne()
	case allBreak:
		w.breakAll()
	case oneHangs:
		w.hangOne()
	case oneHangsFenced:
		w.hangOne(client.RevokeNow())
	}
}

// loopCrashes adds a worker that is killed soon after each start. It may cost only its own share.
func (w *world) loopCrashes(s step) {
	d := w.division
	healthy := len(d.workers)
	samples, running := 0, 0
	observe := func(period time.Duration) {
		for end := time.Now().Add(period); !due(end); w.advance() {
			samples++
			running += d.running()
		}
	}
	for end := time.Now().Add(3 * d.ttl); !due(end); {
		w.join()
		observe(w.plan.rtt*8 + time.Duration(w.rng.Int64N(int64(2*sec))))
		w.crash(d.workers[healthy], s.stop)
		observe(s.down)
	}
	// The tenth is for moves: a healthy worker may give up more than it has to in the end.
	least := 0.9 * float64(d.fleets*(d.inService()*healthy/(healthy+1)))
	mean := float64(running) / float64(samples)
	if mean < least && !d.mixed { // a worker of 0.12 counts each dead copy
		w.ledger.fail("a crash loop stops healthy workers: %.1f partitions have run on average, want %.1f", mean, least)
	}
	w.count("partitions: crash loops judged")
	w.awaitBalance(d.ttl + 2*watchedLookups)
}

// breakOne lets all work of one worker fail. With two partitions in each fleet, it must give them away. With
// one, the cause could be that partition, and nothing may move.
func (w *world) breakOne() {
	d := w.division
	k := w.anyDivider()
	before := d.movesSoFar()
	k.database.setDown(true)
	w.pause(2*d.ttl + w.balanceLimit() + d.slowestStop())
	switch least := d.inService() / len(d.workers); {
	case d.mixed || len(d.workers) == 1 || d.inService() <= len(d.workers):
		w.requireMoves(before, 0)
	case least > 1:
		w.requireRelieved(k)
	}
	k.database.setDown(false)
	w.awaitBalance(unwellTTLs*d.ttl + 2*sec)
}

// requireRelieved requires that a worker knows that it is unwell, and that the others have all its partitions.
func (w *world) requireRelieved(k *divider) {
	d := w.division
	state, isUnwell := workerState(k.client, fleetName(0))
	kept := d.ownedIn(0, k)
	if !isUnwell || kept > 0 || d.runningIn(0) < d.inService() {
		w.ledger.fail("a sick worker is not relieved: %s is %s, and has %d of the %d partitions that run",
			k.name, state, kept, d.runningIn(0))
	}
	w.count("partitions: sick workers judged")
}

// breakAll lets everybody's work fail and recover, each at a slightly different time. Nothing may move.
func (w *world) breakAll() {
	d := w.division
	before := d.movesSoFar()
	for _, isDown := range []bool{true, false} {
		for _, k := range d.workers {
			k.database.setDown(isDown)
			w.pause(time.Duration(w.rng.Int64N(int64(d.ttl))) / time.Duration(2*len(d.workers)))
		}
		w.pause(d.ttl*3/2 + time.Duration(w.rng.Int64N(int64(2*d.ttl))))
	}
	w.requireMoves(before, 0)
	w.awaitBalance(0)
}

// hangOne lets the work on one partition hang, and revokes it. Another worker must take it over.
func (w *world) hangOne(options ...client.RevokeOption) {
	d := w.division
	victim, resume := d.hangAny(w.rng.IntN(d.partitions))
	if victim == nil {
		return
	}
	d.allowExpiry(true)
	w.revoke(fleetName(0)+"/partitions", append(options, client.RevokeToken(victim.token))...)
	// A worker that stands by takes the hung one's place first, and may find the revoked hold in its way.
	w.pause(d.ttl + moveGrace + 2*watchedLookups + 2*w.balanceLimit() + d.slowestStop())
	if !d.mixed && len(d.workers) > 1 {
		w.requireRelieved(victim.worker)
	}
	resume()
	w.awaitBalance(2 * sec)
}

// hangAny keeps a running call of the first fleet from returning until resume is called.
func (d *division) hangAny(from int) (victim *partitionRun, resume func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.partitions {
		p := partition{0, (from + i) % d.partitions}
		if d.owner(p) == nil || d.isPoison(p) {
			continue
		}
		victim = d.latest(p)
		victim.hangs, resume = context.WithCancel(victim.worker.alive)
		return victim, resume
	}
	return nil, nil
}
