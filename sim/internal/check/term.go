package check

import "dlm/sim/internal/observe"

// termChecker checks that each term has at most one leader, and that a server's terms as leader
// only increase (G5). A leader has a majority's votes, including its own, and no vote may be
// forgotten.
type termChecker struct {
	Report  observe.Reporter
	led     map[uint64]leaderProcess // by term
	highest map[int]uint64           // term, by server
	newest  uint64                   // of all
}

const leaderElected = "a server begins to lead"

func watchTerms(s *Suite) {
	s.terms.Report = s.Report
	s.On.ServerLeads.Subscribe(func(leader observe.Server) {
		node := leader.Node()
		isNew := s.terms.Leads(int(leader.Member()-observe.FirstMember), leader.Incarnation(), node.Term())
		if !isNew {
			return
		}
		s.Members.Elected(leader.Member(), node.Term(), node.Members())
		s.Count(leaderElected)
		for _, other := range s.Servers {
			if other != leader && other.Up() && other.Node().Leading() {
				s.Count("two servers believe that they lead")
			}
		}
	})
}

// LeadersElected is for the model, because each new leader restarts the request quotas.
func (s *Suite) LeadersElected() uint64 { return uint64(s.Counts[leaderElected]) }

// Later reports whether any server has led in a later term.
func (t *termChecker) Later(term uint64) bool { return t.newest > term }

// leaderProcess identifies one run of a server that has led.
type leaderProcess struct {
	server      int
	incarnation uint64
}

// Leads records that a run of a server leads in a term, and reports whether that is new.
func (t *termChecker) Leads(server int, incarnation, term uint64) bool {
	now := leaderProcess{server, incarnation}
	if t.led[term] == now {
		return false
	}
	if t.led == nil {
		t.led, t.highest = map[uint64]leaderProcess{}, map[int]uint64{}
	}
	t.Report.Checked("G5 term")
	if other, led := t.led[term]; led && other.server != server {
		t.Report.Fail("G5", "server %d leads in term %d, and server %d led in it", server, term, other.server)
	}
	if term <= t.highest[server] {
		t.Report.Fail("G5", "the server leads in term %d, and its former process led in term %d: a vote was forgotten",
			term, t.highest[server])
	}
	t.led[term], t.highest[server] = now, max(t.highest[server], term)
	t.newest = max(t.newest, term)
	return true
}
