package wholecluster

import (
	"context"

	"pgregory.net/rapid"

	"dlm/client"
)

// In these steps a disk has less than the manual asks for, and files are not the cause. Locks must
// work nevertheless, because the log can reuse its space.

const (
	actCrowdDisks action = "let another program nearly fill every disk"
	actCycleLog   action = "take locks until the log has reused its space"
	actEnlarge    action = "enlarge every disk"
)

// drawScarcity draws the end of a storage plan, after all files are deleted.
func drawScarcity(t *rapid.T) []step {
	steps := []step{{action: actCrowdDisks}, {action: actCycleLog}}
	if oneOf(t, false, true) {
		steps = append(steps, drawStorageRestart(t), step{action: actCycleLog})
	}
	return append(steps, step{action: actEnlarge})
}

// crowdDisks leaves the space for a snapshot, and for the appends that are under way. That is
// mostly less than a server would like to keep for a restart.
func (w *world) crowdDisks(step) {
	for _, m := range w.fleet {
		m.dir.disk.leaveFree(storageSegment/4 + w.rng.Int64N(storageSegment/4))
	}
}

func (w *world) enlargeDisks(step) {
	for _, m := range w.fleet {
		m.dir.disk.leaveFree(16 * mib)
	}
	w.disturb(0)
}

// cycleLog fills four segments. Each request takes a sector of the log.
func (w *world) cycleLog(step) {
	const locks = 4 * storageSegment / (2 * 4 * kib)
	w.awaitRecovery()
	c := w.dial(w.opsHost, w.listed.Load().addresses...)
	defer c.Leave()
	err := w.call(locks*w.lockLimit(), func(ctx context.Context) error {
		session, err := c.OpenSession(ctx, client.WithTTL(holderTTL))
		for i := 0; i < locks && err == nil; i++ {
			err = w.lockOnce(ctx, session)
			_ = sleep(ctx, 20*ms)
		}
		return err
	})
	if err != nil {
		w.ledger.fail("locks stop although the log can reuse its space: %v", err)
	}
}
