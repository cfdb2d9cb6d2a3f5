package frontend

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// frameBytes is the approximate size at which a new frame begins, far below gRPC's default limit of
// 4 MiB.
const frameBytes = 1 << 20

// readOverhead is the fixed cost of a response to a read, expressed in bytes.
const readOverhead = 128

// conn is one stream or one unary call. A unary call gets a single response, and no hello.
type conn struct {
	id        uint64
	unary     bool
	principal string        // "" = unauthenticated
	key       core.KeyState // whether its JWT is verified
	origin    Origin        // set if the server itself has made the call
	frames    []Outgoing    // ready to be sent

	// Flow control of reads: response bytes that may not have been sent yet, bytes that the host is
	// reading from files, and the parked reads, which wait until those bytes are below
	// Config.ReadWindow.
	unsent, reading int
	parked          []readRequest
	resumed         bool // parked has an entry in readQueue.ready
	awaited         bool // the host has been asked to call Taken

	watches []*lockWatch // waiting, in order of arrival

	acquire     *dlmv1.Request // the acquire with cancel_with_call that this unary call submitted
	tokenBefore uint64         // the last fencing token at that time
	granted     bool           // this call got the grant's first response
}

// connTable holds the live connections, their unsent frames, and the connection that gets each
// session's notices.
type connTable struct {
	live    map[uint64]*conn
	bound   map[uint64]uint64 // session -> connection of its last open or attach; may name a dead one
	asked   map[seqID]uint64  // acquire with cancel_with_call -> the only call that can learn its outcome
	dirty   []*conn           // with unsent frames, in the order of their first frame
	mute    bool              // drop responses and notices to streams
	counts  Answers
	rates   rateLimiter
	denials []Denial      // for the next Denials
	tokens  tokenRefusals // refusals of JWTs

	readBytes uint64   // total of all responses to reads, with readOverhead
	awaits    []uint64 // connections that the next Drain asks the host to call Taken for
}

func (t *connTable) init() {
	t.live = map[uint64]*conn{}
	t.bound = map[uint64]uint64{}
	t.asked = map[seqID]uint64{}
}

// Connect registers a stream, and sends hello as its first frame.
func (f *Frontend) Connect(id uint64, hello *dlmv1.Hello) {
	c := &conn{id: id}
	f.conns.live[id] = c
	f.conns.greet(c, hello)
}

func (t *connTable) greet(c *conn, h *dlmv1.Hello) { t.begin(c).add(h.SizeVT()).Hello = h }

// ConnectUnary registers a unary call: a connection that gets no hello and no notices.
func (f *Frontend) ConnectUnary(id uint64) {
	f.conns.live[id] = &conn{id: id, unary: true}
}

// SetPrincipal sets a connection's authenticated principal. Call it before the connection's first
// Receive.
func (f *Frontend) SetPrincipal(id uint64, principal string) { f.conns.live[id].principal = principal }

// principal returns a connection's principal, or "" if the connection is closed.
func (t *connTable) principal(id uint64) string {
	if c := t.live[id]; c != nil {
		return c.principal
	}
	return ""
}

// Disconnect forgets a connection. Requests that it sent take effect all the same.
func (f *Frontend) Disconnect(id uint64) {
	if c := f.conns.live[id]; c != nil {
		f.reads.parked -= len(c.parked)
		for _, r := range c.parked {
			f.reads.memory -= r.memory
		}
		f.reads.watches.drop(c, func(*lockWatch) bool { return true })
		delete(f.conns.live, id)
		if f.conns.ownsAcquire(c) {
			delete(f.conns.asked, c.acquireID())
		}
	}
}

// trackAcquire records that a connection submitted an acquire with cancel_with_call.
func (t *connTable) trackAcquire(id uint64, r *dlmv1.Request, lastToken uint64) {
	if c := t.live[id]; c.unary {
		c.acquire, c.tokenBefore = r, lastToken
		t.asked[c.acquireID()] = id
	}
}

func (c *conn) acquireID() seqID { return seqID{c.acquire.GetSession(), c.acquire.GetSequence()} }

// ownsAcquire reports whether only this call can learn the outcome of its acquire.
func (t *connTable) ownsAcquire(c *conn) bool {
	return c.acquire != nil && t.asked[c.acquireID()] == c.id
}

// streams counts the connections that are not unary calls.
func (t *connTable) streams() (count int) {
	for _, id := range sortedConns(t.live) {
		if !t.live[id].unary {
			count++
		}
	}
	return count
}

