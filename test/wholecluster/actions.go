package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"dlm/client"
	"dlm/core"
)

// procedures holds what the operator does for each action. Each with faults calls inject once. Most return
// without waiting for the outcome, so their faults reach into the next step.
var procedures = map[action]func(*world, step){
	actGrow:      (*world).grow,
	actBootstrap: (*world).bootstrap,
	actRestart:   (*world).restart,
	actAdd:       (*world).add,
	actRemove:    (*world).remove,
	actWipe:      (*world).wipe,
	actReplace:   (*world).replace,
	actRollBack:  (*world).rollBack,
	actCorrupt:   (*world).corrupt,
	actClone:     (*world).clone,
	actMove:      (*world).move,
	actMisjoin:   (*world).misjoin,
	actRestore:   (*world).restore,
	actReroute:   (*world).reroute,

	actStartHolders: (*world).startHolders,
	actPauseLeader:  (*world).pauseLeader,
	actKillLeader:   (*world).killLeader,
	actOverload:     (*world).overload,
	actOverfill:     (*world).overfill,
	actStarve:       (*world).starve,

	actRotateSecret: (*world).rotateSecret,
	actOutage:       (*world).outage,

	actBootstrapCopies: (*world).bootstrapCopies,
	actAddCopies:       (*world).addCopies,

	actForgetVolume:   (*world).forgetVolume,
	actBootstrapSpare: (*world).bootstrapSpare,
	actBootstrapList:  (*world).bootstrapList,

	actRevertAll: (*world).revertAll,
	actSetClocks: (*world).setClocks,

	actStartJobs:      (*world).startJobs,
	actCutJobs:        (*world).cutJobs,
	actPauseJob:       (*world).pauseJob,
	actIsolateJob:     (*world).isolateJob,
	actRevertUnderJob: (*world).revertUnderJobs,
	actFailUnderJobs:  (*world).failUnderJobs,

	actStartDividing: (*world).startDividing,
	actChangeWorkers: (*world).changeWorkers,
	actUpsetWorkers:  (*world).upsetWorkers,
	actSickenWorkers: (*world).sickenWorkers,

	actStartCallers:   (*world).startCallers,
	actDisturbCallers: (*world).disturbCallers,
	actCheckFile:      (*world).checkFile,

	actReturnLate: (*world).returnLate,

	actTrustIssuer:    (*world).trustIssuer,
	actStartTenants:   (*world).startTenants,
	actUpsetTokens:    (*world).upsetTokens,
	actStopServers:    (*world).stopUnderTenants,
	actServeQueue:     (*world).serveQueue,
	actChangePlatform: (*world).changePlatform,

	actStartSchedule:   (*world).startSchedule,
	actDisturbSchedule: (*world).disturbSchedule,
	actFillHistory:     (*world).fillHistory,
	actCheckHistory:    (*world).checkHistory,

	actStartReaders: (*world).startFileReaders,
	actStore:        (*world).store,
	actDelete:       (*world).deleteFiles,
	actCheckFiles:   (*world).checkFiles,

	actCrowdDisks: (*world).crowdDisks,
	actCycleLog:   (*world).cycleLog,
	actEnlarge:    (*world).enlargeDisks,
}

func (w *world) grow(s step) {
	first := w.enlist(w.newMachine(w.emptyDir()))
	w.startAlone(first)
	w.stop(sigterm, first)
	w.image = w.copyDir(first.dir, imaged)
	w.start(first, flags{})
	w.startApps()
	w.awaitLease()
	if s.variant == afterWork {
		w.grantLocks(first, 40)
	}
	for range s.count - 1 {
		w.start(w.enlist(w.newMachine(w.emptyDir())), s.flags)
	}
	w.inject(s)
}

// startAlone starts an empty server without --join, and makes it a cluster of its own.
func (w *world) startAlone(m *machine) {
	w.start(m, flags{})
	w.await(func() error {
		if m.ready() {
			return nil
		}
		return errors.Join(fmt.Errorf("%s is not ready", m.name), w.tryBootstrap(m, 0))
	})
	w.observe(m)
}

