package wholecluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// What docs/protocol.md says about fleets. They are repeated here, so that a change of the client's own
// constants fails the plans.
const (
	workPause      = sec
	moveGrace      = 5 * sec
	unwellTTLs     = 4
	watchedLookups = 5 * sec
	fleetWatches   = 512 // of one Go client
	waitingClaims  = 64
)

// division judges the work of the fleets as their users would: by its starts, its ends and its tokens.
type division struct {
	divisionShape
	ttl    time.Duration
	ledger *ledger

	workers     []*divider // those that should be working, oldest first; only the world uses it
	started     int
	watchesHang atomic.Bool

	mu       sync.Mutex
	runs     map[partition][]*partitionRun // those in progress, and the latest
	moves    int                           // starts under a new hold
	disabled map[int]bool                  // by number, in all fleets
	changed  time.Time                     // the latest change of the pools
	// leasesMayExpire: a fault is active, so work that is slow to stop may overlap with its successor.
	leasesMayExpire bool
}

type partition struct{ fleet, number int }

func (p partition) String() string {
	return fmt.Sprintf("partition %d of %s", p.number, fleetName(p.fleet))
}

// partitionRun is one call of the work.
type partitionRun struct {
	worker         *divider
	token, session uint64
	ctx            context.Context
	// division.mu guards these.
	told, ended time.Time
	failed      bool
	hangs       context.Context // if it is set, the work does not return until it ends
}

func (r *partitionRun) inProgress() bool { return r.ended.IsZero() && r.worker.alive.Err() == nil }

func (d *division) note(when *time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	*when = time.Now()
}

func (d *division) latest(p partition) *partitionRun {
	if runs := d.runs[p]; len(runs) > 0 {
		return runs[len(runs)-1]
	}
	return nil
}

func (d *division) begin(p partition, r *partitionRun) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch before := d.latest(p); {
	case before == nil || r.token > before.token:
		d.moves++
	case r.token < before.token || r.worker != before.worker:
		d.ledger.fail("stale partition token: %s gets %v with %d, after %s had %d",
			r.worker.name, p, r.token, before.worker.name, before.token)
	case time.Since(before.ended) < workPause:
		d.ledger.fail("work repeated without a pause: %s on %v", r.worker.name, p)
	}
	others := slices.DeleteFunc(d.runs[p], func(o *partitionRun) bool { return !o.inProgress() })
	for _, other := range others {
		if other.worker == r.worker || !d.mayHaveExpired(other) && other.hangs == nil { // hung work is revoked
			d.ledger.fail("overlapping work: %s starts %v, which %s still runs", r.worker.name, p, other.worker.name)
		}
	}
	d.runs[p] = append(others, r)
}

// mayHaveExpired reports whether a run has had its stop margin, while a fault could end its lease.
func (d *division) mayHaveExpired(r *partitionRun) bool {
	return d.leasesMayExpire && !r.told.IsZero() && time.Since(r.told) >= min(d.ttl/4, 10*sec)
}

func (d *division) allowExpiry(allowed bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leasesMayExpire = allowed
}

// judgeAbort requires that a planned stop aborts work after the grace, and no earlier. aborted is whether
// that has happened by now.
func (d *division) judgeAbort(p partition, r *partitionRun, aborted bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	since := time.Since(r.told)
	isPlanned := !d.leasesMayExpire && r.worker.alive.Err() == nil
	if aborted && since < moveGrace && isPlanned || !aborted && since > moveGrace {
		d.ledger.fail("wrong grace: %v after %s was told to stop %v, aborted is %t", since, r.worker.name, p, aborted)
	}
}

