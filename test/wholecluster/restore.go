package wholecluster

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/core"
	"dlm/replica"
	"dlm/replica/backup"
	"dlm/wal"
)

const (
	// runningJob is the lock of a job that outlives its cluster, and runningJobTTL is the longest TTL in use.
	runningJob    = "running-job"
	runningJobTTL = 20 * sec
)

// restore replaces the cluster by a new one, from a backup or from one member's directory.
func (w *world) restore(s step) { w.restoreWith(s, nil) }

// waitChoice returns the --wait with which the operator's command has succeeded, given the backup and
// the directory of the member that survives.
type waitChoice func(backup []byte, survivor *directory) time.Duration

// restoreWith waits for the longest TTL if choose is nil. Otherwise the backup knows the running job.
func (w *world) restoreWith(s step, choose waitChoice) {
	w.settle()
	if choose != nil {
		w.takeRunningJob(w.leader)
	}
	data := w.backUp()
	w.pause(2 * time.Second) // these grants are not in the backup
	hasty := s.variant == besideHolders || s.variant == recoverBesideHolders
	var how core.Rebirth
	if hasty && choose == nil {
		w.takeRunningJob(w.leader)
		how.QuietFor = runningJobTTL
	}
	boot := w.stop(s.stop, w.fleet...)
	first := w.pick(s.machine)
	if s.flags.join == joinOne {
		first = w.fleet[0]
	}
	survivor := w.next(first).dir
	if choose != nil {
		how.QuietFor = choose(data, first.dir)
	}
	if s.variant == recoverBesideHolders {
		data, how.Former = w.survive(first.dir)
	}
	w.pause(s.down + w.plan.rtt)
	if hasty {
		w.ledger.forgetLeases()
	} else {
		w.ledger.forgetHolds()
	}
	w.cluster, w.redundant = "", false
	for _, m := range w.fleet {
		m.dir = w.emptyDir()
		w.start(m, s.flags)
	}
	first.dir = w.restoredDir(data, how)
	w.start(first, flags{})
	boot()
	w.inject(s)
	if hasty {
		w.disturb(time.Until(w.healed) + runningJobTTL) // a restart repeats the wait
		w.advance()                                     // an earlier request would be excused
		w.takeRunningJob(first)
	}
	w.awaitLease()
	if s.variant == oldMemberReturns { // it lists the new members' addresses as those of its own
		w.settle()
		ghost := w.newMachine(survivor)
		w.start(ghost, flags{join: s.flags.join})
		w.pause(4*time.Second + 10*w.plan.rtt)
		w.retire(ghost)
	}
}

// takeRunningJob acquires that lock through one server, for a job that works until its lease expires.
func (w *world) takeRunningJob(m *machine) {
	h := w.newHTTPCaller(m)
	defer h.client.CloseIdleConnections()
	w.await(func() error {
		return w.call(time.Minute, func(ctx context.Context) error {
			r := w.ledger.request("a job via "+m.name, runningJob)
			a, status := h.post(ctx, runningJob+"/acquire", fmt.Sprintf(`{"ttl": "%v", "wait": 0}`, runningJobTTL))
			if status != http.StatusOK {
				_ = sleep(ctx, 500*ms)
				return fmt.Errorf("%s answers an acquire with status %d", m.name, status)
			}
			w.ledger.granted(r, a.Token, func() bool { return !due(a.heldUntil(r)) })
			return nil
		})
	})
}

func (w *world) backUp() []byte {
	var data bytes.Buffer
	w.await(func() error {
		data.Reset()
		return w.ask(w.fleet, func(ctx context.Context, c *client.Client) error { return c.Backup(ctx, &data, 0) })
	})
	return data.Bytes()
}

// survive reads a stopped member's directory as dlm members recover does.
func (w *world) survive(d *directory) (data []byte, former *dlmv1.Former) {
	store, held, err := wal.Open(d.disk.sim.FS(), dataDir, wal.Options{SegmentBytes: 64 << 10})
	check(err)
	s, err := replica.Survive(held)
	check(err)
	check(s.Backup(store, func(b []byte) error {
		data = append(data, b...)
		return nil
	}))
	check(store.Close())
	id := held.Identity
	return data, &dlmv1.Former{ClusterId: id.ClusterID[:], Survivor: id.MemberID, Members: s.Core.Members().GetMembers()}
}

// restoredDir does what dlm restore does, which itself writes to the real file system only.
func (w *world) restoredDir(data []byte, how core.Rebirth) *directory {
	d := w.emptyDir()
	how.WallMillis = uint64(time.Now().UnixMilli())
	target := backup.Target{MemberID: w.rng.Uint64() | 1, Rebirth: how}
	for i := range target.ClusterID {
		target.ClusterID[i] = byte(w.rng.Uint32())
	}
	r, err := backup.NewReader(bytes.NewReader(data))
	if err == nil {
		_, err = backup.Restore(d.disk.sim.FS(), dataDir, r, target)
	}
	if err != nil {
		w.ledger.fail("a backup cannot be restored: %v", err)
	}
	return d
}