// grantLocks has one server grant locks that nobody else asks for.
func (w *world) grantLocks(m *machine, n int) {
	h := w.newHTTPCaller(m)
	defer h.client.CloseIdleConnections()
	w.await(func() error {
		return w.call(time.Minute, func(ctx context.Context) error {
			for ; n > 0; n-- {
				if _, status := h.post(ctx, fmt.Sprint("own-", n, "/acquire"), `{"ttl": "1h", "wait": 0}`); status != http.StatusOK {
					return fmt.Errorf("%s answers an acquire with status %d", m.name, status)
				}
			}
			return nil
		})
	})
}

func (w *world) bootstrap(s step) {
	for range s.count {
		w.start(w.enlist(w.newMachine(w.emptyDir())), s.flags)
	}
	w.startApps()
	w.pause(time.Second)
	w.inject(s)
	m := w.pick(s.machine)
	if s.variant == twoAtOnce {
		c := w.dial(w.opsHost, withPort(w.next(m).host.ip))
		w.running.Go(func() {
			defer c.Leave()
			ctx, cancel := context.WithTimeout(w.ctx, 5*time.Second)
			defer cancel()
			_, _ = c.Bootstrap(ctx, "a second operator", 0)
		})
	}
	w.await(func() error {
		if err := w.tryBootstrap(m, 0); w.cluster == "" {
			return errors.Join(errors.New("no cluster is bootstrapped"), err)
		}
		return nil
	})
	_ = w.tryBootstrap(w.next(m), 0) // as a script that runs on every machine does
	w.awaitLease()
}

// tryBootstrap runs dlm members bootstrap. The checkers judge whether it should have succeeded.
func (w *world) tryBootstrap(m *machine, expect int) error {
	const listening = 4 * time.Second // a new server without --join first waits for members
	return w.askFor(listening+2*time.Second+20*w.plan.rtt, []*machine{m}, func(ctx context.Context, c *client.Client) error {
		_, err := c.Bootstrap(ctx, "the operator", expect)
		return err
	})
}

// restart does not wait for the cluster to settle, so it can interrupt the previous step.
func (w *world) restart(s step) {
	m := w.pick(s.machine)
	if m.dir.defect != "" || m.dir.id == (identity{}) {
		s.flags = m.flags
	}
	w.inject(s)
	w.cycle(s, m, func() {})
}

// secretFiles are the contents of the peer secret's file before a rotation, and after each step.
var secretFiles = []string{
	"the-first-peer-secret",
	"the-first-peer-secret\nthe-second-peer-secret",
	"the-second-peer-secret\nthe-first-peer-secret",
	"the-second-peer-secret",
}

// rotateSecret is a rolling restart with the next file. All members must be healthy after each
// restart, so those in neighbouring steps have to authenticate each other.
func (w *world) rotateSecret(s step) {
	w.settle()
	w.inject(s)
	m := w.pick(s.machine)
	for range w.fleet {
		w.cycle(s, m, func() { m.secret++ })
		w.awaitReady(m)
		w.settle()
		m = w.next(m)
	}
}

func (w *world) add(s step) {
	w.settle()
	m := w.newMachine(w.emptyDir())
	switch s.variant {
	case recycledIP:
		w.addDuringReboot(s, m)
		return
	case firstStart, usedAlone:
		w.startAlone(m)
		defect := foreign
		if s.variant == usedAlone {
			w.grantLocks(m, 1)
			defect = foreignGrants
		}
		w.stop(sigterm, m)
		m.dir.defect = defect
	case fromImage:
		m.dir = w.copyDir(w.image, imaged)
	case fromBackup:
		m.dir = w.restoredDir(w.backUp(), core.Rebirth{})
		m.dir.defect = restored
	}
	if s.variant != "" {
		m.dir.stray = &stray{exception: joinUnreachable}
	}
	w.inject(s)
	w.start(w.enlist(m), s.flags)
}

