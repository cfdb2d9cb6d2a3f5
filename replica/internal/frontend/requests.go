package frontend

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// This file takes a client's request from its arrival to its batch: it answers duplicates, refuses what
// cannot be logged, and queues the rest. A window here is the limit on the bytes of large requests in
// flight (Host.BulkWindow).

// identity is what makes two copies of a request the same request.
type identity struct {
	session, sequence uint64
	key               string // of Open (session 0) and Attach (sequence 0)
}

func (a identity) compare(b identity) int {
	return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.sequence, b.sequence), cmp.Compare(a.key, b.key))
}

func identityOf(r *dlmv1.Request) identity {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		return identity{key: string(op.Open.GetKey())}
	case *dlmv1.Request_Attach:
		return identity{session: r.GetSession(), key: string(op.Attach.GetKey())}
	default:
		return identity{session: r.GetSession(), sequence: r.GetSequence()}
	}
}

// pending is a request without a response, and the connections that sent it.
type pending struct {
	id        identity
	req       *dlmv1.Request
	principal string // of the first sender
	conns     []uint64
	first     [1]uint64     // backs conns, which usually has one element
	since     time.Duration // when it arrived
	state     pendingState
	size      int // encoded
	memory    int
	newFile   bool // it is an append to a file that did not exist when it arrived
}

type pendingState int

const (
	waiting pendingState = iota // for the next batch
	logged                      // in a batch in flight
	done                        // answered, or in a lock's queue
)

// bulkBytes is the size above which requests use a separate queue, so that a large append never
// delays a keep-alive.
const bulkBytes = 16 << 10

// NoBulk, as the result of Host.BulkWindow, keeps all large requests waiting.
const NoBulk = -1

// isBulk reports whether a request uses the queue for large requests. An Abandon never does: a
// request that overtook it could learn of the grant that it releases.
func (p *pending) isBulk() bool { return p.size > bulkBytes && p.req.GetAbandon() == nil }

// isUrgent reports whether a request is worth a batch of its own at any time.
func (p *pending) isUrgent() bool { return !p.isBulk() && !isKeepAlive(p.req) }

// requestTable holds all requests without a response, except acquires in lock queues.
type requestTable struct {
	open     map[seqID]*pending    // requests with a sequence
	keyed    map[identity]*pending // requests with a key: Open, Attach, Abandon
	small    []*pending            // waiting, in order of arrival
	bulk     []*pending            // waiting and large, in order of arrival
	urgent   int                   // waiting small requests that are not keep-alives
	inFlight int                   // logged
	// bulkInFlight is the size of the large requests that are logged.
	bulkInFlight int
	// appendBytes is the approximate size of the pending appends, and newFiles how many of them may
	// create a file.
	appendBytes, newFiles int
	// smallMemory and bulkMemory are the bytes of memory of the requests that wait or are logged.
	smallMemory, bulkMemory int
}

// memoryOf returns the counter that includes a request's memory.
func (t *requestTable) memoryOf(p *pending) *int {
	if p.isBulk() {
		return &t.bulkMemory
	}
	return &t.smallMemory
}

func (t *requestTable) init() {
	t.open, t.keyed = map[seqID]*pending{}, map[identity]*pending{}
}

func (t *requestTable) find(id identity) *pending {
	if id.key == "" {
		return t.open[seqID{id.session, id.sequence}]
	}
	return t.keyed[id]
}

// remove drops a request that was answered or has entered a lock's queue.
func (t *requestTable) remove(p *pending) {
	if p.state == logged {
		t.inFlight--
		if p.isBulk() {
			t.bulkInFlight -= p.size
		}
	}
	if p.state == done {
		panic(broken("request %+v was completed twice", p.id))
	}
	if t.inFlight < 0 {
		panic(broken("completing request %+v leaves %d requests in flight", p.id, t.inFlight))
	}
	p.state = done
	*t.memoryOf(p) -= p.memory
	if p.id.key == "" {
		delete(t.open, seqID{p.id.session, p.id.sequence})
	} else {
		delete(t.keyed, p.id)
	}
}

// unlogged counts the requests that wait for a batch or are in flight.
func (t *requestTable) unlogged() int { return len(t.small) + len(t.bulk) + t.inFlight }

