package trace

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// Tracer writes the events of a run to a Recorder. All exported methods do nothing on a nil Tracer.
//
// The tracer finds causes in two ways. The simulation propagates netsim.Sim.Cause, so work that is
// scheduled while an event is handled counts as its consequence. The tracer also matches identifiers:
// message numbers, the session and sequence of requests, log indexes and tokens.
type Tracer struct {
	sim *netsim.Sim
	rec *Recorder

	messages map[uint64]uint64       // message -> its KindSend
	reads    map[readKey]*dlmv1.Read // as they were sent
	requests map[requestKey]uint64   // request -> the event that last sent it
	answers  map[requestKey]uint64   // request -> the event in which the lock table decided it
	received map[requestKey]uint64   // request -> the event in which a library received its response
	entries  map[uint64]logRecord    // by log index
	owners   map[uint64]int          // session -> the client that used it last
	grants   map[uint64]uint64       // token -> its KindGrant
	locks    []lockRecord            // the lock table after the last recorded entry
	calls    []openCall
	byCall   map[callKey]uint64
	claims   []*claim
	faults   map[*spec.Fault]uint64
	servers  []*serverRecord
	applier  observe.Server // the server whose lock table is being compared
}

// serverRecord is what the Tracer knows of one server and its disk.
type serverRecord struct {
	arrived   map[requestKey]uint64 // request -> its first delivery to this incarnation
	batch     []uint64              // deliveries since the last disk task of the log
	upEvent   uint64                // the server's start, until it leads
	diskFault uint64                // the last fault of the disk
	names     []string
	tasks     map[Task]uint64 // the newest task of each kind
	written   uint64          // the end of the disk task that made the last batch durable
	leads     bool
}

// requestKey identifies a request. An open or an attach has an idempotency key instead of a sequence.
type requestKey struct {
	session, sequence uint64
	key               string
}

// readKey identifies a read. If a restarted client reuses an ID, the newer read replaces the older.
type readKey struct {
	client int
	id     uint64
}

type logRecord struct{ hash, event uint64 }

// NewTracer returns a tracer for a cluster with that many servers, or nil if rec is nil.
func NewTracer(rec *Recorder, sim *netsim.Sim, servers int) *Tracer {
	if rec == nil {
		return nil
	}
	t := &Tracer{
		sim: sim, rec: rec,
		messages: map[uint64]uint64{},
		reads:    map[readKey]*dlmv1.Read{},
		requests: map[requestKey]uint64{},
		answers:  map[requestKey]uint64{},
		received: map[requestKey]uint64{},
		entries:  map[uint64]logRecord{},
		owners:   map[uint64]int{},
		grants:   map[uint64]uint64{},
		byCall:   map[callKey]uint64{},
		faults:   map[*spec.Fault]uint64{},
	}
	for range servers {
		t.servers = append(t.servers, &serverRecord{arrived: map[requestKey]uint64{}, tasks: map[Task]uint64{}})
	}
	return t
}

// add records an event. If it has no cause, the event that is being handled becomes its cause.
func (t *Tracer) add(e Event) uint64 {
	e.At = t.sim.Now()
	if e.Lane.Machine == Client {
		e.Client = e.Lane.Number
	}
	if !slices.ContainsFunc(e.Causes, func(id uint64) bool { return id != 0 }) {
		e.Causes = []uint64{t.sim.Cause}
	}
	return t.rec.Add(e)
}

// addAsCause records an event, and makes it the cause of the events that follow.
func (t *Tracer) addAsCause(e Event) uint64 {
	id := t.add(e)
	t.sim.Cause = id
	return id
}

// Note records an event that has no kind of its own.
func (t *Tracer) Note(text string) {
	if t != nil {
		t.add(Event{Kind: KindNote, Client: -1, Text: text})
	}
}

// Healed records that the plan's faults have ended.
func (t *Tracer) Healed() {
	if t != nil {
		t.addAsCause(Event{Kind: KindHeal, Client: -1, Text: "no more faults from here on"})
	}
}

func keyOf(r *dlmv1.Request) requestKey {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return requestKey{key: string(op.Open.GetKey())}
	case *dlmv1.Request_Attach:
		return requestKey{session: r.GetSession(), key: string(op.Attach.GetKey())}
	}
	return requestKey{session: r.GetSession(), sequence: r.GetSequence()}
}

// answerKeys returns the keys that the request of a response may have.
func answerKeys(a *dlmv1.Answer) []requestKey {
	if k := string(a.GetKey()); k != "" {
		return []requestKey{{key: k}, {session: a.GetSession(), key: k}}
	}
	return []requestKey{{session: a.GetSession(), sequence: a.GetSequence()}}
}

// Violation records a violated guarantee, and links it to the subjects that its text names.
func (t *Tracer) Violation(f *observe.Failure) {
	if t == nil {
		return
	}
	e := Event{Kind: KindViolation, What: f.Number, Client: -1, Text: f.Number + " broken: " + f.Text}
	e.tagMentions(f.Text, t)
	e.Causes = append(e.Causes, t.sim.Cause)
	t.addAsCause(e)
}
