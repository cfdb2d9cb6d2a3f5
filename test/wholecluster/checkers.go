package wholecluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"dlm/grpcserver"
	"dlm/wal"
)

// progressLimit is how long anything may take once the last fault has healed.
const progressLimit = 60 * time.Second

// disturb notes that the cluster is not expected to be healthy for the next d.
func (w *world) disturb(d time.Duration) {
	if t := time.Now().Add(d); t.After(w.healed) {
		w.healed = t
	}
}

// await lets time pass until a condition returns nil. Every wait of the operator goes through it,
// so each one checks progress.
func (w *world) await(condition func() error) {
	w.disturb(0)
	w.awaitSinceHealing(condition)
}

func (w *world) awaitSinceHealing(condition func() error) {
	for err := condition(); err != nil; err = condition() {
		if time.Since(w.healed) > progressLimit {
			w.ledger.fail("no progress %v after healing: %v", progressLimit, err)
		}
		w.advance()
	}
}

// checkProgress requires that every member is ready, and that every worker gets a lock again.
func (w *world) checkProgress() {
	w.planEnded.Store(true)
	w.pause(time.Until(w.healed))
	w.settle()
	since := time.Now()
	w.awaitSinceHealing(func() error {
		workers := slices.Clone(w.apps)
		for _, m := range w.fleet {
			if !m.ready() {
				return fmt.Errorf("%s is not ready", m.name)
			}
			workers = append(workers, m.process.caller)
		}
		for _, k := range workers {
			if !k.progressedSince(since) {
				return fmt.Errorf("%s gets no lock", k.name)
			}
		}
		return nil
	})
}

// checkServing judges a server that has begun to serve under an identity.
func (w *world) checkServing(m *machine, id identity) {
	d := m.dir
	if w.cluster == "" && m.called {
		w.cluster = id.cluster
	}
	joined := id.cluster == w.cluster && id != d.id && d.defect != cloned
	switch {
	case !m.called || w.unjudged:
	case id == d.id && !d.refused.IsZero():
		w.ledger.fail("fence forgotten: %s serves again from a directory that is %s", m.name, d.defect)
	case id.cluster != w.cluster && d.stray == nil:
		w.ledger.fail("second cluster: %s serves cluster %s beside %s", m.name, id.cluster, w.cluster)
	case joined && d.id != identity{}:
		w.checkRejoin(m)
	}
	if joined {
		*d = directory{disk: d.disk}
	}
	d.id = id
}

// checkRejoin judges a server that has put its directory aside and joined as a new member.
func (w *world) checkRejoin(m *machine) {
	w.count("rejoins")
	switch {
	case !m.flags.rejoin:
		w.ledger.fail("wrong rejoin: %s changed its identity without --rejoin", m.name)
	case m.dir.defect == "":
		w.ledger.fail("wrong rejoin: %s gave up a sound directory", m.name)
	case m.dir.defect == foreignGrants:
		w.ledger.fail("wrong rejoin: %s gave up a directory that is %s", m.name, m.dir.defect)
	}
}

// checkStillInPlace is for the end of a period in which the other members have had no quorum.
func (w *world) checkStillInPlace(m *machine, d *directory) {
	if d.defect == "" || len(d.disk.snapshotFiles()) == 0 {
		w.ledger.fail("wrong rejoin: %s gave up its directory while the others had no quorum", m.name)
	}
}

// checkExit judges a server that has ended by itself. Only a defective directory is a reason for
// that: neither a clone nor another cluster may stop a sound member of a redundant cluster.
func (w *world) checkExit(m *machine, err error) {
	d := m.dir
	fenced := errors.Is(err, grpcserver.ErrFenced)
	switch {
	case !m.enabled || !m.called || w.unjudged:
	case fenced && d.defect != "", d.defect == corrupted && errors.As(err, new(*wal.DamageError)):
		if d.refused.IsZero() {
			d.refused = time.Now()
			w.count("refused directories: " + string(d.defect))
		}
	case fenced && w.mayYieldToCopy(m):
		w.giveUp(originalUnreachable)
	case fenced && w.mayYieldToUsedStray(m):
		w.giveUp(twoUsedServers)
	case fenced:
		w.ledger.fail("wrongly fenced: %s has a sound directory: %v", m.name, err)
	default:
		w.ledger.fail("unexpected exit: %s: %v", m.name, err)
	}
}