func isKeepAlive(r *dlmv1.Request) bool {
	_, is := r.GetOp().(*dlmv1.Request_KeepAlive)
	return is
}

func (t *requestTable) add(p *pending) {
	before := len(t.open) + len(t.keyed)
	if p.id.key == "" {
		t.open[seqID{p.id.session, p.id.sequence}] = p
	} else {
		t.keyed[p.id] = p
	}
	if len(t.open)+len(t.keyed) == before {
		panic(broken("request %+v is already pending", p.id))
	}
	if p.isBulk() {
		t.bulk = append(t.bulk, p)
	} else {
		t.small = append(t.small, p)
	}
	*t.memoryOf(p) += p.memory
	if p.isUrgent() {
		t.urgent++
	}
	if p.req.GetAppend() != nil {
		t.appendBytes += p.size
	}
	if p.newFile {
		t.newFiles++
	}
}

// keepAlivesSince returns the arrival time of the oldest waiting request, if all of them are
// keep-alives.
func (t *requestTable) keepAlivesSince() (time.Duration, bool) {
	if t.urgent > 0 || len(t.small) == 0 {
		return 0, false
	}
	return t.small[0].since, true
}

// ready reports whether the waiting requests are worth a batch.
func (t *requestTable) ready(now, delay time.Duration, window int) bool {
	if t.urgent > 0 || len(t.bulk) > 0 && t.bulkMayStart(window) {
		return true
	}
	since, ok := t.keepAlivesSince()
	return ok && now >= since+delay
}

// bulkMayStart reports whether the window lets another large request be logged. That request may take
// the total beyond the window.
func (t *requestTable) bulkMayStart(window int) bool {
	return window != NoBulk && t.bulkInFlight < max(window, 1)
}

// take removes the requests of the next batch: at most about limit bytes, but at least one request
// if any may start.
func (t *requestTable) take(limit uint64, window int) []*pending {
	out := make([]*pending, 0, len(t.small))
	var bytes uint64
	fill := func(line []*pending) (rest []*pending) {
		for i, p := range line {
			if len(out) > 0 && bytes+uint64(p.size) > limit || p.isBulk() && !t.bulkMayStart(window) {
				return slices.Delete(line, 0, i)
			}
			bytes += uint64(p.size)
			p.state = logged
			t.inFlight++
			if p.isBulk() {
				t.bulkInFlight += p.size
			} else if p.isUrgent() {
				t.urgent--
			}
			out = append(out, p)
		}
		clear(line)
		return line[:0]
	}
	t.small = fill(t.small)
	if len(t.small) == 0 {
		t.bulk = fill(t.bulk)
	}
	if t.urgent < 0 {
		panic(broken("the count of urgent requests is %d", t.urgent))
	}
	if t.urgent > 0 && len(t.small)+len(t.bulk) == 0 {
		panic(broken("%d requests count as urgent, but none is waiting", t.urgent))
	}
	return out
}

// Receive takes a frame from a connection. The clock must have been read after the frame arrived.
func (f *Frontend) Receive(now time.Duration, id uint64, frame *dlmv1.ClientFrame) {
	if f.conns.live[id] == nil {
		return
	}
	for _, r := range frame.GetRequests() {
		f.receiveRequest(now, id, r)
	}
	for _, r := range frame.GetReads() {
		f.receiveRead(now, id, r)
	}
}

// Refuse answers the requests and reads of a frame without looking at them.
func (f *Frontend) Refuse(id uint64, frame *dlmv1.ClientFrame, reason dlmv1.Reason, detail string) {
	for _, r := range frame.GetRequests() {
		f.refuse(id, r, reason, detail)
	}
	for _, r := range frame.GetReads() {
		f.refuseRead(readRequest{conn: id, read: r}, reason, detail)
	}
}

