package sim

import (
	"slices"
	"time"

	"dlm/netsim"
	"dlm/sim/plan"
)

// survivesFailover is the TTL of a session that must live through the loss of a leader (L4): an election, votes that are split, and a client
// that has to find out and to connect anew fit into what is left of its lease.
const survivesFailover = 3 * time.Second

// exit is how a leader goes. The others are told at once that its process is gone, or have to find out.
type exit int

const (
	exitCrash exit = iota // the process dies
	exitPower             // the machine is switched off
	exitStall             // the process stands still
	exitStop              // the process is asked to stop, and hands over
	exitDisk              // its disk stands still, and it hands over
	exitWish              // an operator names its successor
	exits
)

var exitNames = [exits]string{"killed", "switched off", "frozen", "stopped", "left by its disk", "told to hand over"}

// successions is how long it may take until the next one leads, in a healed world with all members
// well, from when the leader was heard last: a fixed time and a number of round trips. An election
// takes three: the pre-vote, the vote, and the new leader's first entry.
var successions = [exits]struct{ fixed, roundTrips time.Duration }{
	exitCrash: {100 * time.Millisecond, 7},
	exitPower: {650 * time.Millisecond, 7},
	exitStall: {650 * time.Millisecond, 7},
	exitStop:  {150 * time.Millisecond, 7},
	exitDisk:  {700 * time.Millisecond, 7},
	exitWish:  {300 * time.Millisecond, 7},
}

func (w *World) succession(how exit) time.Duration {
	roundTrip := w.geography.Longest()
	if w.geography.Bandwidth == plan.ThinLink {
		roundTrip += 50 * time.Millisecond // even small messages take time
	}
	return successions[how].fixed + successions[how].roundTrips*roundTrip
}

// busyDisks is how long the disks may stand still while an operator's successor is elected: it is late, and must lead all the same.
const busyDisks = 100 * time.Millisecond

// killLeaders lets whoever leads go again and again, though nothing else is wrong any more, and has a follower believe that it did. It
// returns when the last one is back.
func (w *World) killLeaders() (end time.Duration) {
	const times = 3
	rng, every := netsim.NewRNG(w.plan.Seed, plan.StreamCalm, 1), w.plan.Config.CalmKills
	at := w.sim.Now() + every/2
	for range times {
		how, back := exit(rng.IntN(int(exits))), rng.Between(10*time.Millisecond, every/2)
		w.sim.At(at, func() {
			if s := w.leader(); s != nil && w.calm() && w.allFollow(s) {
				w.exits(s, how, back)
			}
		})
		other := rng.Uint64()
		w.sim.At(at+every*9/16, func() { w.rumour(other) })
		at += rng.Between(every*3/4, every)
	}
	return at
}

// calm says whether all servers are up and have what there is: a majority is there without any one of them, and can elect at once. One may
// have found damage from before, or not have a vote yet.
func (w *World) calm() bool {
	if !w.allUp() || w.incomplete() != "" {
		return false
	}
	for _, s := range w.servers {
		if s.stalled > w.sim.Now() || s.node.Applied()+4 < w.servers[0].node.Applied() || s.node.Applied() > w.servers[0].node.Applied()+4 {
			return false
		}
	}
	return true
}

// allFollow reports whether all servers know the leader and are connected to it. One that has just
// started is not, nor will one be that is about to restart with a downloaded snapshot: it votes for
// any candidate, and has no connection whose end would tell it that the leader has died.
func (w *World) allFollow(leader *server) bool {
	return !slices.ContainsFunc(w.servers, func(s *server) bool {
		return s.node.Leader() != leader.member() || s.begun > 0 ||
			slices.ContainsFunc(s.lines, func(l *line) bool { return l.to == leader && !l.stands })
	})
}

// excuseClientsOf waives L4 for clients that can reach the cluster only through s. Members advertise
// their addresses only in plans that grow, so in the others a client knows just what it was given.
func (w *World) excuseClientsOf(s *server) {
	for _, c := range w.clients {
		if !w.plan.Config.Grows && w.plan.Config.Known() == 1 && c.id%len(w.servers) == s.id {
			w.guarded.dropped(c)
		}
	}
}

// exits lets the leader go, and requires that another one soon leads (L5).
func (w *World) exits(s *server, how exit, back time.Duration) {
	w.count("leader " + exitNames[how] + " in the calm")
	w.mark("leader "+exitNames[how], uint64(s.id), 0, 0)
	term := s.node.Term()
	w.elections.expectOne(s)
	if how != exitDisk && how != exitWish && back > time.Second {
		w.excuseClientsOf(s)
	}
	gone := func() {
		w.failover = true
		s.end(how == exitPower, nil)
		w.failover = false
		s.after(back, func() { s.start(nil) })
	}
	switch how {
	case exitCrash, exitPower:
		gone()
	case exitStall:
		w.guarded.only(survivesFailover)
		s.stall(max(back, 2*w.succession(how)))
		w.healedFrom = s.stalled // its clients give it up
	case exitDisk:
		if slices.ContainsFunc(w.servers, func(o *server) bool { return !o.disks.knownQuick() }) {
			return // a stall takes longer to stand out from slow writes
		}
		w.guarded.only(survivesFailover)
		s.stuck, s.stuckAt = w.sim.Now()+max(back, 2*w.succession(how)), 0
		w.healedFrom = s.stuck
	case exitStop:
		s.atRest = gone
		w.healedFrom = w.sim.Now()
		s.node.Stop()
		s.flush()
	case exitWish:
		w.healedFrom = w.sim.Now()
		w.transfers(s, term, min(back, busyDisks))
		return
	}
	w.succeeded(s, how, term, w.sim.Now())
}

