package web

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A mailbox serves one client's batches (POST /v1/batch, see batch.go) over one stream to the node, and
// keeps the results of its queued acquires until a poll collects them. It exists only in the leader's
// memory and may end at any time. The client then repeats its acquires, which keep their places in the
// queues.
//
// A mailbox whose client has gone abandons the acquires whose outcome the client cannot know: they leave
// their queues, or release their locks if they were granted. That never takes a lock from a client that
// knows it holds it, for three reasons:
//   - The mailbox saw the acquire in the queue, so no earlier mailbox or leader has reported its grant.
//   - A client has one mailbox at a time, and Handler.Forget ends it before a later election
//     makes this server the leader again.
//   - Once the node has the abandonment, it replays the grant to nobody.

const (
	// hangUpGrace is how long a client may take to reconnect before it counts as dead.
	hangUpGrace = 2 * time.Second
	// silenceGrace replaces hangUpGrace if the client's last request ended normally.
	silenceGrace = 10 * time.Second
	// maxUncollected bounds the results that a mailbox keeps for a client that does not poll. Here
	// and in a poll's response, a result counts once for each of its locks, and for each KiB of its
	// named slots.
	maxUncollected = 16 << 10
)

// Stream is an in-process connection to the node.
type Stream interface {
	// Send passes requests on. The node takes the requests of all streams in the order of the calls.
	// Unlike a client, the caller may send an Abandon.
	Send([]*dlmv1.Request)
	// Close disconnects. It does not block, and may be called again.
	Close()
}

// Receiver takes what the node sends on a [Stream]. Its methods do not block.
type Receiver interface {
	Receive(*dlmv1.ServerFrame)
	// End says that the node has closed the stream.
	End()
}

type requestID struct{ session, sequence uint64 }

// unanswered is a request that the node has not answered yet.
type unanswered struct {
	op, handle string
	instance   uint64
	locks      lockNames // of an acquire
	queued     bool
	copies     []copyInBatch
}

type lockNames struct {
	first string
	also  []string
}

// copyInBatch is the position of a request in a batch that waits for its result. A request that the
// client has repeated can be in several batches.
type copyInBatch struct {
	batch *submission
	index int
}

// submission is a batch whose response is being assembled.
type submission struct {
	caller  context.Context
	results []outcome
	missing int
	done    chan struct{}
}

type mailbox struct {
	table      *mailboxes
	client, id string
	principal  string
	stream     Stream
	ending     chan struct{} // closed when the mailbox takes no more requests
	gone       chan struct{} // closed when the client may get a new mailbox

	mu       sync.Mutex
	ended    bool
	visitors int         // HTTP requests in progress
	expiry   *time.Timer // runs while there are no visitors
	driftPPM uint64
	pending  map[requestID]*unanswered
	// untold has the acquires that were seen in a queue, and whose grant no response has carried.
	untold       map[requestID]*dlmv1.Request
	late         []lateResult  // results of queued acquires, until a poll acknowledges them
	lateLocks    int           // the sum of locks() over late
	acknowledged uint64        // the number of results before late
	arrival      chan struct{} // closed and replaced when late grows
}

type lateResult struct {
	id requestID
	lateOutcome
}

func (r *lateResult) locks() int { return 1 + len(r.Result.Also) + r.Result.namedBytes()/1024 }

// mailboxes holds the mailbox of each client. The server's limit on streams bounds it.
type mailboxes struct {
	mu sync.Mutex
	of map[string]*mailbox
}

// enter returns the client's mailbox, which does not expire until the request leaves it.
func (t *mailboxes) enter(c *call, h *Handler, client string) (*mailbox, error) {
	if h.Connect == nil {
		return nil, told(dlmv1.Reason_REASON_UNSUPPORTED, "this server takes no batches", 0, 0)
	}
	principal := h.Principal(c)
	for {
		m, err := t.find(c, h, client, principal)
		if err != nil {
			return nil, err
		}
		if m.principal != principal { // the client has a new access token
			m.End()
		} else if m.visit() {
			return m, nil
		}
		select {
		case <-m.gone:
		case <-c.Done():
			return nil, c.Err()
		}
	}
}

