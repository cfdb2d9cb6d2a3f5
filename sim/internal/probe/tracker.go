package probe

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

// Tracker counts the probes that a run hits. It follows sessions, locks and files in the log, but
// only as exactly as the probes require.
type Tracker struct {
	run  *observe.Run
	hits [numProbes]int

	incarnation uint64 // of the server that started last
	justStarted bool   // no entry has been applied since that start
	index       uint64
	stamp       uint64

	requests     map[requestID]*seenRequest
	sessions     map[uint64]*seenSession
	opens        map[string]*seenSession // by key
	locks        map[string]*seenLock
	holds        map[uint64]*seenHold // live ones by token
	files        map[string]bool      // true if the file is deleted
	claimed      map[uint64]bool      // tokens that an application was told of
	lossReported map[uint64]bool      // tokens whose loss has been reported to the client
	overlaps     map[uint64]bool      // tokens that HitOnce has counted
	liveSessions uint64
	liveFiles    uint64

	// The expirations, freed locks and wait timeouts of the current entry.
	due      int
	freed    []*seenLock
	timedOut []*seenLock
}

type requestID struct{ session, sequence uint64 }

type seenRequest struct {
	r              *dlmv1.Request
	arrivals       int
	incarnation    uint64 // of the server, when the request first arrived
	index          uint64 // of its entry
	waiting        bool
	waitEnd        uint64 // in cluster time, or 0
	queuedIn       uint64 // the server's incarnation
	answer         *dlmv1.Answer
	answered       time.Duration
	sent           time.Duration // the newest transmission
	sends          int
	released       bool // the hold that it acquired has ended
	cancelledEarly bool // its cancel reached the log first
	grantReceived  bool // its grant has reached the client
}

type seenSession struct {
	id, instance, ttl, highest uint64
	client                     int
	renewed                    time.Duration // true time at which it was last logged
	holds                      []*seenHold
	waits                      int
	ended                      bool
	lapsed                     bool // by its client's clock
}

type seenHold struct {
	token   uint64
	session *seenSession
	lock    *seenLock
	acquire *seenRequest
	shared  bool
	revoked bool
	delay   bool

	revokedIn uint64 // a log index
	deadline  uint64 // as last reported to its session
}

// revoke records the first revocation of the hold.
func (h *seenHold) revoke(index uint64) {
	if !h.revoked {
		h.revoked, h.revokedIn = true, index
	}
}

type seenLock struct {
	name      string
	holds     []*seenHold
	queue     int
	freedIn   uint64 // the index of the last entry in which a hold ended
	cause     endCause
	delay     bool // that hold had a lock-delay
	grantedIn uint64
	grants    int // in that entry
}

// endCause is how a hold ended.
type endCause int

const (
	byRelease endCause = iota
	byExpiry
	byCutOff // expiry of a client that is cut off
	byLimit
	byRevoke
)

// NewTracker returns a tracker that has subscribed to the events of a run.
func NewTracker(run *observe.Run) *Tracker {
	t := &Tracker{
		run:          run,
		requests:     map[requestID]*seenRequest{},
		sessions:     map[uint64]*seenSession{},
		opens:        map[string]*seenSession{},
		locks:        map[string]*seenLock{},
		holds:        map[uint64]*seenHold{},
		files:        map[string]bool{},
		claimed:      map[uint64]bool{},
		lossReported: map[uint64]bool{},
		overlaps:     map[uint64]bool{},
	}
	run.On.FrameSent.Subscribe(t.frameSent)
	run.On.FrameThawed.Subscribe(t.frameThawed)
	run.On.FrameReceived.Subscribe(t.frameReceived)
	run.On.FrameArrived.Subscribe(func(f observe.ArrivedFrame) { t.frameArrived(f.Frame) })
	run.On.Notified.Subscribe(t.notified)
	run.On.CallEnded.Subscribe(t.callEnded)
	run.On.Claimed.Subscribe(func(h observe.Hold) { t.claimed[h.Token] = true })
	run.On.EntryApplied.Subscribe(t.entryApplied)
	run.On.EntryApplied.Subscribe(t.duringSnapshot)
	run.On.ServerStarted.Subscribe(t.serverStarted)
	run.On.ServerKilled.Subscribe(t.serverKilled)
	run.On.DiskTasksMet.Subscribe(t.diskTasksMet)
	return t
}

// Hit counts a probe.
func (t *Tracker) Hit(id ID) { t.hits[id]++ }

// HitIf counts a probe if a condition holds.
func (t *Tracker) HitIf(id ID, condition bool) {
	if condition {
		t.Hit(id)
	}
}

