package engine

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine/internal/route"
)

// Op is a request of which only the op is set; the engine fills in session, instance, sequence and watermark. It must
// not be changed after it was handed over.
type Op = *dlmv1.Request

// Rand is the engine's only source of randomness: backoff jitter and session keys. The keys want a good one.
type Rand interface{ Uint64() uint64 }

// Engine is the sans-I/O client. It is not safe for concurrent use.
type Engine struct {
	cfg Config
	rng Rand
	// now is the latest time seen. Time never goes back: an earlier one counts as this one.
	now    time.Duration
	timers timers

	router *route.Router
	// singleAcquires: the server does not know Acquire.several.
	singleAcquires bool

	clusterChanges int

	cluster  []byte // of the last hello; nil before the first
	window   int    // of the last hello
	driftPPM uint64
	mark     mark          // the best one in this cluster
	seen     uint64        // the latest stamp
	position uint64        // the latest log position that was seen
	missed   time.Duration // that the clock is known to have missed (showed)
	noticed  time.Duration // as much of it as timers were set anew for
	missedAt uint64        // the stamp that told so last; 0 = none in this cluster
	missedOn time.Duration // when it did

	calls    callTable
	sessions map[uint64]*session // live ones, and those whose Close is on its way
	live     int                 // sessions that are not over
	ended    tombstones
	keyed    map[string]*request // opens and attaches by key
	reads    map[uint64]*request

	ready     [classes][]*request // to be sent; what is no longer stateReady is skipped
	compactAt [classes]int        // length of a ready list at which it is searched for what has ended
	keepDue   []*session          // sessions that want to send a keep-alive; likewise with keepDue
	largeOut  int                 // bytes of large requests that are unanswered

	congestion congestion

	done   []Completion
	told   []Completion // what the last Flush returned, to be used again
	events []Event
	// changed are holds whose new tokens nobody has heard of yet.
	changed []changed
}

// New makes an engine; fields of cfg that are 0 get their defaults.
func New(cfg Config, rng Rand) *Engine {
	cfg = cfg.withDefaults()
	e := &Engine{
		cfg: cfg, rng: rng,
		window:   defaultWindow,
		sessions: map[uint64]*session{},
		keyed:    map[string]*request{},
		reads:    map[uint64]*request{},

		congestion: congestion{limit: cfg.UnderWay, free: cfg.UnderWay},
	}
	e.router = route.New(route.Config{
		Servers: cfg.Servers, Names: cfg.Names, ListedOnly: cfg.ListedOnly,
		AttemptTimeout: cfg.AttemptTimeout, BackoffMin: cfg.BackoffMin, BackoffMax: cfg.BackoffMax,
	}, rng, routeHost{e})
	// Reads are named by their calls, and nothing else tells whose they are: a late answer to a former process must not find one.
	e.calls.serial = rng.Uint64() >> 32
	return e
}

// advance lets time pass: everything that is due happens before whatever comes now. That order is what makes a lapse
// final: an answer that arrives at or after the end of the lease finds the session lost already.
func (e *Engine) advance(now time.Duration) time.Duration {
	e.now = max(e.now, now)
	e.lateTimers()
	for t := e.timers.due(e.now); t != nil; t = e.timers.due(e.now) {
		t.owner.expire(e, e.now, t)
	}
	return e.now
}

// Flush returns everything that is to be done. Call it after a group of calls and network events, and at NextTimer.
// now must have been read before any frame of the result is handed over: leases count from it.
func (e *Engine) Flush(now time.Duration) Effects {
	now = e.advance(now)
	e.change()
	var fx Effects
	fx.Dial = e.router.Poll(now)
	e.launchHeldBack()
	fx.Frames = e.send(now)
	fx.Close = e.router.Closes()
	fx.Done = e.swapDone()
	fx.Events, e.events = e.events, nil
	return fx
}

// keepDone is the room for completions that is kept for later ones.
const keepDone = 4096

// swapDone returns the completions, and lets the next ones have the place of those that were returned before.
func (e *Engine) swapDone() []Completion {
	next := e.told[:0]
	if cap(next) > keepDone {
		next = nil
	}
	for _, d := range e.told {
		e.calls.release(d.Call)
	}
	clear(e.told)
	e.told, e.done = e.done, next
	return e.told
}

// NextTimer is when Flush wants to be called next if nothing happens before; it may be in the past: at once.
func (e *Engine) NextTimer() (at time.Duration, ok bool) {
	if e.outputReady() {
		return e.now, true
	}
	at, ok = e.timers.next()
	if wake := e.router.NextTimer(); wake != route.Never && (!ok || wake < at) {
		return max(wake, e.now), true
	}
	return at, ok
}

func (e *Engine) outputReady() bool {
	return len(e.done) > 0 || len(e.changed) > 0 || len(e.events) > 0 || e.canLaunch() || e.wantsSend()
}

// Held reports whether the session surely holds the lock under the token at this instant. Once it has said no for a
// token it never says yes again.
func (e *Engine) Held(now time.Duration, session uint64, lock string, token uint64) bool {
	e.now = max(e.now, now)
	end, ok := e.LeaseEnd(session, lock, token)
	return ok && e.now < end
}

// LeaseEnd is the local time until which Held says yes if nothing else happens; false = not held. It moves on with each
// answered keep-alive.
func (e *Engine) LeaseEnd(session uint64, lock string, token uint64) (time.Duration, bool) {
	s := e.sessions[session]
	if s == nil || s.err != nil {
		return 0, false
	}
	h := s.holds[token]
	if h == nil || h.lock.name != lock {
		return 0, false
	}
	return h.leaseEnd(), true
}

// SessionEnd is the local time until which the session surely lives if nothing else happens; false = it does not.
func (e *Engine) SessionEnd(session uint64) (time.Duration, bool) {
	s := e.sessions[session]
	if s == nil || s.err != nil {
		return 0, false
	}
	return s.leaseEnd(), true
}

func (e *Engine) event(ev Event) { e.events = append(e.events, ev) }

// tombstones remember why the last sessions ended, for calls that come too late.
type tombstones struct {
	why   map[uint64]error
	order []uint64
}

const maxTombstones = 1024

// add returns the session that is forgotten for it; 0 = none.
func (t *tombstones) add(session uint64, why error) (forgotten uint64) {
	if t.why == nil {
		t.why = map[uint64]error{}
	}
	if _, known := t.why[session]; !known {
		t.order = append(t.order, session)
	}
	t.why[session] = why
	if len(t.order) > maxTombstones {
		forgotten = t.order[0]
		delete(t.why, forgotten)
		t.order = t.order[1:]
	}
	return forgotten
}

func (t *tombstones) has(session uint64) bool { return t.why[session] != nil }

func (t *tombstones) remove(session uint64) {
	if _, known := t.why[session]; !known {
		return
	}
	delete(t.why, session)
	for i, id := range t.order {
		if id == session {
			t.order = append(t.order[:i:i], t.order[i+1:]...)
			return
		}
	}
}