func (f *Frontend) receiveRequest(now time.Duration, id uint64, r *dlmv1.Request) {
	if reason, detail := f.host.Closed(); reason != dlmv1.Reason_REASON_OK {
		f.refuse(id, r, reason, detail)
		return
	}
	by := f.credentialFor(id, r)
	if r.GetAbandon() != nil && f.conns.origin(id).Abandons {
		if f.core.MayQueueAgain(by, r.GetSession()) { // otherwise the acquire ends with its session
			f.logAbandon(now, r)
		}
		return
	}
	if r.GetAcquire() != nil && f.abandoning(r) {
		// The stored response could report a grant that is about to be released.
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, "this acquire is being abandoned")
		return
	}
	if a := f.fenced(r); a != nil {
		f.conns.answer(id, a)
		return
	}
	if a := f.core.Screen(by, r); a != nil {
		f.conns.tokens.note(by, a.GetReason(), a.GetDetail())
		f.conns.answer(id, a)
		return
	}
	f.noteAccepted(id, by, r)
	key := identityOf(r)
	if r.GetAcquire().GetCancelWithCall() && f.known(key, r) {
		f.refuse(id, r, dlmv1.Reason_REASON_SEQUENCE_REUSED,
			"an acquire with cancel_with_call cannot be retried; send a Cancel to learn its outcome")
		return
	}
	if p := f.requests.find(key); p != nil {
		f.joinPending(id, r, p)
		return
	}
	answer, notice := f.core.Lookup(r)
	if answer != nil {
		f.conns.answer(id, answer)
		f.bindIfOpened(id, r, answer)
		return
	}
	if notice != nil {
		f.queued.add(seqID{key.session, key.sequence}, id, f.conns.live)
		f.conns.notice(id, notice)
		return
	}
	if f.queued.has(key) {
		f.refuseQueued(id, r)
		return
	}
	// Validate only after the duplicate checks: a limit that was lowered since the first copy must
	// not reject a retry.
	if a := f.core.Validate(r); a != nil {
		f.conns.answer(id, a)
		return
	}
	if a := f.core.CheckUnits(r); a != nil {
		f.conns.answer(id, a)
		return
	}
	if a := f.core.ScreenNew(by, r); a != nil {
		f.conns.tokens.note(by, a.GetReason(), a.GetDetail())
		f.conns.answer(id, a)
		return
	}
	// A throttled client must keep its locks, and an operator must be able to lift the quota.
	if !renewsOrReleases(r) && !f.core.Administrative(f.conns.principal(id), r) {
		if detail := f.overQuota(now, id); detail != "" {
			f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, detail)
			return
		}
	}
	if detail := f.overloaded(now, r); detail != "" {
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, detail)
		return
	}
	reason, detail := f.host.Admit(r)
	if reason == dlmv1.Reason_REASON_UNSUPPORTED || f.whyMayNotSend(by.Caller, r) != "" {
		f.queueRejection(id, r)
		return
	}
	if reason != dlmv1.Reason_REASON_OK {
		f.refuse(id, r, reason, detail)
		return
	}
	principal := by.Caller
	size := r.SizeVT() + len(principal)
	p := &pending{id: key, req: r, principal: principal, first: [1]uint64{id}, since: now, size: size}
	p.conns, p.memory = p.first[:], r.Footprint()
	if detail := f.outOfMemory(p); detail != "" {
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED, detail)
		return
	}
	if op := r.GetAppend(); op != nil {
		_, exists := f.core.File(op.GetFile())
		p.newFile = !exists
	}
	f.requests.add(p)
	if r.GetAcquire().GetCancelWithCall() {
		f.conns.trackAcquire(id, r, f.core.LastToken())
	} else if c := r.GetCancel(); c != nil {
		delete(f.conns.asked, seqID{r.GetSession(), c.GetSequence()}) // the Cancel's response reports the outcome
	}
}

// known reports whether another copy of the acquire is pending, queued or granted.
func (f *Frontend) known(key identity, r *dlmv1.Request) bool {
	answer, queued := f.core.Lookup(r)
	return f.requests.find(key) != nil || queued != nil || answer.GetToken() != 0
}

// Abandon reports that a unary call has ended before its caller learned the outcome of its acquire
// with cancel_with_call. It then queues a request that cancels the acquire, unless another call may
// have learned the outcome. A result of false means that it cannot decide yet: call it again after the
// next batch. Only the call that submitted the acquire can abandon it. A duplicate may come from
// another client, or from a proxy whose first copy was granted and answered.
func (f *Frontend) Abandon(now time.Duration, id uint64) (decided bool) {
	c := f.conns.live[id]
	if reason, _ := f.host.Closed(); c == nil || !f.conns.ownsAcquire(c) || reason != dlmv1.Reason_REASON_OK {
		return true
	}
	r := c.acquire
	if f.requests.find(identityOf(r)) != nil {
		return false // it may be a duplicate whose first response was dropped
	}
	if _, queued := f.core.Lookup(r); queued == nil && !c.granted {
		return true
	}
	op := r.GetAcquire()
	gone := &dlmv1.Request{Session: r.GetSession(), Instance: r.GetInstance(), Op: &dlmv1.Request_Abandon{
		Abandon: &dlmv1.Abandon{Lock: op.GetLock(), Also: op.GetAlso(), Sequence: r.GetSequence()},
	}}
	f.logAbandon(now, gone)
	return true
}

