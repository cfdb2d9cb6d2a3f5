package wholecluster

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// audit judges the HTTP callers' histories for G2, G4, G7 and G8. It sees the response to every
// copy of a request, also if the caller does not, because any of them could have arrived.
type audit struct {
	ledger *ledger

	mu       sync.Mutex
	sessions map[string]*sessionRecord // by label
	turns    []*turn
	outcomes map[requestID]outcome
	lines    map[string]*lineRecord
	counts   map[string]int
}

// sessionRecord is what the audit knows of a session.
type sessionRecord struct {
	label, handle string
	turn          *turn     // the latest
	idleSince     time.Time // when it was told that it has and wants nothing; zero during a turn
}

// turn is one acquire with all its copies, and the hold that it leads to.
type turn struct {
	session *sessionRecord
	asked   time.Time // when the first copy was sent
	queued  time.Time // when it was first known to wait; zero if it never was
	token   uint64
	granted time.Time // when the token was first told
	until   time.Time // the latest promise
	limit   time.Time // the earliest end of its hold limit; zero without one
	letGo   bool      // the caller has begun to release or to close

	// Without a sequence, a place in the queue ends soon after a connection has.
	numbered, mayHaveLeft bool
}

type requestID struct {
	label    string
	sequence uint64
}

// outcome is the part of a final response that must be the same for all copies.
type outcome struct {
	status int
	detail string
}

// lineRecord says when an append was first acknowledged, and at which offset.
type lineRecord struct {
	acknowledged time.Time
	offset       uint64
}

// lockView is the response to GET /v1/locks/{lock}.
type lockView struct {
	Holders, Waiters []struct{ Label string }
}

func newAudit(l *ledger) *audit {
	return &audit{
		ledger: l, sessions: map[string]*sessionRecord{}, outcomes: map[requestID]outcome{},
		lines: map[string]*lineRecord{}, counts: map[string]int{},
	}
}

func (a *audit) opened(label string, r response) *sessionRecord {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sessions[label] = &sessionRecord{label: label, handle: r.Session}
	return a.sessions[label]
}

// asking begins a turn.
func (a *audit) asking(s *sessionRecord, numbered bool) *turn {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.turn, s.idleSince = &turn{session: s, numbered: numbered, asked: time.Now()}, time.Time{}
	a.turns = append(a.turns, s.turn)
	return s.turn
}

// limited records that a turn's acquire has a hold limit.
func (a *audit) limited(t *turn, limit time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.limit = t.asked.Add(limit)
	a.counts["G2 hold limits"]++
}

// lettingGo ends the session's reliance on its hold, and its claim to a place in the queue.
func (a *audit) lettingGo(s *sessionRecord) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s.turn != nil {
		s.turn.letGo = true
	}
}

// idle records that the session was told that it neither holds nor waits.
func (a *audit) idle(s *sessionRecord) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s.idleSince = time.Now()
}

// answered requires that all copies of a request with a sequence have one result (G4). Results are
// forgotten when their session ends, or when they are too old.
func (a *audit) answered(s *sessionRecord, sequence uint64, path string, r response) {
	if !r.decided() || r.Reason == "too_old" || strings.HasPrefix(r.Reason, "session_") {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	id, got := requestID{s.label, sequence}, outcome{r.status, fmt.Sprint(r.Reason, " token ", r.Token, r.Also, " offset ", r.Offset)}
	if first, repeated := a.outcomes[id]; repeated {
		a.counts["G4 repeats"]++
		if got != first {
			a.ledger.fail("G4: %s of %s, sequence %d, is answered %v, and before that %v", path, s.label, sequence, got, first)
		}
	}
	a.outcomes[id] = got
}

// acquired judges a response to one copy of a turn's acquire.
func (a *audit) acquired(t *turn, r response) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case r.status == 0:
		t.mayHaveLeft = !t.numbered
	case r.status == http.StatusAccepted:
		t.markQueued()
	case r.status != http.StatusOK && r.Reason != "already_held", t.letGo:
	case t.token == 0:
		t.token, t.granted = r.Token, time.Now()
		a.checkOrder(t)
		fallthrough
	case t.token == r.Token:
		a.promised(t, r)
	}
}

