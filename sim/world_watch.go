package sim

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/check"
)

// What the checkers see of a server at work.

// twoLead is counted when a server begins to lead while the one before does not know that it was replaced.
const twoLead = "two servers believe that they lead"

// observe is replica.Config.Observe.
func (s *server) observe(index, stamp uint64, reqs []*dlmv1.Request, out core.Output) {
	w := s.w
	hash := check.HashEntry(stamp, reqs, out)
	w.mark("entry", index, stamp, hash)
	w.scribe.entry(s, index, stamp, reqs, out)
	w.logCheck.Entry(w.sim.Now(), index, stamp, hash, reqs, out)
	w.twins.Entry(index, &dlmv1.Batch{
		Version: out.Version, Stamp: stamp, Requests: reqs, Callers: out.Callers, Members: s.node.Core().Members(),
		UnixMillis: out.UnixMillis, TokenFloor: out.TokenFloor,
	}, hash, s.node.Core())
	w.wrote(out.Version)
	w.group.Applied(s.id, index, s.node.Core())
	w.probes.entry(index, stamp, reqs, out)
	w.probes.image(s.node, out)
	w.guarded.entry()
}

// stepped is called when the node has acted. The lock table checks itself when it has changed.
func (s *server) stepped() {
	w, n := s.w, s.node
	applied := n.Applied()
	if w.plan.Config.Grows {
		if w.members.look(w.sim.Now(), applied, n.Members(), n.Core().Members(), w.madeAt) {
			w.logf("the members are {%v}", n.Members())
		}
	}
	w.elapsed.look(s)
	w.scribe.leads(s, n.Leading(), n.Term())
	if n.Leading() {
		w.scribe.restored(s, applied)
		if w.terms.Leads(int(s.member()-firstMember), s.life, n.Term()) {
			w.members.leads(s.member(), n.Term(), n.Members())
			w.count("a server begins to lead")
			for _, o := range w.servers {
				if o != s && o.up && o.node.Leading() {
					w.count(twoLead)
				}
			}
		}
	}
	if applied == s.lastApplied {
		return
	}
	s.lastApplied = applied
	if s.begun > 0 && n.CaughtUp() {
		s.caughtUp(false)
	}
	s.disks.inForce(n.Term(), n.Leading())
	if err := n.Core().Check(); err != nil && w.failure == nil {
		w.fail("G1", "the state at position %d breaks an invariant: %v", applied, err)
		if w.failure != nil {
			w.failure.Invariant = true
		}
	}
}