// begin starts a new frame.
func (t *connTable) begin(c *conn) *Outgoing {
	if len(c.frames) == 0 {
		t.dirty = append(t.dirty, c)
	}
	c.frames = append(c.frames, Outgoing{Conn: c.id, Frame: dlmv1.NewServerFrame()})
	return &c.frames[len(c.frames)-1]
}

// add accounts for a field of the given size, with its tag and length, and returns the frame.
func (o *Outgoing) add(size int) *dlmv1.ServerFrame {
	o.Bytes += size + 1 + protowire.SizeVarint(uint64(size))
	return o.Frame
}

// frame returns a frame with space for size bytes, or nil if the connection is closed or muted.
func (t *connTable) frame(id uint64, size int) *dlmv1.ServerFrame {
	c := t.live[id]
	if c == nil || t.mute && !c.unary {
		return nil
	}
	if n := len(c.frames); n > 0 {
		// The hello travels alone.
		if last := &c.frames[n-1]; last.Bytes+size <= frameBytes && last.Frame.Hello == nil {
			return last.add(size)
		}
	}
	return t.begin(c).add(size)
}

// A Denial is a refusal for the audit log.
type Denial struct{ Principal, Detail string }

// Denials returns the denials since the last call.
func (f *Frontend) Denials() (all []Denial) {
	all, f.conns.denials = f.conns.denials, nil
	return all
}

// count records a response for the metrics and the audit log.
func (t *connTable) count(id uint64, reason dlmv1.Reason, detail string) {
	t.counts.add(reason)
	if reason == dlmv1.Reason_REASON_DENIED && t.live[id] != nil {
		t.denials = append(t.denials, Denial{t.principal(id), detail})
	}
}

func (t *connTable) answer(id uint64, a *dlmv1.Answer) {
	t.count(id, a.GetReason(), a.GetDetail())
	if len(t.asked) > 0 && a.GetReason() == dlmv1.Reason_REASON_OK {
		if c := t.live[id]; c != nil && c.acquire != nil {
			c.granted = a.GetToken() > c.tokenBefore // otherwise it is a duplicate whose first response was dropped
		}
	}
	size := a.SizeVT()
	if size > maxAnswerBytes {
		a = truncate(a, maxAnswerBytes)
		size = a.SizeVT()
	}
	if f := t.frame(id, size); f != nil {
		f.Answers = append(f.Answers, a)
	}
}

func (t *connTable) read(id uint64, a *dlmv1.ReadAnswer) {
	t.count(id, a.GetReason(), a.GetDetail())
	size := a.SizeVT()
	if f := t.frame(id, size); f != nil {
		f.Reads = append(f.Reads, a)
		t.live[id].unsent += size
	}
	t.readBytes += uint64(size) + readOverhead
}

func (t *connTable) notice(id uint64, m *dlmv1.Notice) {
	if c := t.live[id]; c == nil || c.unary {
		return
	}
	if f := t.frame(id, m.SizeVT()); f != nil {
		f.Notices = append(f.Notices, m)
	}
}

// bind makes a stream the one that gets the session's notices.
func (t *connTable) bind(session, id uint64) {
	if c := t.live[id]; c != nil && !c.unary {
		t.bound[session] = id
	}
}

// drain returns the unsent frames, grouped by connection. It skips connections that have closed.
func (t *connTable) drain() []Outgoing {
	out := slices.Grow([]Outgoing(nil), len(t.dirty))
	for _, c := range t.dirty {
		if t.live[c.id] == c {
			out = append(out, c.frames...)
		}
		clear(c.frames)
		c.frames = c.frames[:0]
	}
	t.dirty = t.dirty[:0]
	return out
}

// GreetAll sends a new hello to every stream.
func (f *Frontend) GreetAll(h *dlmv1.Hello) {
	for _, id := range sortedConns(f.conns.live) {
		if c := f.conns.live[id]; !c.unary {
			f.conns.greet(c, h)
		}
	}
}

// Outgoing is a frame for one connection.
type Outgoing struct {
	Conn  uint64
	Frame *dlmv1.ServerFrame
	Bytes int // the encoded size of Frame
}

// Answers counts responses by their reason, including those to reads and duplicates.
type Answers [64]uint64

func (a *Answers) add(r dlmv1.Reason) {
	if r >= 0 && int(r) < len(a) {
		a[r]++
	}
}
