package wholecluster

import (
	"slices"
	"time"
)

// exception names a situation that no server can detect. The world decides from its own knowledge
// whether one applies, never from what a server says.
type exception string

// These excuse grants only while they last. A stray that a witness can reach is judged again.
const (
	silentPeers     exception = "a server without --join is bootstrapped while it cannot hear the members"
	joinUnreachable exception = "a sole voter cannot reach what --join names"
	nameOmitsPeers  exception = "bootstrap while DNS omits the other members"
)

// These can lose committed grants or the only voter for good, so the rest of the plan is only watched for panics.
const (
	originalUnreachable exception = "a clone runs while its original is unreachable"
	rollbackSameStart   exception = "rollback to a copy made since the last start"
	rollbackNoWitness   exception = "rollback without a surviving witness"
	twoUsedServers      exception = "two single servers with --join have both served clients, and the stray has run for longer"
)

const (
	// linkDelay is how long servers may take to notice that they can reach each other again.
	linkDelay = 3 * time.Second
	// fenceDelay is how long a stray may go on serving after that.
	fenceDelay = 10 * time.Second
)

// stray is the state of a directory that is, or may become, the sole voter of a second cluster.
type stray struct {
	exception exception
	// excused: it has run without a witness. Until then it must not grant anything at all.
	excused bool
	// witnessed is since when it has run within reach of a witness; zero if it does not.
	witnessed time.Time
}

// noteLinks records which machines cannot reach each other right now.
func (w *world) noteLinks() {
	dns := w.dns.healthy()
	for _, a := range w.machines {
		for _, b := range w.machines {
			if !dns || !w.net.connected(a.host, b.host) {
				w.broken[[2]*machine{a, b}] = time.Now()
			}
		}
	}
}

// reaches reports whether a server has been running, with a working path to m, for linkDelay.
func (w *world) reaches(server, m *machine) bool {
	return server.process != nil && time.Since(server.process.started) >= linkDelay &&
		time.Since(w.broken[[2]*machine{server, m}]) >= linkDelay
}

// hasWitness reports whether a sound member can tell a stray that it is one: a member that its
// --join names or, if the stray took a member's address, any member.
func (w *world) hasWitness(m *machine) bool {
	witnesses := w.fleet
	if m.dir.stray.exception == joinUnreachable {
		witnesses = w.joinTargets(m)
	}
	for _, o := range witnesses {
		// To the learner of a sole voter, a copy of that voter looks like the voter at a new address.
		fooled := m.dir.defect == imaged && !w.redundant && o != w.leader
		if o != m && o.dir.defect == "" && !fooled && w.reaches(o, m) {
			return true
		}
	}
	return false
}

// checkStrays excuses grants while a stray cannot know better, and requires it to stop once it can.
func (w *world) checkStrays() {
	for _, m := range w.fleet {
		s := m.dir.stray
		if s == nil {
			continue
		}
		if !m.enabled || m.down > 0 || !m.dir.refused.IsZero() {
			s.witnessed = time.Time{}
			continue
		}
		if !w.hasWitness(m) {
			s.witnessed = time.Time{}
			w.excuse(m)
		} else if s.witnessed.IsZero() {
			s.witnessed = time.Now()
		}
		switch {
		case !s.witnessed.IsZero() && time.Since(s.witnessed) > fenceDelay:
			if m.ready() && len(m.process.events) == 0 {
				w.ledger.fail("not fenced: %s still serves from a directory that is %s, %v after members could reach it", m.name, m.dir.defect, fenceDelay)
			}
		case s.excused:
			w.ledger.excuseFor(tick)
		}
	}
}

func (w *world) excuse(m *machine) {
	if s := m.dir.stray; !s.excused {
		s.excused = true
		w.trace.printf("checker", "%s: exception: %s", m.name, s.exception)
		w.count("exception: " + string(s.exception))
	}
}

// twins are a member and its clone.
type twins struct {
	original, clone *machine
	// exposed: some member could not reach the original before the clone was refused.
	exposed bool
}

// watchTwins gives up once a clone serves that the members may take for their member at a new address.
func (w *world) watchTwins() {
	t := w.twins
	if t == nil || w.unjudged || !t.clone.dir.refused.IsZero() {
		return
	}
	for _, o := range w.others(t.original) {
		t.exposed = t.exposed || o.process != nil && !w.reaches(t.original, o)
	}
	if t.exposed && t.clone.dir.id == t.original.dir.id {
		w.giveUp(originalUnreachable)
	}
}

// mayYieldToCopy reports whether a copy of m's directory has run while m was unreachable.
func (w *world) mayYieldToCopy(m *machine) bool {
	if t := w.twins; t != nil {
		return t.exposed && m == t.original
	}
	return !w.redundant && slices.ContainsFunc(w.fleet, func(o *machine) bool {
		return o.dir.defect == imaged && o.dir.id == m.dir.id && o.dir.stray.excused
	})
}

// mayYieldToUsedStray reports whether nothing but uptime tells m from a stray that has served clients
// while m was unreachable: m has --join too, and has never had another member.
func (w *world) mayYieldToUsedStray(m *machine) bool {
	return !w.grown && m.flags.join != joinNone && slices.ContainsFunc(w.others(m), func(o *machine) bool {
		return o.dir.stray != nil && o.dir.stray.excused
	})
}

// giveUp ends the plan after an exception from which the cluster need not recover.
func (w *world) giveUp(e exception) {
	w.trace.printf("checker", "exception: %s", e)
	w.count("exception: " + string(e))
	w.unjudged = true
	w.ledger.excuseFor(time.Hour)
	w.pause(8 * time.Second)
	panic(endOfRun{})
}
