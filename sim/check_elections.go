package sim

import (
	"slices"
	"time"

	"dlm/replica"
	"dlm/sim/plan"
)

// electionWatch checks that a healed cluster holds no needless election (L5): the term rises only
// when a leader fails, and then by one. It also checks that large appends do not hold up the log.
//
// It begins once all servers have followed one leader for settleTime, and begins again after
// anything that it was not told to expect, such as a server that stops over old damage.
type electionWatch struct {
	w *World

	agreed time.Duration // since when all servers follow one leader; 0 = they do not
	most   uint64        // the highest term that is accounted for; 0 = not watching
	lives  []uint64      // of the servers, at the last look
	failed *server       // the leader that was made to fail last, until it follows the next one
	idle   time.Duration // when the links were first seen idle under this leader; 0 = not yet
}

// settleTime lets the timeouts expire that the last fault has started.
const settleTime = time.Second

// watching reports whether any election now would be needless.
func (e *electionWatch) watching() bool { return e.most != 0 && e.failed == nil }

// excuse says that there is a reason for elections, until the cluster has settled again.
func (e *electionWatch) excuse() { e.agreed, e.most, e.failed, e.idle = 0, 0, nil, 0 }

// expectOne says that the leader is about to fail or to hand over.
func (e *electionWatch) expectOne(leader *server) {
	if !e.watching() {
		e.excuse()
		return
	}
	e.most, e.failed, e.idle = leader.node.Term()+1, leader, 0
}

// look runs every lookEvery, from the end of the faults on.
func (e *electionWatch) look() {
	w := e.w
	w.sim.After(lookEvery, e.look)
	if e.lives == nil {
		e.lives = make([]uint64, len(w.servers))
	}
	for i, s := range w.servers {
		if s.life != e.lives[i] && s != e.failed {
			e.excuse()
		}
		e.lives[i] = s.life
	}
	if e.most == 0 {
		e.awaitSettling()
		return
	}
	for _, s := range w.servers {
		if s.up && s.node.Term() > e.most {
			w.fail("L5", "a needless election: server %d is in term %d, and failures account for term %d at most", s.id, s.node.Term(), e.most)
		}
	}
	switch {
	case e.failed == nil:
		w.checked("L5 no election")
		e.checkCommits()
	case e.unanimous() && w.leader().node.Term() == e.most:
		w.checked("L5 one election")
		e.failed = nil
	}
}

func (e *electionWatch) awaitSettling() {
	w := e.w
	switch now := w.sim.Now(); {
	case now <= w.net.LastStraggler() || !e.unanimous() || w.incomplete() != "":
		e.agreed = 0
	case w.leader().node.Disk().Level != replica.DiskOK: // it has yet to measure the free space again
		e.agreed = 0
	case e.agreed == 0:
		e.agreed = now
	case now >= e.agreed+settleTime:
		e.most = w.leader().node.Term()
	}
}

// unanimous reports whether all servers are well and follow one leader.
func (e *electionWatch) unanimous() bool {
	leader, now := e.w.leader(), e.w.sim.Now()
	return leader != nil && !slices.ContainsFunc(e.w.servers, func(s *server) bool {
		return !s.well() || s.stuck > now || s.logDue > now+lookEvery || s.atRest != nil ||
			s.node.Leader() != leader.member() || s.node.Term() != leader.node.Term()
	})
}

// checkCommits requires that an entry on a thin link waits for one large append at most, because
// renewals wait as long (L4).
func (e *electionWatch) checkCommits() {
	w := e.w
	leader, now := w.leader(), w.sim.Now()
	if w.geography.Bandwidth != plan.ThinLink || leader == nil {
		return
	}
	if e.idle == 0 && w.linksIdle() && w.calm() {
		e.idle = now
	}
	next, ok := w.made[leader.node.Applied()+1]
	if e.idle == 0 || !ok || next.at < e.idle || next.by != leader || next.term != leader.node.Term() {
		return
	}
	w.checked("L4 thin link")
	if most := 2*plan.LargeAppend*time.Second/plan.ThinLink + 2*w.geography.Longest(); now-next.at > most {
		w.fail("L4", "position %d has waited for a quorum for %v, behind large appends", leader.node.Applied()+1, now-next.at)
	}
}