// renewed extends the promise for a hold that the caller knew of when it sent the renewal.
func (a *audit) renewed(s *sessionRecord, r response) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(r.Lost) > 0 {
		a.counts["G2 renewals with losses"]++
		if r.status != http.StatusConflict {
			a.ledger.fail("G2: the renewal of %s has the status %d, although it lists a lost lock", s.label, r.status)
		}
	}
	if t := s.turn; r.status == http.StatusOK && t != nil && t.token != 0 && r.sent.After(t.granted) {
		if !t.limit.IsZero() { // docs/http.md tells a caller that renews a session to track its own limits
			r.HeldMS = min(r.HeldMS, t.limit.Sub(r.sent).Milliseconds())
		}
		a.promised(t, r)
	}
}

func (t *turn) markQueued() {
	if t.queued.IsZero() {
		t.queued = time.Now()
	}
}

func (t *turn) relies() bool { return !t.letGo && !due(t.until) }

// promised requires that nobody relies on a hold once a later one has been granted (G2).
func (a *audit) promised(t *turn, r response) {
	if r.heldUntil().After(t.until) {
		t.until = r.heldUntil()
	}
	a.counts["G2 promises"]++
	for _, other := range a.turns {
		earlier, later := t, other
		if other.token < t.token {
			earlier, later = other, t
		}
		if earlier != later && earlier.token != 0 && earlier.relies() {
			a.ledger.fail("G2: %s was promised token %d for another %v, and %s has token %d",
				earlier.session.label, earlier.token, time.Until(earlier.until), later.session.label, later.token)
		}
	}
}

// checkOrder requires that a turn that waited before another was asked for is granted first (G7).
func (a *audit) checkOrder(t *turn) {
	for _, other := range a.turns {
		first, second := t, other
		if other.asked.Before(t.asked) {
			first, second = other, t
		}
		if other.token == 0 || first.mayHaveLeft || first.queued.IsZero() || !first.queued.Before(second.asked) {
			continue
		}
		a.counts["G7 pairs"]++
		if first.token > second.token {
			a.ledger.fail("G7: %s waited before %s asked, and got token %d after token %d",
				first.session.label, second.session.label, first.token, second.token)
		}
	}
}

// observed takes a view of the lock that was asked for at the given time. It requires that no
// session holds or waits that had finished by then (G8).
func (a *audit) observed(asked time.Time, seen lockView) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, p := range append(seen.Holders, seen.Waiters...) {
		a.counts["G8 parties"]++
		if s := a.sessions[p.Label]; s == nil || !s.idleSince.IsZero() && s.idleSince.Before(asked) {
			a.ledger.fail("G8: %s holds the lock or waits for it, and nobody knows", p.Label)
		}
	}
	for _, p := range seen.Waiters {
		if s := a.sessions[p.Label]; s != nil && s.turn != nil && s.turn.asked.Before(asked) {
			s.turn.markQueued()
		}
	}
}

// newLine returns the text for an append, which no other has.
func (a *audit) newLine(s *sessionRecord) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	line := fmt.Sprintf("%s writes line %d\n", s.label, len(a.lines))
	a.lines[line] = &lineRecord{}
	return line
}

func (a *audit) appended(line string, r response) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if record := a.lines[line]; r.status == http.StatusOK && record.acknowledged.IsZero() {
		record.acknowledged, record.offset = time.Now(), r.Offset
	}
}

// checkFile requires each line at most once, and each acknowledged one at its offset (G4).
func (a *audit) checkFile(asked time.Time, text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for line, record := range a.lines {
		a.counts["G4 lines"]++
		promised := !record.acknowledged.IsZero() && record.acknowledged.Before(asked)
		if n := strings.Count(text, line); n > 1 || promised && strings.Index(text, line) != int(record.offset) {
			a.ledger.fail("G4: the file has %q %d times, first at %d; acknowledged: %t, at %d", line, n, strings.Index(text, line), promised, record.offset)
		}
	}
}