// returned judges the end of a call of Divide.
func (d *division) returned(k *divider, fleet int, asked bool, err error) {
	if !asked {
		d.ledger.fail("a worker has given up: %s: %v", k.name, err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for number := range d.partitions {
		p := partition{fleet, number}
		if slices.ContainsFunc(d.runs[p], func(r *partitionRun) bool { return r.worker == k && r.inProgress() }) {
			d.ledger.fail("work outlives its call: Divide of %s has returned, and %v still runs", k.name, p)
		}
	}
}

// owner returns the worker that has a partition and has not been told to give it up, or nil. Work that
// has failed counts during its pause.
func (d *division) owner(p partition) *divider {
	r := d.latest(p)
	if r == nil || r.ctx.Err() != nil || !r.inProgress() && time.Since(r.ended) > d.longestPause() {
		return nil
	}
	return r.worker
}

// longestPause is the limit of the backoff of failing work.
func (d *division) longestPause() time.Duration { return d.ttl / 4 }

func (d *division) isPoison(p partition) bool { return d.failing && p.number == 0 }

func (d *division) inService() int {
	count := d.partitions
	for _, isDisabled := range d.disabled {
		if isDisabled {
			count--
		}
	}
	return count
}

// imbalance returns nil if every partition has an owner, and the workers' counts differ by at most one.
func (d *division) imbalance() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	least, most := d.inService()/len(d.workers), (d.inService()+len(d.workers)-1)/len(d.workers)
	for fleet := range d.fleets {
		counts := map[*divider]int{}
		for number := range d.partitions {
			owner := d.owner(partition{fleet, number})
			if d.disabled[number] && owner != nil {
				return fmt.Errorf("%s works on %v, which is disabled", owner.name, partition{fleet, number})
			}
			if !d.disabled[number] && owner == nil {
				return fmt.Errorf("nobody works on %v", partition{fleet, number})
			}
			counts[owner]++
		}
		for _, k := range d.workers {
			if counts[k] < least || counts[k] > most {
				return fmt.Errorf("%s has %d partitions of %s, want %d to %d", k.name, counts[k], fleetName(fleet), least, most)
			}
		}
	}
	return nil
}

// countOwned counts the partitions that have an owner, and meet a condition.
func (d *division) countOwned(meets func(partition, *divider) bool) (count int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p := range d.runs {
		if owner := d.owner(p); owner != nil && meets(p, owner) {
			count++
		}
	}
	return count
}

func (d *division) running() int { return d.countOwned(func(partition, *divider) bool { return true }) }

func (d *division) runningIn(fleet int) int {
	return d.countOwned(func(p partition, _ *divider) bool { return p.fleet == fleet })
}

func (d *division) owned(k *divider) int {
	return d.countOwned(func(_ partition, owner *divider) bool { return owner == k })
}

func (d *division) ownedIn(fleet int, k *divider) int {
	return d.countOwned(func(p partition, owner *divider) bool { return p.fleet == fleet && owner == k })
}

// checkIdle requires that a partition whose work has stopped is taken over within the limit, however slow
// its worker's other work is.
func (d *division) checkIdle(limit time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for p := range d.runs {
		r, allowed := d.latest(p), limit
		if r.ended.IsZero() || d.disabled[p.number] {
			continue
		}
		if r.failed {
			allowed += d.longestPause()
		}
		if min(time.Since(r.ended), time.Since(d.changed)) > allowed {
			d.ledger.fail("idle partition: nobody has worked on %v for %v", p, time.Since(r.ended))
		}
	}
}

func (d *division) movesSoFar() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.moves
}

func (d *division) slowestStop() time.Duration { return d.stopping + d.straggling }

// balanceLimit is the time for a change without that for stopping. The round trips cover a new client's
// connection, session and membership, the others' watch, lookup and release, and the batches of acquires.
// Those that go through the log count twice.
func (w *world) balanceLimit() time.Duration {
	d := w.division
	limit := sec + w.plan.rtt*time.Duration(10+2*(d.partitions/waitingClaims))
	if d.fleets > fleetWatches {
		limit += sec
	}
	return limit
}

// judgeChange changes a balanced fleet. It must be balanced again in time, which the change may take
// longer to be noticed, with no more than the moves that the change returns.
func (w *world) judgeChange(unnoticed time.Duration, change func() (moves int)) {
	d := w.division
	before := d.movesSoFar()
	needed := change()
	began, limit := time.Now(), unnoticed+w.balanceLimit()
	for err := d.imbalance(); err != nil; err = d.imbalance() {
		d.checkIdle(limit)
		if time.Since(began) > limit+d.slowestStop() {
			w.ledger.fail("not balanced in time: after %v, %v", time.Since(began), err)
		}
		w.advance()
	}
	w.pause(w.balanceLimit()) // a needless move may follow the balance
	w.requireMoves(before, needed)
	w.count("partitions: changes judged")
}

// judgeJoin also allows for the roll call. Nobody gives up a partition before the members have answered,
// and it has looked up their answers. Each of the two takes a round trip to the leader, and one to its quorum.
func (w *world) judgeJoin(unnoticed time.Duration) { w.judgeChange(unnoticed+4*w.plan.rtt, w.join) }

// judgeRevocation requires that revoked work that is slow to stop delays only its own partition.
func (w *world) judgeRevocation() {
	d := w.division
	limit := w.balanceLimit() + workPause // a pause follows the loss
	for began := time.Now(); time.Since(began) <= limit+d.slowestStop(); w.advance() {
		d.checkIdle(limit)
	}
}

func (w *world) requireMoves(before, needed int) {
	moved := w.division.movesSoFar() - before
	if moved > needed {
		w.ledger.fail("needless moves: %d partitions have moved, and balance required %d", moved, needed)
	}
	w.counts["partitions: moves judged"] += moved
}

// judgeRest requires that a balanced fleet moves nothing, and sends little. Besides renewals and lookups, a
// worker only repeats its watch, or its acquire of a membership, in case the answer was lost.
func (w *world) judgeRest() {
	const rest = 3 * watchedLookups
	d := w.division
	before := d.movesSoFar()
	for _, k := range d.workers {
		k.lookups.Store(0)
		k.others.Store(0)
	}
	w.pause(rest)
	w.requireMoves(before, 0)
	watched, periods := min(d.fleets, fleetWatches), int(rest/watchedLookups)+1
	mostLookups, mostOthers := watched*periods+(d.fleets-watched)*int(rest/sec+1), watched*periods
	if d.pool {
		mostOthers *= 3 // it also reads and watches the pool
	}
	for _, k := range d.workers {
		lookups, others := int(k.lookups.Load()), int(k.others.Load())
		if lookups > mostLookups || others > mostOthers {
			w.ledger.fail("busy at rest: in %v, %s has sent %d lookups and %d other requests, but the bounds are %d and %d",
				rest, k.name, lookups, others, mostLookups, mostOthers)
		}
		w.counts["partitions: lookups at rest"] += lookups
	}
}