func abandonID(session, sequence uint64) identity {
	return identity{session: session, key: fmt.Sprintf("abandon %d", sequence)}
}

// logAbandon queues an Abandon for the log. It gets no response.
func (f *Frontend) logAbandon(now time.Duration, r *dlmv1.Request) {
	p := &pending{id: abandonID(r.GetSession(), r.GetAbandon().GetSequence()), req: r, since: now, size: r.SizeVT()}
	if f.requests.find(p.id) == nil {
		f.requests.add(p)
	}
}

// abandoning reports whether an Abandon of this acquire has yet to be applied.
func (f *Frontend) abandoning(r *dlmv1.Request) bool {
	return len(f.requests.keyed) > 0 && f.requests.find(abandonID(r.GetSession(), r.GetSequence())) != nil
}

// Lead is called on a new leader. It abandons the acquires with cancel_with_call that earlier leaders
// have left in the queues. The host calls it before it accepts any request, so that no client is told
// of a grant that is about to be released.
func (f *Frontend) Lead(now time.Duration) {
	for _, r := range f.core.Abandons() {
		f.logAbandon(now, r)
	}
}

// fenced answers a request from a session instance that has been superseded. Instances only grow,
// so the response is final and needs no log entry. This also keeps the old instance's requests from
// colliding with the new one's, which reuse its sequence numbers.
func (f *Frontend) fenced(r *dlmv1.Request) *dlmv1.Answer {
	current, ok := f.core.SessionInstance(r.GetSession())
	if !ok || r.GetSequence() == 0 || r.GetInstance() >= current {
		return nil
	}
	detail := "another instance of the session has attached"
	if r.GetInstance() == 0 { // instances start at 1
		detail = "the field instance is missing, so the request seems to be from another instance; " +
			"send the one from the answer to open or attach"
	}
	return &dlmv1.Answer{
		Session: r.GetSession(), Sequence: r.GetSequence(), Index: f.host.Applied(), Stamp: f.core.Now(),
		Reason: dlmv1.Reason_REASON_INSTANCE_FENCED, Detail: detail,
		Instance: current,
	}
}

// joinPending adds a connection to a pending request of which it has sent a duplicate.
func (f *Frontend) joinPending(id uint64, r *dlmv1.Request, p *pending) {
	if r.GetInstance() != p.req.GetInstance() {
		f.refuse(id, r, dlmv1.Reason_REASON_OVERLOADED,
			"a request from the previous instance with this sequence number is still in progress")
		return
	}
	if !proto.Equal(&dlmv1.Request{Op: r.GetOp()}, &dlmv1.Request{Op: p.req.GetOp()}) {
		f.refuse(id, r, dlmv1.Reason_REASON_SEQUENCE_REUSED,
			"a different request with the same sequence number or key is in progress")
		return
	}
	p.conns = slices.DeleteFunc(p.conns, func(c uint64) bool { return f.conns.live[c] == nil || c == id })
	p.conns = append(p.conns, id)
}

// refuse answers without logging. The response has index 0 and is not the request's final result.
func (f *Frontend) refuse(id uint64, r *dlmv1.Request, reason dlmv1.Reason, detail string) {
	a := &dlmv1.Answer{Session: r.GetSession(), Sequence: r.GetSequence(), Reason: reason, Detail: detail}
	if key := identityOf(r).key; key != "" {
		a.Key = []byte(key)
	}
	f.conns.answer(id, a)
}

// refuseAll refuses every request that has no answer, in order of identity.
func (t *requestTable) refuseAll(f *Frontend, reason dlmv1.Reason, detail string) {
	for _, p := range t.sorted() {
		for _, c := range p.conns {
			f.refuse(c, p.req, reason, detail)
		}
	}
	*t = requestTable{}
	t.init()
}
