package fault

import (
	"slices"
	"time"

	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// leaderFailure is a way in which the leader of an otherwise healthy cluster fails.
type leaderFailure int

const (
	killed leaderFailure = iota
	poweredOff
	frozen
	shutDown
	diskHung
	transferred // an operator names its successor
)

// leaderFailures has each failure's name, and the fixed part of the time in which a successor must lead.
var leaderFailures = [...]struct {
	name  string
	limit time.Duration
}{
	killed:      {"killed", 100 * time.Millisecond},
	poweredOff:  {"switched off", 650 * time.Millisecond},
	frozen:      {"frozen", 650 * time.Millisecond},
	shutDown:    {"stopped", 150 * time.Millisecond},
	diskHung:    {"left by its disk", 700 * time.Millisecond},
	transferred: {"told to hand over", 300 * time.Millisecond},
}

// failoverRoundTrips are added to that. An election takes three: pre-vote, vote and the first entry.
const failoverRoundTrips = 7

// failoverLimit bounds the time from the leader's last message until its successor leads (L5).
func (in *Injector) failoverLimit(how leaderFailure) time.Duration {
	roundTrip := in.Geography().Longest()
	if in.Geography().Bandwidth == spec.ThinLink {
		roundTrip += 50 * time.Millisecond // even small messages take time
	}
	return leaderFailures[how].limit + failoverRoundTrips*roundTrip
}

// replaceableLeader returns the leader if the others could replace it at once, and otherwise nil.
func (in *Injector) replaceableLeader() *machine.Server {
	if leader := in.Leader(); leader != nil && in.AllCaughtUp() && in.AllFollow(leader) {
		return leader
	}
	return nil
}

// failLeader makes the leader fail for the downtime, and requires a successor in time.
func (in *Injector) failLeader(s *machine.Server, how leaderFailure, downtime time.Duration) {
	name, term := "leader "+leaderFailures[how].name, s.Replica.Term()
	in.Count(name + " in the calm")
	in.HashEvent(name, uint64(s.ID()), 0, 0)
	in.On.LeaderWillFail.Publish(s)
	keepsForwarding := how == diskHung || how == transferred
	if !keepsForwarding && downtime > time.Second {
		in.excuseClientsOf(s)
	}
	exit := func() {
		s.Exit(machine.Exit{PowerCut: how == poweredOff, Failover: true})
		s.After(downtime, s.Start)
	}
	hang := max(downtime, 2*in.failoverLimit(how))
	switch how {
	case killed, poweredOff:
		exit()
	case frozen:
		in.On.LeaderHung.Publish(s)
		s.Stall(hang)
		in.SetDisturbedUntil(s.StalledUntil())
	case diskHung:
		if in.anyServer(func(o *server) bool { return !o.DiskLooksQuick() }) {
			return // a stall takes longer to stand out from slow writes
		}
		in.On.LeaderHung.Publish(s)
		s.HangDisk(in.Now() + hang)
		in.SetDisturbedUntil(in.Now() + hang)
	case shutDown:
		in.SetDisturbedUntil(in.Now())
		s.BeginShutdown(exit)
		s.Flush()
	case transferred:
		in.SetDisturbedUntil(in.Now())
		in.transferLeadership(s, min(downtime, machine.QuickWrite))
		return
	}
	in.expectSuccessor(s, how, term, in.Now())
}

// excuseClientsOf waives L4 for clients that can reach the cluster only through s. Members advertise
// their addresses only in plans that grow, so in the others a client knows just what it was given.
func (in *Injector) excuseClientsOf(s *machine.Server) {
	if in.Config.Grows || in.Config.Known() > 1 {
		return
	}
	for _, c := range in.Clients {
		if c.ID()%len(in.Servers) == s.ID() {
			in.On.ClientCutOff.Publish(c)
		}
	}
}

// transferLeadership names a successor while all disks hang briefly. It must lead in the next term
// all the same (L5).
func (in *Injector) transferLeadership(s *machine.Server, hang time.Duration) {
	voters := slices.Clone(s.Replica.Members().GetVoters())
	voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == s.Member() })
	member := voters[int(hang)%len(voters)]
	successor := in.Servers[observe.ServerOf(member)]
	for _, each := range in.Servers {
		each.HangDisk(in.Now() + hang)
	}
	s.Deliver(func(now time.Duration) {
		if _, err := s.Replica.TransferLead(now, s.Member(), member); err != nil {
			in.Fail("L5", "the healthy server %d cannot lead in place of server %d: %v", successor.ID(), s.ID(), err)
		}
	})
	term, limit, incarnation := s.Replica.Term()+1, in.failoverLimit(transferred), successor.Incarnation()
	s.After(limit, func() { // either server may stop over old corruption
		if successor.Incarnation() != incarnation {
			return
		}
		in.Checked("L5 wish")
		if in.Leader() != successor || successor.Replica.Term() != term {
			in.Fail("L5", "server %d was to lead in term %d, after server %d, and does not after %v",
				successor.ID(), term, s.ID(), limit)
		}
	})
}

// expectSuccessor requires a leader of a later term. The limit counts from when the others could know
// of the failure, so a late message from the old leader restarts it.
func (in *Injector) expectSuccessor(s *machine.Server, how leaderFailure, term uint64, since time.Duration) {
	limit, distant := in.failoverLimit(how), in.Geography().Longest() > 0
	incarnations := in.otherIncarnations(s)
	in.Sim.At(since+limit, func() {
		next, hungSince := in.Leader(), s.DiskState().HungSince
		switch {
		case next != nil && next.Replica.Term() > term:
			in.Checked("L5 succession")
			if distant {
				in.Checked("L5 round trips")
			}
		case in.otherIncarnations(s) != incarnations: // another server has stopped over old corruption
		case how == diskHung && hungSince == 0: // it had nothing to write
		case how == diskHung && hungSince > since:
			in.expectSuccessor(s, how, term, hungSince)
		case how != shutDown && how != diskHung && s.LastHeard() > since:
			in.expectSuccessor(s, how, term, s.LastHeard())
		default:
			in.Fail("L5", "the leader, server %d, was %s, and nobody has led for %v since",
				s.ID(), leaderFailures[how].name, limit)
		}
	})
}

// otherIncarnations returns a number that changes whenever a server other than s starts or exits.
func (in *Injector) otherIncarnations(s *machine.Server) (sum uint64) {
	for _, other := range in.Servers {
		if other != s {
			sum += other.Incarnation()
		}
	}
	return sum
}

// raiseFalseAlarm makes one follower take the leader for dead. That must not depose it (L5).
func (in *Injector) raiseFalseAlarm(which uint64) {
	leader := in.replaceableLeader()
	if leader == nil {
		return
	}
	n := len(in.Servers)
	follower := in.Servers[(leader.ID()+1+int(which%uint64(n-1)))%n]
	follower.SuspectFalsely(leader)
	term := leader.Replica.Term()
	leader.After(600*time.Millisecond, func() {
		in.Checked("L5 rumour")
		if in.Leader() != leader || leader.Replica.Term() != term {
			in.Fail("L5", "server %d was deposed because server %d took it for dead", leader.ID(), follower.ID())
		}
	})
}
