package wholecluster

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"pgregory.net/rapid"

	"dlm/client"
)

const (
	actOutage action = "take voters out of service"

	afterCutLink  variant = "with their site, whose link to another site has been cut"
	inTurns       variant = "for minutes, and others as they return"
	untilRemoved  variant = "until they are removed, and then a third one"
	withoutDanger variant = "for minutes, while four others run"
	briefly       variant = "several times for seconds, beside a spare"

	partitioned stopKind = "partition" // only for actOutage
)

// outagePlanOf returns the outage plan of a seed.
func outagePlanOf(seed int) plan { return example(drawOutagePlan, seed) }

// drawOutagePlan draws five voters, of which step.count are away. step.down is the length of that
// outage, or of the cut that precedes it. The step's faults begin when the voters return.
func drawOutagePlan(t *rapid.T) plan {
	p := plan{
		rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute,
		snapshotBytes: oneOf[uint64](t, 0, 16<<10),
	}
	machines := 5
	outage := step{
		action: actOutage, variant: oneOf(t, afterCutLink, afterCutLink, inTurns, untilRemoved, withoutDanger, briefly),
		machine: oneOf(t, leader, leader, 0, 1, 2, 3), count: 2, stop: oneOf(t, sigterm, sigkill, powerOff, partitioned),
		wiped: oneOf(t, 0, 0, 1, 2), down: oneOf(t, 135*sec, 135*sec, 70*sec, 200*sec),
	}
	switch outage.variant {
	case afterCutLink:
		outage.sites = oneOf(t, []int{2, 2, 1}, []int{2, 2, 1}, []int{2, 1, 2}, []int{1, 2, 2})
		outage.count = outage.sites[0]
	case untilRemoved:
		outage.wiped = outage.count
	case briefly:
		outage.down = oneOf(t, 2*sec, 5*sec)
		machines = 6
	case withoutDanger:
		outage.count = oneOf(t, 1, 2)
		machines = 4 + outage.count
	}
	for range oneOf(t, 0, 1, 2) {
		outage.faults = append(outage.faults, fault{
			kind: oneOf(t, faultKinds...), machine: oneOf(t, leader, 0, 1, 2, 3, 4),
			after: oneOf(t, 0, 300*ms, sec, 2*sec), lasts: oneOf(t, 500*ms, 4*sec),
		})
	}
	p.steps = []step{{action: actGrow, count: machines, flags: flags{join: joinAll}}, outage}
	return p
}

// outage requires that locks are granted whenever a quorum is connected. That five members vote in the
// end is left to checkProgress.
func (w *world) outage(s step) {
	w.calm()
	if s.variant == briefly {
		w.pause(15 * sec) // a member that joined early but caught up late takes its vote after 10 s
		w.calm()
	}
	voters := w.listVoters(w.fleet)
	first := w.pick(s.machine)
	others := w.shuffled(without(voters, first))
	away := append([]*machine{first}, others[:s.count-1]...)
	running := w.shuffled(w.allBut(away))

	var bringBack func()
	switch s.variant {
	case afterCutLink:
		bringBack = w.loseSite(s, away, running[:s.sites[1]])
	case inTurns:
		bringBack = w.takeAway(s.stop, away...)
		w.watchVoters(running, voters, s.down)
		away = running[:s.count]
		bringOthersBack := w.takeAway(powerOff, away...)
		bringBack()
		bringBack = bringOthersBack
		w.awaitGrant()
	case untilRemoved:
		bringBack = w.takeAway(s.stop, away...)
		w.watchVoters(running, voters, s.down)
		w.removeDead(running, away)
		w.failAnother(running[0])
	case withoutDanger:
		bringBack = w.takeAway(s.stop, away...)
		w.watchVoters(running, w.fleet, s.down)
		w.failAnother(running[0])
	case briefly:
		for range 4 {
			w.after(s.down, w.takeAway(s.stop, away...))
			w.watchVoters(running, voters, s.down+10*sec)
			w.calm()
		}
		bringBack = w.takeAway(s.stop, away...)
	}

	for _, m := range away[:min(s.wiped, s.count)] {
		w.kill(m)
		m.dir, m.flags = w.emptyDir(), flags{join: joinAll}
	}
	bringBack()
	w.inject(s)
}

