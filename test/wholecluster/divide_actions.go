package wholecluster

import (
	"context"
	"slices"
	"time"

	"dlm/client"
)

// startDividing starts all workers at once, so their first shares are far too large.
func (w *world) startDividing(s step) {
	w.calm()
	w.division = &division{
		divisionShape: s.division, ttl: s.ttl, ledger: w.ledger,
		runs: map[partition][]*partitionRun{}, disabled: map[int]bool{},
	}
	if s.division.pool {
		w.applyPools()
	}
	for range s.count {
		w.startDivider()
	}
	w.awaitBalance(sec)
}

// awaitBalance waits until a disturbance can have no further effect, and then judges the rest.
func (w *world) awaitBalance(aftereffects time.Duration) {
	d := w.division
	w.pause(aftereffects + w.balanceLimit() + d.slowestStop())
	w.await(d.imbalance)
	w.pause(w.balanceLimit())
	d.allowExpiry(false)
	if d.failing {
		w.pause(2 * d.ttl) // its worker publishes that the first partition keeps failing
	}
	w.judgeRest()
}

func (w *world) changeWorkers(s step) {
	w.calm()
	d := w.division
	if len(d.workers) == 1 && slices.Contains([]variant{oneLeaves, oldestLeaves, oneCrashes, workersRoll}, s.variant) {
		w.judgeJoin(0)
	}
	switch s.variant {
	case oneJoins:
		w.judgeJoin(0)
	case oneLeaves:
		w.judgeChange(0, func() int { return w.leave(w.anyDivider()) })
	case oldestLeaves:
		w.judgeChange(0, func() int { return w.leave(d.workers[0]) })
	case oneCrashes:
		w.judgeChange(d.ttl, func() int { return w.crash(w.anyDivider(), s.stop) })
	case joinsUnwatched:
		d.watchesHang.Store(true)
		w.pause(watchedLookups + sec) // each watch is repeated within that time
		w.judgeJoin(watchedLookups)
		d.watchesHang.Store(false)
		w.pause(watchedLookups + sec)
	case workersRoll:
		for range min(len(d.workers), 8) {
			w.judgeChange(0, func() int { return w.leave(d.workers[0]) })
			w.judgeJoin(0)
		}
	case slotAdded, slotToggled:
		w.changePool(s.variant)
	case serversRoll:
		w.restartUnderDividers(sigterm, w.fleet...)
	case leaderFailsOver:
		w.restartUnderDividers(s.stop, w.leader)
	}
}

// restartUnderDividers restarts servers in turn, which must move no partition.
func (w *world) restartUnderDividers(how stopKind, machines ...*machine) {
	w.judgeChange(0, func() int {
		for _, m := range machines {
			w.cycle(step{stop: how, down: 2 * sec, flags: m.flags}, m, func() {})
			w.calm()
		}
		w.pause(w.division.ttl) // a lease that the failover has harmed ends within that time
		return 0
	})
}

func (w *world) anyDivider() *divider { return w.division.workers[w.rng.IntN(len(w.division.workers))] }

// join, leave and crash return how many moves they require.

func (w *world) join() int {
	d := w.division
	w.startDivider()
	return d.fleets * (d.inService() / len(d.workers))
}

func (w *world) leave(k *divider) int {
	d := w.division
	owned := d.owned(k)
	w.trace.printf(k.name, "leaves with %d partitions", owned)
	d.workers = slices.DeleteFunc(d.workers, func(o *divider) bool { return o == k })
	k.leave()
	return owned
}

func (w *world) crash(k *divider, how stopKind) int {
	w.trace.printf(k.name, "crashes")
	w.net.setOff(k.sockets.host, how == powerOff)
	k.sockets.close()
	defer k.crash()
	return w.leave(k)
}

func (w *world) upsetWorkers(s step) {
	w.calm()
	d := w.division
	d.allowExpiry(true)
	victim := d.anyRun(w.rng.IntN(d.partitions))
	switch s.variant {
	case workerCutOff:
		w.cutDivider(victim.worker, s.down)
	case allServersStop:
		w.stopAllFor(s.stop, s.down)
	case revokedMembers:
		w.revoke(fleetName(0) + "/members")
	case revokedHolds:
		w.revoke(fleetName(0) + "/partitions")
		w.judgeRevocation()
	case revokedPartition:
		before := d.movesSoFar()
		w.revoke(fleetName(0)+"/partitions", client.RevokeToken(victim.token))
		w.judgeRevocation()
		if d.slowestStop() < moveGrace { // slower work makes its worker unwell
			defer w.requireMoves(before, 1)
		}
	case revokedSession:
		_ = w.ask(w.fleet, func(ctx context.Context, c *client.Client) error {
			return c.RevokeSession(ctx, victim.session)
		})
	case turmoil:
		w.inject(s)
		w.churn(s)
	}
	w.calm()
	// A client may find the cluster only after its backoff, and its old session may last for another TTL.
	w.awaitBalance(d.ttl + 2*watchedLookups)
}

// anyRun returns the latest run of a partition in service of the first fleet.
func (d *division) anyRun(number int) *partitionRun {
	d.mu.Lock()
	defer d.mu.Unlock()
	for d.disabled[number] {
		number = (number + 1) % d.partitions
	}
	return d.latest(partition{0, number})
}

func (w *world) cutDivider(k *divider, down time.Duration) {
	w.trace.printf(k.name, "is cut off for %v", down)
	w.disturb(down)
	w.after(down, w.cutFromMembers(k.sockets.host))
}

func (w *world) revoke(lock string, options ...client.RevokeOption) {
	_ = w.ask(w.fleet, func(ctx context.Context, c *client.Client) error {
		_, err := c.Revoke(ctx, lock, options...)
		return err
	})
}

// churn changes the workers faster than they can follow.
func (w *world) churn(s step) {
	for range 8 {
		switch kind := w.rng.IntN(5); {
		case kind < 2 || len(w.division.workers) == 1:
			w.join()
		case kind == 2:
			w.leave(w.anyDivider())
		case kind == 3:
			w.crash(w.anyDivider(), s.stop)
		default:
			w.cutDivider(w.anyDivider(), s.down)
		}
		w.pause(time.Duration(w.rng.Int64N(int64(sec))))
	}
}
