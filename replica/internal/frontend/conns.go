package frontend

import (
	"google.golang.org/protobuf/encoding/protowire"

	dlmv1 "dlm/api/dlm/v1"
)

// frameBytes is about how large a frame may grow before another one is begun, far below gRPC's default limit of 4 MiB.
const frameBytes = 1 << 20

// eachRead is what an answer to a read costs at least, counted in bytes of a large one.
const eachRead = 128

// conn is one stream, or one unary call (which is a stream that gets a single answer and no hello).
type conn struct {
	id     uint64
	unary  bool
	who    string     // at the other end, "" if nobody knows
	frames []Outgoing // ready to be sent

	// Reads: bytes of answers that were handed out, and may not have left; bytes that the file goroutine reads for it; what waits
	// until there is room for more.
	untaken, reading int
	parked           []readRequest
	resumed          bool // parked has its place in line
	awaited          bool // Taken will come

	watches []*lockWatch // that wait, in the order in which they came

	acquire *dlmv1.Request // with cancel_with_call, that was taken from this unary call
	before  uint64         // the last token then
	granted bool           // it was granted, and this is its first answer
}

// connTable knows the live connections, which of them each session's notices go to, and what waits to be sent.
type connTable struct {
	live  map[uint64]*conn
	bound map[uint64]uint64 // session -> connection of its last open or attach; may name a dead one
	asked map[seqID]uint64  // acquire with cancel_with_call -> the unary call that alone may hear what became of it
	dirty []*conn           // with frames to send, in the order in which they got the first
	mute  bool              // streams are told nothing any more
	given Answers
	rates rates

	readBytes uint64   // of all answers to reads so far, and something for each
	awaits    []uint64 // for the next Flush
}

func (t *connTable) init() {
	t.live = map[uint64]*conn{}
	t.bound = map[uint64]uint64{}
	t.asked = map[seqID]uint64{}
}

// Connect tells of a new stream. Its first frame is the hello.
func (f *Frontend) Connect(id uint64, hello *dlmv1.Hello) {
	c := &conn{id: id}
	f.conns.live[id] = c
	f.conns.greet(c, hello)
}

func (t *connTable) greet(c *conn, h *dlmv1.Hello) { t.begin(c).add(h.SizeVT()).Hello = h }

// ConnectUnary tells of a unary call: a connection without a hello, to which no notices are sent.
func (f *Frontend) ConnectUnary(id uint64) {
	f.conns.live[id] = &conn{id: id, unary: true}
}

// Knows says who is at the other end of a connection. Call it before anything is received on it. Rights go by it, so it has to be proved.
func (f *Frontend) Knows(id uint64, who string) { f.conns.live[id].who = who }

// who is at the other end of a connection, "" if it is gone.
func (t *connTable) who(id uint64) string {
	if c := t.live[id]; c != nil {
		return c.who
	}
	return ""
}

// Disconnect forgets a connection. Requests that it sent take effect all the same.
func (f *Frontend) Disconnect(id uint64) {
	if c := f.conns.live[id]; c != nil {
		f.reads.parked -= len(c.parked)
		f.reads.watches.drop(c, func(*lockWatch) bool { return true })
		delete(f.conns.live, id)
		if f.conns.onlyAsker(c) {
			delete(f.conns.asked, c.acquires())
		}
	}
}

// asks notes that an acquire with cancel_with_call was taken from a connection.
func (t *connTable) asks(id uint64, r *dlmv1.Request, lastToken uint64) {
	if c := t.live[id]; c.unary {
		c.acquire, c.before = r, lastToken
		t.asked[c.acquires()] = id
	}
}

func (c *conn) acquires() seqID { return seqID{c.acquire.GetSession(), c.acquire.GetSequence()} }

// onlyAsker says whether a call alone may hear what became of its acquire.
func (t *connTable) onlyAsker(c *conn) bool { return c.acquire != nil && t.asked[c.acquires()] == c.id }

// streams counts the connections that are no unary calls.
func (t *connTable) streams() (count int) {
	for _, id := range sortedConns(t.live) {
		if !t.live[id].unary {
			count++
		}
	}
	return count
}

// begin begins another frame.
func (t *connTable) begin(c *conn) *Outgoing {
	if len(c.frames) == 0 {
		t.dirty = append(t.dirty, c)
	}
	c.frames = append(c.frames, Outgoing{Conn: c.id, Frame: &dlmv1.ServerFrame{}})
	return &c.frames[len(c.frames)-1]
}

// add counts something of the given size, with its tag and its length, and returns the frame to add it to.
func (o *Outgoing) add(size int) *dlmv1.ServerFrame {
	o.Bytes += size + 1 + protowire.SizeVarint(uint64(size))
	return o.Frame
}

// frame is the one to add something of the given size to, nil if the connection is gone.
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

func (t *connTable) answer(id uint64, a *dlmv1.Answer) {
	t.given.add(a.GetReason())
	if len(t.asked) > 0 && a.GetReason() == dlmv1.Reason_REASON_OK {
		if c := t.live[id]; c != nil && c.acquire != nil {
			c.granted = a.GetToken() > c.before // else it is a copy of one whose first answer was forgotten
		}
	}
	size := a.SizeVT()
	if size > answerBytes {
		a = bounded(a, answerBytes)
		size = a.SizeVT()
	}
	if f := t.frame(id, size); f != nil {
		f.Answers = append(f.Answers, a)
	}
}

func (t *connTable) read(id uint64, a *dlmv1.ReadAnswer) {
	t.given.add(a.GetReason())
	size := a.SizeVT()
	if f := t.frame(id, size); f != nil {
		f.Reads = append(f.Reads, a)
		t.live[id].untaken += size
	}
	t.readBytes += uint64(size) + eachRead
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

// drain hands out what is to be sent, connection by connection. A connection that has gone since gets nothing.
func (t *connTable) drain() []Outgoing {
	var out []Outgoing
	for _, c := range t.dirty {
		if t.live[c.id] == c {
			out = append(out, c.frames...)
		}
		c.frames = nil
	}
	t.dirty = t.dirty[:0]
	return out
}

// GreetAll sends a hello to all who have had one.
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
	Bytes int // that it takes
}

// Answers counts answers by their reason, also those to reads and to duplicates.
type Answers [64]uint64

func (a *Answers) add(r dlmv1.Reason) {
	if r >= 0 && int(r) < len(a) {
		a[r]++
	}
}