// loseSite cuts the link between two sites, and later takes the first away. The third site reaches
// both, so a quorum is connected at all times, and a holder must keep its lock.
func (w *world) loseSite(s step, site, farSite []*machine) (bringBack func()) {
	holder, own := w.newWorker("holder"), w.socketsOn(w.appHost)
	w.running.Go(func() { w.hold(holder, own, w.listed.Load().addresses, false) })
	defer w.lossesAllowed.Store(true)
	w.pause(holderTTL)

	heals := w.cutBetween(site, farSite)
	w.pause(s.down)
	w.awaitGrant()
	restart := w.takeAway(s.stop, site...)
	w.pause(holderTTL)
	w.awaitGrant()
	return func() {
		for _, heal := range heals {
			heal()
		}
		restart()
	}
}

// cutBetween cuts all links between two groups of machines.
func (w *world) cutBetween(these, those []*machine) (heals []func()) {
	for _, a := range these {
		for _, b := range those {
			w.trace.printf("fault", "%s: cut off from %s", a.name, b.name)
			heals = append(heals, w.net.cut(a.host, b.host))
		}
	}
	return heals
}

// takeAway stops machines or cuts them off from all others, until bringBack is called.
func (w *world) takeAway(how stopKind, machines ...*machine) (bringBack func()) {
	var heals []func()
	if how == partitioned {
		heals = w.cutBetween(machines, w.allBut(machines))
	} else {
		heals = append(heals, w.stop(how, machines...))
	}
	return func() {
		for _, heal := range heals {
			heal()
		}
		for _, m := range machines {
			w.start(m, m.flags)
		}
	}
}

// allBut returns the machines in service except the given ones.
func (w *world) allBut(machines []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(w.fleet), func(m *machine) bool { return slices.Contains(machines, m) })
}

// shuffled puts machines in a random order, in place.
func (w *world) shuffled(machines []*machine) []*machine {
	w.rng.Shuffle(len(machines), reflect.Swapper(machines))
	return machines
}

// removeDead removes members one after the other, as dlm members advises.
func (w *world) removeDead(asked, dead []*machine) {
	for _, m := range dead {
		id, _ := strconv.ParseUint(m.dir.id.member, 16, 64)
		w.await(func() error {
			return w.ask(asked, func(ctx context.Context, c *client.Client) error {
				return c.RemoveMember(ctx, id, "the operator")
			})
		})
	}
}

// failAnother requires that locks are granted without one more member. That member returns at once,
// or only after those that are away.
func (w *world) failAnother(m *machine) {
	w.pause(2 * sec) // the last change may still be in its joint configuration
	bringBack := w.takeAway(powerOff, m)
	w.awaitGrant()
	down := time.Duration(w.rng.IntN(2)) * 20 * sec
	w.disturb(down)
	w.after(down, bringBack)
}

// awaitGrant requires that an application gets a lock.
func (w *world) awaitGrant() {
	since := time.Now()
	w.await(func() error {
		if service := w.apps[0]; !service.progressedSince(since) {
			return fmt.Errorf("%s gets no lock although a quorum is connected", service.name)
		}
		return nil
	})
	w.count("outages: failures tolerated")
}

// watchVoters requires for some time that five members vote, and only eligible ones.
func (w *world) watchVoters(asked, eligible []*machine, d time.Duration) {
	for end := time.Now().Add(d); !due(end); w.pause(min(5*sec, time.Until(end))) {
		voters := w.listVoters(asked)
		if len(voters) != 5 {
			w.ledger.fail("wrong demotion: only %d members vote", len(voters))
		}
		for _, m := range voters {
			if !slices.Contains(eligible, m) {
				w.ledger.fail("early demotion: the spare %s has taken a vote in a brief outage", m.name)
			}
		}
	}
}

// listVoters asks some machines for the voters, and requires that all machines are still members.
func (w *world) listVoters(asked []*machine) (voters []*machine) {
	var members []client.MemberInfo
	w.await(func() error {
		return w.ask(asked, func(ctx context.Context, c *client.Client) (err error) {
			members, err = c.Members(ctx)
			return err
		})
	})
	for _, m := range w.fleet {
		i := slices.IndexFunc(members, func(info client.MemberInfo) bool { return info.GetMember().GetName() == m.name })
		if i < 0 {
			w.ledger.fail("member lost: %s is no longer listed, and nobody has removed it", m.name)
		} else if members[i].GetVotes() {
			voters = append(voters, m)
		}
	}
	return voters
}
