package fault

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// Flip changes a bit of a lock table on which no answer depends, so all guarantees still apply. The
// server must stop and reload its state, and no other server may ever get the bit.
//
// If too few members are up to decide which table is right, the operator restarts the disputed ones in
// turn. The bit may spread only if its server is the one source from which a quorum can be rebuilt.

// flipNoticedWithin allows for several comparisons of the tables, and a restart.
const flipNoticedWithin = 4*machine.CompareEvery + MaxRestartDelay

type flipState struct {
	flipped bool   // in memory, or perhaps on the disk of a server that is down
	index   uint64 // the last log index before the flip
	stops   int    // how often the server has stopped because of it

	unverifiedSource uint64 // the member whose unverified snapshot the leader last told it to take
	tookUnverified   bool
}

func (in *Injector) anyFlipped() bool {
	return in.anyServer(func(s *server) bool { return s.flip.flipped })
}

func (s *server) flipBit(f *spec.Fault) {
	in := s.in
	if in.Leader() == nil || in.anyServer((*server).beingRemoved) || in.anyFlipped() || !s.canBeOutvoted() {
		return
	}
	in.Count("a bit of a lock table flips")
	if in.anyServer(func(o *server) bool { return !o.HasDirectory() || o.Rejoined() && !o.isVoter() }) {
		in.Count("a bit flips while a member is replaced")
	}
	in.Note("a bit flips", uint64(s.ID()), s.Member(), f.Which)
	s.flip.flipped, s.flip.index = true, in.checks.Log.Index
	s.Replica.Core().Damage(f.Which)
	in.resolveDisputesLater(0)
}

// canBeOutvoted reports whether s is a running voter, and the other running voters are a majority.
func (s *server) canBeOutvoted() bool {
	if !s.Up() {
		return false
	}
	voters, others := s.Replica.Members().GetVoters(), 0
	for _, other := range s.in.servers {
		if other != s && other.Up() && slices.Contains(voters, other.Member()) {
			others++
		}
	}
	return slices.Contains(voters, s.Member()) && others > len(voters)/2
}

// resolveDisputesLater has the operator look every few seconds, while a bit is flipped. If restarts do
// not help, the bit is on a disk, and the operator removes that member.
func (in *Injector) resolveDisputesLater(restarts int) {
	const maxRestarts = 4
	in.After(3*time.Second, func() {
		if !in.anyFlipped() || in.flipSpread {
			return
		}
		switch disputed := in.disputedServers(); {
		case len(disputed) == 0:
		case restarts < maxRestarts || !in.Config.Grows:
			in.Count("an operator starts a member anew whose table is in question")
			disputed[restarts%len(disputed)].restart()
			restarts++
		default:
			in.removeFlipped(disputed)
		}
		in.resolveDisputesLater(restarts)
	})
}

func (in *Injector) disputedServers() (disputed []*server) {
	leader := in.Leader()
	if leader == nil {
		return nil
	}
	for _, m := range leader.Replica.Group() {
		if s := in.servers[observe.ServerOf(m.GetMember().GetId())]; m.GetDisputed() && s.Up() {
			disputed = append(disputed, s)
		}
	}
	return disputed
}

func (in *Injector) removeFlipped(disputed []*server) {
	leader := in.Leader()
	for _, s := range disputed {
		if s.flip.flipped {
			in.Count("an operator removes a member whose table is wrong")
			leader.Deliver(func(now time.Duration) { leader.Replica.Remove(now, s.Member()) })
		}
	}
}

// checkFlipContained judges the table with which a server has started.
func (s *server) checkFlipContained() {
	flipped := s.Table().Damaged()
	switch {
	case !flipped:
		s.flip.stops = 0
	case s.flip.flipped:
	case s.flip.tookUnverified || s.in.flipSpread:
		s.in.Count("damage spreads, as nobody else could bring a server back")
		s.in.flipSpread = true
	default:
		s.in.Fail("G5", "the damage in the memory of another server has spread to server %d", s.ID())
	}
	s.flip.flipped = flipped
}

// PeerMessageArrived notes whether a download is the unverified one that the leader has asked for. It
// looks at the pieces, because a notice that names another source does not end a download.
func (s *server) PeerMessageArrived(from uint64, data []byte) {
	m := &dlmv1.PeerMessage{}
	if m.UnmarshalVT(data) != nil {
		return
	}
	if behind := m.GetBehind(); behind.GetAny() {
		s.flip.unverifiedSource = behind.GetSource()
	}
	if piece := m.GetPiece(); len(piece.GetData()) > 0 && piece.GetOf().GetFile() == 0 {
		s.flip.tookUnverified = piece.GetOf().GetAny() && from == s.flip.unverifiedSource
	}
}

// stoppedAsDiverged restarts the server. From the second time on, it replaces the directory if it can.
func (s *server) stoppedAsDiverged() {
	s.in.Checked("G5 divergence")
	if !s.flip.flipped && !s.in.flipSpread {
		s.in.Fail("G5", "server %d stops because its lock table differs, and nothing has damaged it", s.ID())
		return
	}
	s.in.Count("a damaged server stops")
	s.flip.stops++
	if s.flip.stops > 1 && s.expendable() {
		s.in.Count("a damaged directory is given up")
		s.Wipe(time.Millisecond)
		return
	}
	s.restart()
}

// AwaitTableRepair runs until every flipped bit has been detected and repaired. It returns false if the
// run must end here, for one of these reasons:
//
//   - Nothing has been logged since the flip, and an idle cluster compares no tables.
//   - The bit has spread.
//   - The bit is on a disk, and the plan's cluster cannot replace a member.
func (in *Injector) AwaitTableRepair() bool {
	loggedSinceFlip := func() bool {
		return !in.anyServer(func(s *server) bool { return s.flip.flipped && s.flip.index == in.checks.Log.Index })
	}
	if !loggedSinceFlip() {
		in.Await(flipNoticedWithin, loggedSinceFlip)
	}
	if !loggedSinceFlip() {
		in.Count("a lock table is damaged while nothing is logged")
		return false
	}
	permanent := func() bool {
		return in.flipSpread || !in.Config.Grows && in.anyServer(func(s *server) bool { return s.flip.stops > 2 })
	}
	decided := func() bool { return !in.anyFlipped() && in.AllUp() || permanent() }
	if in.anyFlipped() && !in.Await(flipNoticedWithin, decided) {
		in.Fail("G5", "a damaged lock table is still undetected %v after the faults", flipNoticedWithin)
	}
	if permanent() && !in.flipSpread {
		in.Count("a damaged directory cannot be replaced")
	}
	return !permanent()
}