// transfers is an operator who wants another member to lead, while all disks are busy. All members are well, so that one has to lead, and nobody
// else in between (L5).
func (w *World) transfers(s *server, term uint64, busy time.Duration) {
	voters := slices.DeleteFunc(slices.Clone(s.node.Members().GetVoters()), func(id uint64) bool { return id == s.member() })
	id := voters[int(busy)%len(voters)]
	to := w.servers[serverOf(id)]
	for _, o := range w.servers {
		o.stuck, o.stuckAt = w.sim.Now()+busy, 0
	}
	s.deliver(func(now time.Duration) {
		if _, err := s.node.TransferLead(now, s.member(), id); err != nil {
			w.fail("L5", "server %d, which is well, cannot lead in place of server %d: %v", to.id, s.id, err)
		}
	})
	before, life := s.life, to.life
	w.sim.After(w.succession(exitWish), func() {
		if s.life != before || to.life != life { // one has found old damage
			return
		}
		if next := w.leader(); next != to || next.node.Term() != term+1 {
			w.fail("L5", "server %d was to lead in term %d, after server %d, and does not after %v", to.id, term+1, s.id, w.succession(exitWish))
		}
		w.checked("L5 wish")
	})
}

// succeeded requires that somebody leads in a term after the leader's, soon after the others could know that it was gone. A late copy of
// what it has said tells them that it lives.
func (w *World) succeeded(s *server, how exit, term uint64, since time.Duration) {
	most, distant := w.succession(how), w.geography.Longest() > 0
	lives := w.livesBeside(s)
	w.sim.At(since+most, func() {
		next := w.leader()
		switch {
		case next != nil && next.node.Term() > term:
			w.checked("L5 succession")
			if distant {
				w.checked("L5 round trips")
			}
		case w.livesBeside(s) != lives: // another server has found old damage, and stopped
		case how == exitDisk && s.stuckAt == 0: // it had nothing to write
		case how == exitDisk && s.stuckAt > since:
			w.succeeded(s, how, term, s.stuckAt)
		case how != exitStop && how != exitDisk && s.heard > since:
			w.succeeded(s, how, term, s.heard)
		default:
			w.fail("L5", "the leader, server %d, was %s, and nobody has led for %v since", s.id, exitNames[how], most)
		}
	})
}

// livesBeside returns a number that changes whenever the process of a server other than s ends.
func (w *World) livesBeside(s *server) (sum uint64) {
	for _, o := range w.servers {
		if o != s {
			sum += o.life
		}
	}
	return sum
}

// rumour has a follower believe that the leader is gone: its connection breaks, and the next one is refused. The group must not mind (L5).
func (w *World) rumour(who uint64) {
	leader := w.leader()
	if leader == nil || !w.calm() || !w.allFollow(leader) {
		return
	}
	others := uint64(len(w.servers) - 1)
	s := w.servers[(leader.id+1+int(who%others))%len(w.servers)]
	for _, l := range s.lines {
		if l.to == leader && l.stands {
			leader.crowded = true
			w.net.Reset(netsim.Dialler(s.id), l.own)
		}
	}
	term := leader.node.Term()
	leader.after(600*time.Millisecond, func() { // it may have ended: old damage is found at any time
		if now := w.leader(); now != leader || leader.node.Term() != term {
			w.fail("L5", "server %d led, server %d took it for gone, and the others followed it", leader.id, s.id)
		}
		w.checked("L5 rumour")
	})
}

// only keeps the sessions that must live through a failover.
func (g *sessionGuard) only(ttl time.Duration) {
	for _, s := range g.world.logCheck.Sessions {
		if s.TTL < uint64(ttl) {
			delete(g.safe, s.ID)
		}
	}
	g.world.checks["L4 failover"] += len(g.safe)
}

// staySlow slows down all disks of a healed cluster alike. That is no reason for an election, and
// the death of the leader is a reason for only one (L5).
func (w *World) staySlow() {
	latency := w.plan.Config.CalmLatency
	quiet := func() bool {
		return w.elections.watching() && w.calm() && !slices.ContainsFunc(w.servers, func(s *server) bool { return s.log != nil })
	}
	if latency == 0 || len(w.servers) == 1 || !w.runUntil(w.sim.Now()+15*time.Second, quiet) {
		return
	}
	enough := make([]int, len(w.servers))
	for i, s := range w.servers {
		s.disks.degraded, s.disks.degradedUntil, enough[i] = latency, w.sim.Now()+time.Hour, s.disks.writes+5
	}
	measured := w.runUntil(w.sim.Now()+20*time.Second, func() bool {
		return !slices.ContainsFunc(w.servers, func(s *server) bool { return s.disks.writes < enough[s.id] })
	})
	if s := w.leader(); measured && s != nil && w.elections.watching() && w.allUp() {
		w.count("a leader dies while all disks are slow")
		w.elections.expectOne(s)
		s.end(false, nil)
		most := 2*time.Second + 12*latency + 8*w.geography.Longest()
		if !w.runUntil(w.sim.Now()+most, func() bool { return w.leader() != nil }) && w.elections.most != 0 {
			w.fail("L5", "nobody leads %v after the leader died, on disks that take %v", most, latency)
		}
		s.start(nil)
	}
	for _, s := range w.servers {
		s.disks.heal()
	}
	w.runUntil(w.healedFrom+2*latency, nil)
}
