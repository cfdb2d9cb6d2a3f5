package check

// TermChecker checks that no two processes lead in one term, and that none leads in a term before one that its server led in (G5). Whoever
// leads has the votes of a majority, its own among them, and a vote must not be forgotten.
type TermChecker struct {
	Report  Reporter
	led     map[uint64]reign // by term
	highest map[int]uint64   // term, by server
	newest  uint64           // of all
}

// Later says whether somebody has led in a later term. He may be gone again.
func (t *TermChecker) Later(term uint64) bool { return t.newest > term }

// reign is a process that leads.
type reign struct {
	server int
	life   uint64
}

// Leads notes that the process of that life of a server leads, and says whether that is news.
func (t *TermChecker) Leads(server int, life, term uint64) bool {
	now := reign{server, life}
	if t.led[term] == now {
		return false
	}
	if t.led == nil {
		t.led, t.highest = map[uint64]reign{}, map[int]uint64{}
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