// find returns the client's mailbox, and creates it if there is none.
func (t *mailboxes) find(c *call, h *Handler, client, principal string) (*mailbox, error) {
	t.mu.Lock()
	m := t.of[client]
	t.mu.Unlock()
	if m != nil {
		return m, nil
	}
	m = &mailbox{
		table: t, client: client, id: rand.Text(), principal: principal,
		ending: make(chan struct{}), gone: make(chan struct{}), arrival: make(chan struct{}),
		pending: map[requestID]*unanswered{}, untold: map[requestID]*dlmv1.Request{},
	}
	stream, err := h.Connect(c, m)
	if err != nil {
		return nil, err
	}
	return t.add(m, stream), nil
}

// add stores a new mailbox, unless a concurrent request was faster. It returns the stored one.
func (t *mailboxes) add(m *mailbox, stream Stream) *mailbox {
	t.mu.Lock()
	defer t.mu.Unlock()
	if first := t.of[m.client]; first != nil {
		stream.Close()
		return first
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended { // the server is stopping
		stream.Close()
		return m
	}
	if t.of == nil {
		t.of = map[string]*mailbox{}
	}
	t.of[m.client], m.stream = m, stream
	m.expiry = time.AfterFunc(silenceGrace, m.expire)
	return m
}

// endAll ends every mailbox, and abandons nothing.
func (t *mailboxes) endAll() {
	t.mu.Lock()
	all := slices.Collect(maps.Values(t.of))
	t.mu.Unlock()
	for _, m := range all {
		m.stream.Close() // also stops an abandonment that has begun
		m.End()
	}
}

func (m *mailbox) visit() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended {
		return false
	}
	m.visitors++
	m.expiry.Stop()
	return true
}

func (m *mailbox) leave(c *call) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.visitors--
	switch {
	case m.visitors > 0 || m.ended:
	case c.Err() != nil:
		m.expiry.Reset(hangUpGrace)
	default:
		m.expiry.Reset(silenceGrace)
	}
}

// expire ends the mailbox of a client that has gone, and frees what it was waiting for.
func (m *mailbox) expire() {
	m.mu.Lock()
	if m.visitors > 0 || !m.stop() {
		m.mu.Unlock()
		return
	}
	untold := slices.Collect(maps.Values(m.untold))
	m.mu.Unlock()
	// Last in the queue first, so that abandoning one does not grant the lock to the next.
	slices.SortFunc(untold, func(a, b *dlmv1.Request) int {
		bySequence := cmp.Compare(b.GetAbandon().GetSequence(), a.GetAbandon().GetSequence())
		return cmp.Or(cmp.Compare(b.GetSession(), a.GetSession()), bySequence)
	})
	for some := range slices.Chunk(untold, maxBatch) {
		m.stream.Send(some)
	}
	m.remove()
}

// End implements [Receiver].
func (m *mailbox) End() {
	m.mu.Lock()
	stopped := m.stop()
	m.mu.Unlock()
	if stopped {
		m.remove()
	}
}

// stop makes the mailbox refuse requests. If it returns true, the caller must call remove.
func (m *mailbox) stop() bool {
	if m.ended {
		return false
	}
	m.ended = true
	close(m.ending)
	return true
}

func (m *mailbox) remove() {
	m.table.mu.Lock()
	defer m.table.mu.Unlock()
	if m.table.of[m.client] == m {
		delete(m.table.of, m.client)
		m.expiry.Stop()
		m.stream.Close()
	}
	close(m.gone)
}

// submit sends a batch, and returns when each request is answered or queued.
func (m *mailbox) submit(c *call, in []requestIn, requests []*dlmv1.Request) ([]outcome, error) {
	n := len(requests)
	b := &submission{caller: c, results: make([]outcome, n), missing: n, done: make(chan struct{})}
	if n == 0 {
		return b.results, nil
	}
	m.mu.Lock()
	for i, r := range requests {
		id := requestID{r.GetSession(), r.GetSequence()}
		p := m.pending[id]
		if p == nil {
			p = &unanswered{op: in[i].Op, handle: in[i].Session, instance: r.GetInstance()}
			p.locks = lockNames{r.GetAcquire().GetLock(), r.GetAcquire().GetAlso()}
			m.pending[id] = p
		}
		p.copies = slices.DeleteFunc(p.copies, copyInBatch.hungUp)
		p.copies = append(p.copies, copyInBatch{b, i})
	}
	m.mu.Unlock()
	m.stream.Send(requests)
	select {
	case <-b.done:
		return b.results, nil
	case <-m.ending:
		const why = "the batch was interrupted and may have taken effect; send it again"
		return nil, told(dlmv1.Reason_REASON_UNAVAILABLE, why, 0, 0)
	case <-c.Done():
		return nil, c.Err()
	}
}

