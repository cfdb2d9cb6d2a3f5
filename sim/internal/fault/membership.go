package fault

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/internal/machine"
	"dlm/sim/spec"
)

const (
	// removeRetry is how often the operator repeats a removal, since the leader may have changed.
	removeRetry = 200 * time.Millisecond
	// changeStoredWithin is how soon every server that is up has a membership change on its disk.
	changeStoredWithin = 10 * time.Second
)

func (s *server) isMember() bool     { return s.in.checks.Members.IsMember(s.Member()) }
func (s *server) isVoter() bool      { return s.in.checks.Members.IsVoter(s.Member()) }
func (s *server) leads() bool        { return s.Up() && s.Replica.Leading() }
func (s *server) beingRemoved() bool { return s.removal != nil }

// JoinTarget is one member, and preferably a follower. The operator names another only when that one
// is no longer a member.
func (s *server) JoinTarget() *machine.Server {
	if s.joinTarget == nil || !s.joinTarget.isMember() {
		s.joinTarget = s.chooseJoinTarget()
	}
	if s.joinTarget == nil {
		return nil
	}
	return s.joinTarget.Server
}

func (s *server) chooseJoinTarget() (target *server) {
	all := s.in.servers
	for i := 1; i < len(all); i++ {
		other := all[(s.ID()+i)%len(all)]
		if other.isMember() && (target == nil || target.leads()) {
			target = other
		}
	}
	return target
}

func (s *server) loseDisk(f *spec.Fault) {
	if s.expendable() {
		s.in.Count("a server loses its disk")
		s.Wipe(f.Down)
	}
}

// expendable reports whether the cluster survives the loss of this server's directory, and lets it rejoin.
func (s *server) expendable() bool {
	in, members := s.in, s.in.checks.Members
	// During a removal, there may already be fewer voters than any server has applied.
	if !in.Config.Grows || !s.HasDirectory() || in.anyServer((*server).beingRemoved) {
		return false
	}
	var known []*raftpb.ConfState
	for _, other := range in.servers {
		switch {
		case other == s || !other.isMember():
		case other.Up():
			known = append(known, other.Replica.Members())
		case in.Now() < members.ChangedAt+changeStoredWithin:
			return false // its disk may have an older configuration
		}
	}
	return members.SurvivesLoss(in.Now(), s.Member(), known)
}

// remove is skipped while a lock table is corrupt, which might otherwise be the only one left.
func (s *server) remove(f *spec.Fault) {
	if s.in.Config.Grows && !s.in.anyFlipped() {
		s.requestRemoval(s.Member(), f)
	}
}

// requestRemoval repeats until the member is gone, or the faults end.
func (s *server) requestRemoval(member uint64, f *spec.Fault) {
	in, members := s.in, s.in.checks.Members
	gone := s.Member() != member || !s.HasDirectory() || members.IsRemoved(member)
	if gone || in.Healed() {
		return
	}
	s.removal = f
	members.RequestRemoval(member)
	if leader := in.Leader(); leader != nil && members.CanRemove(in.Now(), member) {
		leader.Deliver(func(now time.Duration) { leader.Replica.Remove(now, member) })
	}
	in.After(removeRetry, func() { s.requestRemoval(member, f) })
}

// stoppedAsRemoved lets the server rejoin with an empty directory, or first restarts it on its old one.
func (s *server) stoppedAsRemoved() {
	in := s.in
	in.Checked("G5 removed")
	in.Note("is removed", uint64(s.ID()), s.Member(), 0)
	if !in.checks.Members.IsRemoved(s.Member()) {
		in.Fail("G5", "server %d stops because it was removed, and member %d was not", s.ID(), s.Member())
		return
	}
	in.Count("a server was removed")
	s.Exit(machine.Exit{})
	f := s.removal
	s.removal = nil
	switch {
	case f == nil || in.Healed():
		s.Wipe(time.Millisecond)
	case f.Again:
		s.After(f.For, func() {
			in.Count("a removed server is started again")
			s.Start()
		})
	default:
		s.Wipe(f.For)
	}
}
