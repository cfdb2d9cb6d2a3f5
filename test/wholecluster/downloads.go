package wholecluster

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"pgregory.net/rapid"
)

const (
	actReturnLate action = "restart a quorum from snapshots, and one member after the log has been compacted"

	lostNothing  variant = "from a copy of the same age" // actReturnLate
	lostAppend   variant = "from a copy with a lost append"
	lostCreation variant = "from a copy with a lost file"
	lostDeletion variant = "from a copy with a lost deletion"
)

// downloadPlanOf returns the download plan of a seed.
func downloadPlanOf(seed int) plan { return example(drawDownloadPlan, seed) }

// drawDownloadPlan draws rollbacks after which only a download can bring one member up to date.
func drawDownloadPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 150*ms), uptime: 10 * time.Minute, snapshotBytes: 16 * kib}
	p.steps = []step{{action: actGrow, count: oneOf(t, 3, 3, 3, 5), flags: flags{join: joinAll}}}
	for range oneOf(t, 1, 2) {
		p.steps = append(p.steps, step{
			action: actReturnLate, variant: oneOf(t, lostAppend, lostAppend, lostCreation, lostDeletion, lostNothing),
			machine: drawMachine(t), grants: oneOf(t, 60, 100), faults: drawFaults(t, oneOf(t, 0, 0, 1, 2)),
		})
	}
	return p
}

// returnLate rolls the cluster back. One machine boots only when the others can no longer compare
// its log with theirs. It is fenced, or else it must end up with the cluster's files.
func (w *world) returnLate(s step) {
	w.calm()
	late := w.pick(s.machine)
	older := w.others(late)
	shared, created := fmt.Sprint("shared-", w.rng.Uint32()), fmt.Sprint("created-", w.rng.Uint32())
	w.extendFiles(shared)
	copies := w.copySettled()
	if s.variant != lostNothing {
		w.changeUnrecorded(s.variant, shared, created)
		copies[late] = w.copySettled()[late]
		copies[late].defect = rolledBack
	}

	boot := w.stop(powerOff, w.fleet...)
	w.pause(6 * time.Second) // the applications' leases expire
	w.ledger.forgetHolds()
	for _, m := range w.fleet {
		m.dir = copies[m]
	}
	boot()
	w.startAll(older)
	w.extendFiles(shared, created, shared)
	w.takeLeases(older, s.grants)

	w.start(late, late.flags)
	w.inject(s)
	w.awaitFencedOrReady(late)
	w.calm()
	for _, m := range w.fleet {
		w.await(func() error { return w.checkFilesOn(m) })
	}
}

// appendSize draws sizes that often make two histories of a file equally long.
func (w *world) appendSize() int64 {
	return []int64{104, 8 * kib, 8 * kib, 16 * kib, 96 * kib}[w.rng.IntN(5)]
}

func (w *world) extendFiles(names ...string) {
	w.withWriter(true, func(k *writer) {
		for _, name := range names {
			_ = k.extend(name, w.appendSize()) // a judged writer reports its own failures
		}
	})
}

// copySettled copies the directories of the running machines, once each has stored the last commit.
func (w *world) copySettled() map[*machine]*directory {
	w.pause(2*time.Second + 4*w.plan.rtt)
	copies := map[*machine]*directory{}
	for _, m := range w.fleet {
		copies[m] = w.copyDir(m.dir, "")
	}
	return copies
}

// changeUnrecorded changes a file without telling the catalog, because the rollback will undo it.
func (w *world) changeUnrecorded(v variant, shared, created string) {
	lost := bytes.Repeat([]byte("x"), int(w.appendSize()))
	created = []string{created, "lost"}[w.rng.IntN(2)] // the cluster gives its ID to this name, or to another
	w.withWriter(true, func(k *writer) {
		w.await(func() error {
			return k.call(k.lockLimit(), func(ctx context.Context) (err error) {
				switch v {
				case lostAppend:
					_, err = k.lock.Append(ctx, shared, lost)
				case lostCreation:
					_, err = k.lock.Append(ctx, created, lost)
				case lostDeletion:
					err = k.lock.Delete(ctx, shared)
				}
				return err
			})
		})
	})
}

// awaitFencedOrReady waits for a member's verdict on its directory. One that has caught up counts as
// sound from then on, and its files are judged like the others'.
func (w *world) awaitFencedOrReady(m *machine) {
	d := m.dir
	w.await(func() error {
		if d.refused.IsZero() && !m.ready() {
			return fmt.Errorf("%s is neither fenced nor ready", m.name)
		}
		return nil
	})
	if d.refused.IsZero() {
		d.defect = ""
		w.count("downloads: late members that catch up")
	}
}