func (c copyInBatch) hungUp() bool { return c.batch.caller.Err() != nil }

// respond gives a result to the batches that wait for it, and reports whether there were any.
func (p *unanswered) respond(result outcome) bool {
	copies := slices.DeleteFunc(p.copies, copyInBatch.hungUp)
	p.copies = nil
	for _, c := range copies {
		c.batch.results[c.index] = result
		c.batch.missing--
		if c.batch.missing == 0 {
			close(c.batch.done)
		}
	}
	return len(copies) > 0
}

// Receive implements [Receiver].
func (m *mailbox) Receive(f *dlmv1.ServerFrame) {
	if !m.receive(f) {
		m.End()
	}
}

// receive returns false if the mailbox can no longer deliver the result of every queued acquire.
func (m *mailbox) receive(f *dlmv1.ServerFrame) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ended {
		return true
	}
	if hello := f.GetHello(); hello != nil {
		m.driftPPM = hello.GetDriftPpm()
	}
	// If a frame has a notice and an answer for the same acquire, the notice is older.
	for _, n := range f.GetNotices() {
		if n.GetKind() == dlmv1.Notice_KIND_QUEUED {
			m.queued(n)
		}
	}
	before := len(m.late)
	for _, a := range f.GetAnswers() {
		if !m.answered(a) {
			return false
		}
	}
	if len(m.late) > before {
		close(m.arrival)
		m.arrival = make(chan struct{})
	}
	return m.lateLocks <= maxUncollected
}

func (m *mailbox) queued(n *dlmv1.Notice) {
	id := requestID{n.GetSession(), n.GetSequence()}
	p := m.pending[id]
	if p == nil {
		return
	}
	p.queued = true
	p.respond(outcome{Status: http.StatusAccepted})
	op := &dlmv1.Abandon{Lock: p.locks.first, Also: p.locks.also, Sequence: id.sequence}
	m.untold[id] = &dlmv1.Request{Session: id.session, Instance: p.instance, Op: &dlmv1.Request_Abandon{Abandon: op}}
}

// answered returns false if the node has dropped a queued acquire without a result.
func (m *mailbox) answered(a *dlmv1.Answer) bool {
	id := requestID{a.GetSession(), a.GetSequence()}
	p := m.pending[id]
	if p == nil {
		return true
	}
	if p.queued && a.GetIndex() == 0 {
		return false
	}
	delete(m.pending, id)
	result := outcomeOf(p.op, a, m.driftPPM)
	if len(p.locks.also) > 0 && a.GetReason() == dlmv1.Reason_REASON_OK {
		result = result.withAlso(p.locks, a.GetHolds())
	}
	told := p.respond(result)
	if told || a.GetReason() != dlmv1.Reason_REASON_OK {
		delete(m.untold, id)
	}
	if p.queued {
		m.late = append(m.late, lateResult{id, lateOutcome{Session: p.handle, Sequence: id.sequence, Result: result}})
		m.lateLocks += m.late[len(m.late)-1].locks()
	}
	return true
}

// collect returns the results after a position, and waits for the first if there is none.
func (m *mailbox) collect(c *call, after uint64, patience time.Duration) (*pollOut, error) {
	timeout := time.NewTimer(patience)
	defer timeout.Stop()
	for {
		out, arrival := m.take(after)
		if len(out.Results) > 0 || out.Ended {
			return out, nil
		}
		select {
		case <-arrival:
		case <-m.ending:
		case <-timeout.C:
			return out, nil
		case <-c.Done():
		}
		if err := c.Err(); err != nil {
			return nil, err
		}
	}
}

func (m *mailbox) take(after uint64) (out *pollOut, arrival <-chan struct{}) {
	m.mu.Lock()
	defer m.mu.Unlock()
	out = &pollOut{Ended: m.ended, Results: []lateOutcome{}}
	if m.ended {
		return out, nil
	}
	if after > m.acknowledged {
		n := min(after-m.acknowledged, uint64(len(m.late)))
		for _, r := range m.late[:n] {
			m.lateLocks -= r.locks()
		}
		m.late = m.late[n:]
		m.acknowledged += n
	}
	locks := 0
	for _, r := range m.late {
		locks += r.locks()
		if locks > maxBatch && len(out.Results) > 0 {
			break
		}
		delete(m.untold, r.id)
		out.Results = append(out.Results, r.lateOutcome)
	}
	out.Position = m.acknowledged + uint64(len(out.Results))
	return out, m.arrival
}