// addDuringReboot gives a new machine the IP address of a member, which returns at another one.
func (w *world) addDuringReboot(s step, m *machine) {
	rebooting := w.pick(s.machine)
	boot := w.stop(sigkill, rebooting)
	w.net.swap(rebooting.host, m.host)
	w.inject(s)
	w.start(w.enlist(m), flags{join: joinAll})
	w.pause(20 * time.Second)
	boot()
	w.start(rebooting, flags{join: joinAll})
}

// remove removes members at the same time, while clients read.
func (w *world) remove(s step) {
	w.settle()
	w.redundant = len(w.fleet)-s.count >= 3
	leaving := []*machine{w.pick(s.machine)}
	for len(leaving) < s.count {
		leaving = append(leaving, w.next(leaving[len(leaving)-1]))
	}
	ids := map[uint64]*machine{}
	for _, m := range leaving {
		id, _ := strconv.ParseUint(m.dir.id.member, 16, 64)
		ids[id], m.dir.defect, m.retiring = m, removed, s.variant != keepRunning
		if m.retiring {
			m.flags.rejoin = false // or a reboot would bring it back, as the manual warns
		}
	}
	defer w.startReaders()()
	w.inject(s)
	w.await(func() error {
		return w.askFor(20*time.Second, w.fleet, func(ctx context.Context, c *client.Client) error {
			return removeAll(ctx, c, slices.Sorted(maps.Keys(ids)))
		})
	})
	w.await(func() error {
		for _, m := range leaving {
			if m.retiring {
				return fmt.Errorf("%s was removed and does not stop", m.name)
			}
		}
		return nil
	})
}

// removeAll removes members concurrently.
func removeAll(ctx context.Context, c *client.Client, ids []uint64) error {
	errs := make([]error, len(ids))
	var calls sync.WaitGroup
	for i, id := range ids {
		calls.Go(func() { errs[i] = c.RemoveMember(ctx, id, "the operator") })
	}
	calls.Wait()
	return errors.Join(errs...)
}

func (w *world) wipe(s step) {
	if s.variant == vanished || s.variant == bootstrapSpare {
		w.calm() // so that every member has a connection to lose
	} else {
		w.settle()
	}
	m := w.pick(s.machine)
	boot := func() {}
	if s.variant == coldStart {
		boot = w.stop(s.stop, w.others(m)...)
	}
	w.cycle(s, m, func() { m.dir = w.emptyDir() })
	w.inject(s)
	switch s.variant {
	case coldStart:
		w.pause(4 * time.Second)
		boot()
		for _, o := range w.others(m) {
			w.start(o, o.flags)
		}
	case bootstrapToo:
		expect := 0
		if w.dns.outdated() { // the names to join may lead to no member, as in shortDNSCounted
			expect = len(w.fleet)
		}
		w.bootstrapAlone(m, expect)
	case shortDNS:
		m.dir.defect, m.dir.stray = foreign, &stray{exception: nameOmitsPeers}
		w.excuse(m)
		w.dns.publish(w.zone([]*machine{m}))
		w.bootstrapAlone(m, 0)
	case bootstrapUnjoined:
		m.dir.defect, m.dir.stray = foreign, &stray{exception: silentPeers}
		w.excuse(m)
		w.bootstrapAlone(m, 0)
	case vanished: // a script bootstraps at every start, before any member can have dialed
		m.dir.defect, m.dir.stray = foreign, &stray{exception: silentPeers}
		_ = w.tryBootstrap(m, 0)
	case bootstrapSpare:
		spare := w.enlist(w.newMachine(w.emptyDir()))
		w.start(spare, flags{join: joinOneAndSelf})
		w.pause(2 * tick)
		_ = w.tryBootstrap(spare, 0)
	case shortDNSCounted:
		w.dns.publish(w.zone([]*machine{m}))
		w.bootstrapAlone(m, len(w.fleet))
	}
}

// bootstrapAlone tries to bootstrap on a machine that is cut off from the members for that time.
// DNS is complete again afterwards.
func (w *world) bootstrapAlone(m *machine, expect int) {
	defer w.publish()
	heals := w.begin(minority, m)
	_ = w.tryBootstrap(m, expect)
	for _, heal := range heals {
		heal()
	}
}

