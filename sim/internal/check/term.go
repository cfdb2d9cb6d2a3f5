package check

// TermChecker checks that each term has at most one leader, and that a server's terms as leader
// only increase (G5). A leader has a majority's votes, including its own, and no vote may be
// forgotten.
type TermChecker struct {
	Report  Reporter
	led     map[uint64]leaderProcess // by term
	highest map[int]uint64           // term, by server
	newest  uint64                   // of all
}

// Later reports whether any server has led in a later term.
func (t *TermChecker) Later(term uint64) bool { return t.newest > term }

// leaderProcess identifies one run of a server that has led.
type leaderProcess struct {
	server int
	life   uint64
}

// Leads records that a run of a server leads in a term, and reports whether that is new.
func (t *TermChecker) Leads(server int, life, term uint64) bool {
	now := leaderProcess{server, life}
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
		t.Report.Fail("G5", "the server leads in term %d, and its former process led in term %d: a vote was forgotten", term, t.highest[server])
	}
	t.led[term], t.highest[server] = now, max(t.highest[server], term)
	t.newest = max(t.newest, term)
	return true
}