// HitOnce counts a probe, unless HitOnce has already counted any probe for this token. It is for
// permitted overlaps of two holds, which the lease checker sees in every step while they last.
func (t *Tracker) HitOnce(id ID, token uint64) {
	if !t.overlaps[token] {
		t.overlaps[token] = true
		t.Hit(id)
	}
}

// request returns the record of a request. A newer instance that reuses a sequence number gets a new
// record.
func (t *Tracker) request(r *dlmv1.Request) *seenRequest {
	id := requestID{r.GetSession(), r.GetSequence()}
	q := t.requests[id]
	if q == nil || q.r != nil && q.r.GetInstance() < r.GetInstance() {
		q = &seenRequest{}
		t.requests[id] = q
	}
	if q.r == nil {
		q.r = r
	}
	return q
}

func (t *Tracker) lock(name string) *seenLock {
	l := t.locks[name]
	if l == nil {
		l = &seenLock{name: name}
		t.locks[name] = l
	}
	return l
}

// endHold ends a hold.
func (t *Tracker) endHold(h *seenHold, cause endCause) {
	if h == nil || t.holds[h.token] != h {
		return
	}
	delete(t.holds, h.token)
	l := h.lock
	l.holds = without(l.holds, h)
	h.session.holds = without(h.session.holds, h)
	h.acquire.released = true
	if l.freedIn != t.index || cause != byRelease {
		l.freedIn, l.cause, l.delay = t.index, cause, h.delay
	}
	t.freed = append(t.freed, l)
}

func without[T comparable](list []T, x T) []T {
	for i, y := range list {
		if y == x {
			return append(list[:i:i], list[i+1:]...)
		}
	}
	return list
}

func (t *Tracker) endSession(s *seenSession, cause endCause) {
	if s == nil || s.ended {
		return
	}
	s.ended = true
	t.liveSessions--
	t.HitIf(EndsWithHoldsAndWaits, len(s.holds) > 0 && s.waits > 0)
	t.HitIf(ExpiresAtRestart, cause == byExpiry && t.justStarted)
	t.HitIf(DefaultTTL, cause == byExpiry && s.ttl >= uint64(30*time.Second))
	if cause == byExpiry && t.run.Isolated(s.client) {
		cause = byCutOff
	}
	for len(s.holds) > 0 {
		t.endHold(s.holds[0], cause)
	}
}

// AddCounts adds the probes' hits and the network's statistics to the counts of a run. Some probes
// are derived from counts that must already be in the map.
func (t *Tracker) AddCounts(counts map[string]int) {
	hits := t.hits
	n := t.run.NetworkStats()
	hits[LaterConnection] = int(n.Elsewhere)
	hits[Overtaken] = int(n.Overtaken)
	hits[HalfReset] = int(n.HalfResets)
	hits[HalfOpen] = int(n.Unknown)
	hits[Burst] = int(n.Bursts)
	hits[DiesInRecovery] = counts["crash in recovery"]
	hits[FailedSync] = counts["fault fail-sync"]
	hits[RenamedSnapshot] += interruptions(counts, "rename of snapshot", "syncdir of directory")
	hits[UnsyncedBatch] += interruptions(counts, "write of segment", "sync of segment")
	for _, file := range []string{"unfinished segment", "unfinished next segment"} {
		hits[HalfSegment] += interruptions(counts, "create of "+file, "write of "+file)
		hits[HalfSegment] += interruptions(counts, "write of "+file, "sync of "+file)
		hits[HalfSegment] += interruptions(counts, "sync of "+file, "rename of segment")
	}
	for _, place := range []string{"segment", "snapshot", "data file", "sidecar"} {
		hits[CorruptionRefused] += counts["damage refused: "+place]
	}
	counts["net dropped"], counts["net eaten by a cut"] = int(n.Dropped), int(n.Cut)
	counts["net duplicated"], counts["net late copies"] = int(n.Duplicated), int(n.Late)
	counts["net slow"], counts["net resets"] = int(n.Slow), int(n.Resets)
	for i, n := range hits {
		if n > 0 {
			counts[Prefix+probes[i].Name] = n
		}
	}
}

// entryApplied processes a log entry the first time that a server applies it.
func (t *Tracker) entryApplied(e observe.Entry) {
	if e.Index <= t.index {
		return // a replay, or another server's copy
	}
	t.index, t.stamp = e.Index, e.Stamp
	t.due, t.freed, t.timedOut = 0, t.freed[:0], t.timedOut[:0]
	for _, r := range e.Requests {
		t.logged(r)
	}
	for _, n := range e.Output.Notices {
		t.lost(n)
	}
	for _, a := range e.Output.Answers {
		t.answered(a)
	}
	for _, n := range e.Output.Notices {
		t.lost(n) // again, for the holds that this entry has granted
		t.queued(n)
	}
	t.finishEntry()
	t.justStarted = false
}