// replace is a rolling replacement of machines with local disks, which trusts readiness alone.
func (w *world) replace(s step) {
	w.settle()
	w.inject(s)
	m := w.pick(s.machine)
	for range s.count {
		w.cycle(s, m, func() { m.dir = w.emptyDir() })
		w.awaitReady(m)
		m = w.next(m)
	}
}

// rollBack reverts a member to a copy. In the variants with a member that is away, that member and
// the copy would be a quorum of three that has missed grants.
func (w *world) rollBack(s step) {
	w.calm()
	m := w.pick(s.machine)
	witnesses, away := w.others(m), w.next(m)
	if s.variant == memberAway || s.variant == witnessDies {
		w.stop(sigterm, away)
		witnesses = without(witnesses, away)
	}
	old := w.copyDir(m.dir, rolledBack)
	if s.variant != sameStart {
		w.stop(sigterm, m)
		w.start(m, m.flags)
	}
	w.awaitSteady(append(witnesses, m))
	w.cycle(s, m, func() { m.dir = old })
	w.inject(s)
	switch s.variant {
	case sameStart:
		w.giveUp(rollbackSameStart)
	case witnessDies:
		w.stop(sigkill, witnesses...)()
		w.start(away, away.flags)
		w.giveUp(rollbackNoWitness)
	case memberAway:
		w.await(func() error {
			if old.defect != "" && old.refused.IsZero() {
				return fmt.Errorf("%s is not fenced after a rollback", m.name)
			}
			return nil
		})
		w.pause(2 * restartDelay)
		w.stop(sigkill, witnesses...)()
		w.start(away, away.flags)
		w.pause(4 * time.Second)
		if len(w.fleet) == 3 {
			w.checkStillInPlace(m, old)
		}
		for _, o := range witnesses {
			w.start(o, o.flags)
		}
	}
}

func (w *world) corrupt(s step) {
	w.settle()
	m := w.pick(s.machine)
	w.cycle(s, m, func() {
		if err := m.dir.disk.corrupt(); err != nil {
			panic(err)
		}
		m.dir.defect = corrupted
	})
	w.inject(s)
}

// clone boots a copy of a running member at another address, and destroys it a little later.
func (w *world) clone(s step) {
	w.calm()
	original := w.pick(s.machine)
	c := w.newMachine(w.copyDir(original.dir, cloned))
	c.called, c.dir.id = true, identity{}
	w.pause(time.Second) // the original's log gets ahead of the copy
	w.twins = &twins{original: original, clone: c}
	w.inject(s)
	w.start(c, flags{join: s.flags.join})
	w.pause(4*time.Second + 10*w.plan.rtt)
	w.retire(c)
	w.twins = nil
}

func (w *world) move(s step) {
	w.settle()
	moved := []*machine{w.pick(s.machine)}
	if s.variant == swapTwo {
		moved = append(moved, w.next(moved[0]))
	}
	boot := w.stop(s.stop, moved...)
	w.inject(s)
	if s.variant == swapTwo {
		for _, m := range moved {
			w.kill(m)
		}
		w.net.swap(moved[0].host, moved[1].host)
		s.flags.join = joinAll
	} else {
		w.net.renumber(moved[0].host)
	}
	w.publish()
	w.pause(s.down)
	boot()
	for _, m := range moved {
		w.start(m, s.flags)
	}
}

// misjoin gives a member the address of an unused server that has the same secret. That must not
// stop the member, even if it is the only voter.
func (w *world) misjoin(s step) {
	w.settle()
	w.neighbour = w.newMachine(w.emptyDir())
	w.startAlone(w.neighbour)
	m := w.pick(s.machine)
	before := m.flags
	w.cycle(s, m, func() {})
	w.inject(s)
	w.pause(4*time.Second + 10*w.plan.rtt)
	w.stop(sigterm, m)
	w.start(m, before)
	w.retire(w.neighbour)
}
