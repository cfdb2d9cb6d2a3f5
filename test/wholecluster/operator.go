package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"dlm/client"
)

// repairDelay is how long the operator takes to react to a server that refuses its directory.
const repairDelay = 2500 * time.Millisecond

// enlist puts a machine into service.
func (w *world) enlist(m *machine) *machine {
	m.called = true
	w.fleet = append(w.fleet, m)
	w.publish()
	return m
}

// retire switches a machine off for good.
func (w *world) retire(m *machine) {
	w.trace.printf("operator", "retires %s", m.name)
	m.enabled, m.retiring = false, false
	w.takeDown(m, powerOff)
	if slices.Contains(w.fleet, m) {
		w.fleet = w.others(m)
		w.publish()
	}
}

// start has the supervisor run the server from the next tick on.
func (w *world) start(m *machine, f flags) {
	m.flags, m.enabled, m.startAt = f, true, time.Time{}
}

// stop ends the servers on some machines. After a power-off the hosts stay silent until boot.
func (w *world) stop(how stopKind, machines ...*machine) (boot func()) {
	var heals []func()
	for _, m := range machines {
		w.trace.printf("operator", "stops %s: %s", m.name, how)
		m.enabled = false
		if how != sigterm {
			heals = append(heals, w.takeDown(m, how))
		} else if m.process != nil {
			m.process.cancel()
		}
	}
	w.await(func() error {
		for _, m := range machines {
			if m.process != nil {
				return fmt.Errorf("%s does not stop", m.name)
			}
		}
		return nil
	})
	return func() {
		for _, heal := range heals {
			heal()
		}
	}
}

// cycle stops a machine as a step says, changes something while it is down, and starts it again.
func (w *world) cycle(s step, m *machine, change func()) {
	boot := w.stop(s.stop, m)
	change()
	w.pause(s.down)
	boot()
	if s.stop == powerOff && s.down > 0 {
		w.pause(linkDelay + tick) // the network is up before the service
	}
	w.start(m, s.flags)
}

// ask runs an operator's command against some machines.
func (w *world) ask(machines []*machine, command func(context.Context, *client.Client) error) error {
	return w.askFor(2*time.Second+20*w.plan.rtt, machines, command)
}

func (w *world) askFor(timeout time.Duration, machines []*machine, command func(context.Context, *client.Client) error) error {
	var servers []string
	for _, m := range machines {
		servers = append(servers, withPort(m.host.ip))
	}
	return w.call(timeout, func(ctx context.Context) error {
		c := w.dial(w.opsHost, servers...)
		defer c.Leave()
		err := command(ctx, c)
		if err != nil {
			w.trace.printf("operator", "%v", err)
			_ = sleep(ctx, 500*time.Millisecond)
		}
		return err
	})
}

// settle repairs what servers complain of, and waits until the members are exactly the machines in
// service. The operator does this before every risky action, so that no plan destroys a quorum of
// directories. Faults may still be active afterwards.
func (w *world) settle() {
	w.await(func() error {
		for _, m := range w.fleet {
			w.repair(m)
		}
		for _, m := range w.fleet {
			if m.dir.defect != "" {
				return fmt.Errorf("%s keeps a directory that is %s", m.name, m.dir.defect)
			}
			if !m.dir.wasReady {
				return fmt.Errorf("%s has never been ready", m.name)
			}
		}
		err := w.checkMembers()
		if err != nil {
			w.pause(500 * time.Millisecond)
		}
		return err
	})
}

// checkMembers compares the leader's list of members with the machines in service.
func (w *world) checkMembers() error {
	var members []client.MemberInfo
	err := w.ask(w.fleet, func(ctx context.Context, c *client.Client) (err error) {
		members, err = c.Members(ctx)
		return err
	})
	if err != nil {
		return err
	}
	voters := 0
	for _, info := range members {
		id := fmt.Sprintf("%x", info.GetMember().GetId())
		i := slices.IndexFunc(w.fleet, func(m *machine) bool { return m.dir.id.member == id })
		if i < 0 || info.GetLeaving() || info.GetMember().GetAddress() != w.address(w.fleet[i]) {
			return fmt.Errorf("the cluster still lists %s as member %s at %s", info.GetMember().GetName(), id, info.GetMember().GetAddress())
		}
		if info.GetVotes() {
			voters++
		}
		if info.GetLeads() {
			w.leader = w.fleet[i]
		}
	}
	if want := (min(len(w.fleet), 5) - 1) | 1; len(members) != len(w.fleet) || voters != want {
		return fmt.Errorf("%d machines, but %d members and %d voters", len(w.fleet), len(members), voters)
	}
	w.redundant, w.grown = voters >= 3, w.grown || len(members) > 1
	return nil
}

// repair follows the advice of a server that refuses its directory: it restarts the server with
// --rejoin, or wipes the directory. Where --rejoin is set and has to work, it does nothing.
func (w *world) repair(m *machine) {
	d := m.dir
	if d.refused.IsZero() || time.Since(d.refused) < repairDelay {
		return
	}
	canRejoin := slices.Contains([]defect{rolledBack, corrupted, removed, foreign}, d.defect) && (d.stray == nil || !d.stray.excused)
	if canRejoin && m.flags.rejoin && !w.joinsOnlyAnOutsider(m) {
		return
	}
	w.disturb(0)
	w.kill(m)
	if canRejoin && w.rng.IntN(2) == 0 {
		w.trace.printf("operator", "adds --rejoin on %s", m.name)
		w.start(m, flags{join: joinAll, rejoin: true})
		return
	}
	w.trace.printf("operator", "wipes %s", m.name)
	m.dir = w.emptyDir()
	w.start(m, flags{join: joinAll})
}

// joinsOnlyAnOutsider reports whether a machine's --join names one server, which was removed too.
func (w *world) joinsOnlyAnOutsider(m *machine) bool {
	targets := w.joinTargets(m)
	return m.flags.join == joinOne && len(targets) == 1 && targets[0].dir.defect == removed
}

// calm waits until no fault is active, and all members have been ready and in touch for a while.
func (w *world) calm() {
	w.pause(time.Until(w.healed))
	w.settle()
	w.awaitSteady(w.fleet)
}

func (w *world) awaitSteady(machines []*machine) {
	since := time.Now()
	w.await(func() error {
		for _, m := range machines {
			if !m.ready() {
				since = time.Now()
				return fmt.Errorf("%s is not ready", m.name)
			}
		}
		if time.Since(since) < linkDelay+tick {
			return errors.New("the members do not stay ready")
		}
		return nil
	})
}

func (w *world) awaitReady(m *machine) {
	w.await(func() error {
		if !m.ready() {
			return fmt.Errorf("%s is not ready", m.name)
		}
		return nil
	})
	w.observe(m)
}

// awaitLease waits until some lock is held for good, so that a second cluster can be caught.
func (w *world) awaitLease() {
	w.await(func() error {
		if _, ok := w.ledger.newestLease(); !ok {
			return errors.New("no lock is granted")
		}
		return nil
	})
}
