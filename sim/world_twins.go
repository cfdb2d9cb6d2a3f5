package sim

import (
	"errors"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/sim/plan"
)

// Members whose lock tables differ. A flipped bit lies where no answer depends on it, so the clients' promises go on. What must come of it:
//
//	noticed    the damaged server stops, and reads its state from its disk
//	contained  no other server ever has that bit
//
// Where too few members are there to say whose table is right, an operator starts those in question anew, one after the other. If most are away
// altogether, and the damaged one is needed to bring one of them back, then the damage is what the group goes on with.

// compareEvery is how often the members of a simulated group compare their tables at least.
const compareEvery = 5 * time.Second

// flip turns a bit over in a server's lock table, if there are others to notice it: most of those who vote are whole.
func (w *World) flip(s *server, f *plan.Fault) {
	if !s.up || w.leader() == nil || len(w.twinsOf(s)) < 2 || slices.ContainsFunc(w.removing, func(f *plan.Fault) bool { return f != nil }) ||
		slices.ContainsFunc(w.servers, func(o *server) bool { return o.flipped }) {
		return
	}
	w.count("a bit of a lock table flips")
	if slices.ContainsFunc(w.servers, func(o *server) bool {
		e := w.enrolled[o.id]
		return !e.has || e.directories > 1 && !w.members.votes(o.member())
	}) {
		w.count("a bit flips while a member is replaced")
	}
	w.note("a bit flips", uint64(s.id), s.member(), f.Which)
	s.flipped, s.flippedAt = true, w.logCheck.Index
	s.node.Core().Damage(f.Which)
	w.operate(0)
}

// twinsOf are the other voters that have their directories.
func (w *World) twinsOf(s *server) (all []*server) {
	for _, o := range w.servers {
		if o != s && o.up && w.enrolled[o.id].has && slices.Contains(s.node.Members().GetVoters(), o.member()) {
			all = append(all, o)
		}
	}
	if 2*len(all) <= len(s.node.Members().GetVoters()) || !slices.Contains(s.node.Members().GetVoters(), s.member()) {
		return nil
	}
	return all
}

// operate has an operator look at the group every few seconds, as long as somebody is damaged. If new starts do not help then the damage is on
// a disk, and too many others are gone: he finds out whose table is wrong, and removes that member.
func (w *World) operate(starts int) {
	w.sim.After(3*time.Second, func() {
		if !w.damaged() || w.spread {
			return
		}
		var disputed []*server
		leader := w.leader()
		if leader != nil {
			for _, m := range leader.node.Group() {
				if s := w.servers[serverOf(m.GetMember().GetId())]; m.GetDisputed() && s.up {
					disputed = append(disputed, s)
				}
			}
		}
		switch {
		case len(disputed) == 0:
		case starts < 4 || !w.plan.Config.Grows:
			w.count("an operator starts a member anew whose table is in question")
			s := disputed[starts%len(disputed)]
			s.end(false, nil)
			s.restartAfter(nil, 0)
			starts++
		default:
			for _, s := range disputed {
				if s.flipped {
					w.count("an operator removes a member whose table is wrong")
					leader.deliver(func(now time.Duration) { leader.node.Remove(now, s.member()) })
				}
			}
		}
		w.operate(starts)
	})
}

// damaged says whether the bit is still flipped somewhere, or may come back from a disk.
func (w *World) damaged() bool {
	return slices.ContainsFunc(w.servers, func(s *server) bool { return s.flipped })
}

// contained looks at a server that has a table: is it damaged, and may it be?
func (s *server) contained() {
	bad := s.node.Core().Damaged()
	switch {
	case !bad || s.flipped:
	case s.trusts || s.w.spread:
		s.w.count("damage spreads, as nobody else could bring a server back")
		s.w.spread = true
	default:
		s.w.fail("G5", "the damage in the memory of another server has spread to server %d", s.id)
	}
	if s.flipped = bad; !bad {
		s.stops = 0
	}
}

// mustTrust notes whether the snapshot that a server downloads comes from the source from which the
// leader told it to take an unverified one. A notice that names another source does not end a download.
func (s *server) mustTrust(from uint64, data []byte) {
	m := &dlmv1.PeerMessage{}
	if m.UnmarshalVT(data) != nil {
		return
	}
	if b := m.GetBehind(); b.GetAny() {
		s.unverified = b.GetSource()
	}
	if p := m.GetPiece(); len(p.GetData()) > 0 && p.GetOf().GetFile() == 0 {
		s.trusts = p.GetOf().GetAny() && from == s.unverified
	}
}

// diverged says whether a server has stopped because its lock table is not that of the others. It is started again, and once more with an empty
// directory if that did not help.
func (s *server) diverged(err error) bool {
	if !errors.Is(err, replica.ErrDiverged) {
		return false
	}
	s.w.checked("G5 divergence")
	if !s.flipped && !s.w.spread {
		s.w.fail("G5", "server %d stops because its lock table differs, and nothing has damaged it", s.id)
		return true
	}
	s.w.count("a damaged server stops")
	if s.stops++; s.stops > 1 && s.w.plan.Config.Grows && s.w.mayLose(s) {
		s.w.count("a damaged directory is given up")
		s.wipe(time.Millisecond)
		return true
	}
	s.end(false, nil)
	s.restartAfter(nil, 0)
	return true
}

// noticeMost is how long damage may go unnoticed in a healed world: until the next comparison, and once more if that one comes to nothing.
const noticeMost = 4*compareEvery + restartMost

// awaitTableRepair waits until every corrupt lock table has been detected and repaired. It returns
// false if the run must end here, for one of these reasons:
//
//   - A data directory is corrupt for good, and no server can join in its place.
//   - A majority of the servers has the corruption.
//   - Nothing has been logged since, and an idle cluster compares no tables.
func (w *World) awaitTableRepair() bool {
	idle := func(s *server) bool { return s.flipped && s.flippedAt == w.logCheck.Index }
	if w.damaged() && slices.ContainsFunc(w.servers, idle) {
		w.runUntil(w.sim.Now()+noticeMost, func() bool { return !slices.ContainsFunc(w.servers, idle) })
	}
	if slices.ContainsFunc(w.servers, idle) {
		w.count("a lock table is damaged while nothing is logged")
		return false
	}
	given := func() bool {
		return w.spread || !w.plan.Config.Grows && slices.ContainsFunc(w.servers, func(s *server) bool { return s.stops > 2 })
	}
	if w.damaged() && !w.runUntil(w.sim.Now()+noticeMost, func() bool { return !w.damaged() && w.allUp() || given() }) {
		w.fail("G5", "a server has a damaged lock table, and nobody has noticed it %v after all was healed", noticeMost)
	}
	if given() && !w.spread {
		w.count("a damaged directory cannot be replaced")
	}
	return !given()
}
