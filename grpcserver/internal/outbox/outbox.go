package outbox

import (
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
)

// peer is the far end of a connection as the node goroutine sees it. None of its methods blocks.
type Peer interface {
	// deliver hands a frame of so many bytes over. False: the peer has had its last frame, the connection is over for the node.
	Deliver(f *dlmv1.ServerFrame, size int64) bool
	// await calls taken once everything that was handed over so far has been sent, or at once. taken does not block either.
	Await(taken func())
	// finish ends the connection with a status, once what was delivered is sent.
	Finish(err error)
	// abort ends it at once.
	Abort(err error)
}

// sendBytes is about how large a frame may grow when frames are put together. One frame may always be larger by itself.
const MergeBytes = 1 << 20

// outbox holds the frames that wait to be sent on one stream.
type Outbox struct {
	share *Budget
	wake  chan struct{} // holds a token when something changed that the writer wants to know
	done  chan struct{} // closed when the stream is to end

	mu       sync.Mutex
	owed     int                  // requests that the node has not taken yet, and reads without an answer
	asked    map[askedID]struct{} // requests without an answer, of streams that can be half closed; nil: of any other
	busy     int                  // those of them that the server works on: not the acquires that wait in queues, about
	frames   []sized
	bytes    int64
	lastErr  error // the status, once finishing or done
	finishes bool
	ended    bool
	// The client sends nothing more.
	halfClosed bool
	sending    bool   // somebody has what next gave out last
	claimed    bool   // by the reader, see claim
	taken      func() // to be called when nothing waits and nothing is being sent; may be nil
}

type sized struct {
	frame *dlmv1.ServerFrame
	bytes int64
}

// outboxes is what all streams share.
type Budget struct {
	PerStream int64
	Total     int64
	Streams   atomic.Int64
	Bytes     atomic.Int64
}

// limit is how much one stream may have waiting now: everybody gets an equal share once memory is short.
func (o *Budget) limit() int64 {
	if o.Bytes.Load() < o.Total {
		return o.PerStream
	}
	return min(o.PerStream, o.Total/max(o.Streams.Load(), 1))
}

func New(share *Budget) *Outbox {
	return &Outbox{share: share, wake: make(chan struct{}, 1), done: make(chan struct{})}
}

// askedID is what a request and its answer have in common, and all copies of it. Copies that come before the answer are answered once.
type askedID struct {
	session, sequence uint64
	key               string // of Open and Attach
}

func askedIn(session, sequence uint64, key []byte) askedID {
	if len(key) > 0 {
		return askedID{key: string(key)}
	}
	return askedID{session: session, sequence: sequence}
}

// remembers has the outbox of a new stream know when nothing more is to be answered on it.
func (o *Outbox) TrackRequests() { o.asked = map[askedID]struct{}{} }

// takes is told which requests the node takes, in the turn in which it does.
func (o *Outbox) Accepted(requests []*dlmv1.Request) {
	if o.asked == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.owed -= len(requests)
	for _, r := range requests {
		key := r.GetOpen().GetKey()
		if a := r.GetAttach(); a != nil {
			key = a.GetKey()
		}
		o.asked[askedIn(r.GetSession(), r.GetSequence(), key)] = struct{}{}
	}
}

func (o *Outbox) signal() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// deliver queues a frame. A stream whose client has not read what waits already is ended: one frame is always taken,
// however large.
func (o *Outbox) Deliver(f *dlmv1.ServerFrame, size int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended || o.finishes {
		return false
	}
	if o.bytes > 0 && o.bytes+size > o.share.limit() {
		o.endLocked(ErrNotReading)
		return false
	}
	if o.asked != nil {
		for _, a := range f.GetAnswers() {
			delete(o.asked, askedIn(a.GetSession(), a.GetSequence(), a.GetKey()))
		}
	}
	o.frames = append(o.frames, sized{f, size})
	o.bytes += size
	o.share.Bytes.Add(size)
	if !o.claimed {
		o.signal()
	}
	return true
}

// claim makes what is delivered from now on the caller's to send, instead of the writer's. It fails if something is being sent, or
// waits. Until give, next is the caller's alone.
func (o *Outbox) Claim() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sending || len(o.frames) > 0 || o.finishes || o.ended {
		return false
	}
	o.claimed = true
	return true
}

// give ends a claim.
func (o *Outbox) Unclaim() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.claimed = false
	if len(o.frames) > 0 || o.finishes {
		o.signal()
	}
}

func (o *Outbox) Await(taken func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.taken = taken
	if !o.sending && len(o.frames) == 0 {
		o.tellTaken()
	}
}

func (o *Outbox) tellTaken() {
	if o.taken != nil && !o.ended {
		o.taken()
	}
	o.taken = nil
}

func (o *Outbox) Finish(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.ended || o.finishes {
		return
	}
	o.finishes, o.lastErr = true, err
	o.signal()
}

func (o *Outbox) Abort(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.endLocked(err)
}

func (o *Outbox) endLocked(err error) {
	if o.ended {
		return
	}
	o.ended, o.lastErr = true, err
	o.share.Bytes.Add(-o.bytes)
	o.frames, o.bytes = nil, 0
	close(o.done)
}

// err is the status to end the stream with.
func (o *Outbox) Err() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.lastErr
}

// next returns everything that can be sent as one frame, nil if nothing waits; the writer (claimer is false) gets nothing from a claimed
// outbox. What it gave out last is sent by then. With the last frame of a finishing stream sent, it ends the stream.
func (o *Outbox) next(claimer bool) *dlmv1.ServerFrame {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.claimed && !claimer {
		return nil
	}
	o.sending = len(o.frames) > 0
	if !o.sending {
		o.tellTaken()
		if o.finishes {
			o.endLocked(o.lastErr)
		}
		o.endIfDone()
		return nil
	}
	n, size := 1, o.frames[0].bytes
	for n < len(o.frames) && size+o.frames[n].bytes <= MergeBytes && o.frames[n-1].frame.GetHello() == nil && o.frames[n].frame.GetHello() == nil {
		size += o.frames[n].bytes
		n++
	}
	f := merge(o.frames[:n])
	o.frames = o.frames[n:]
	if len(o.frames) == 0 {
		o.frames = nil
	}
	o.bytes -= size
	o.share.Bytes.Add(-size)
	return f
}

// merge puts frames without a hello together. Those it is given may belong to nobody else; the answers in them are shared and only read.
func merge(frames []sized) *dlmv1.ServerFrame {
	f := frames[0].frame
	for _, more := range frames[1:] {
		f.Answers = append(f.Answers, more.frame.GetAnswers()...)
		f.Reads = append(f.Reads, more.frame.GetReads()...)
		f.Notices = append(f.Notices, more.frame.GetNotices()...)
	}
	return f
}

// reply is the peer of a unary call: it takes one frame.
type Reply struct {
	Frame chan *dlmv1.ServerFrame // holds one
	Err   chan error              // holds one
	Stays bool                    // the call says itself when it is over, because that cancels its acquire if the caller has heard nothing
}

func NewReply() *Reply {
	return &Reply{Frame: make(chan *dlmv1.ServerFrame, 1), Err: make(chan error, 1)}
}

func (r *Reply) Deliver(f *dlmv1.ServerFrame, _ int64) bool {
	select {
	case r.Frame <- f:
	default:
	}
	return r.Stays
}

func (r *Reply) Await(func()) {} // it gets one answer

func (r *Reply) Finish(err error) { r.Abort(err) }

func (r *Reply) Abort(err error) {
	select {
	case r.Err <- err:
	default:
	}
}

// took counts what the client asked for, and returns how much the server works on now.
func (o *Outbox) Received(n int) (busy int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.asked != nil {
		o.owed += n
	}
	o.busy += n
	return o.busy
}

// sends counts what is about to be sent: so many answers, and notices that acquires wait. The answer to one that waited counts twice for busy,
// which may so be too low, never too high. It is called before the sending, because the client may ask again before that has returned.
func (o *Outbox) sends(answers, waits int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.busy = max(o.busy-answers-waits, 0)
}

// answered counts answers to reads that were sent.
func (o *Outbox) answered(reads int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.owed -= reads
}

// halfClose is told that the client sends nothing more: the stream ends when it owes no more answers.
func (o *Outbox) HalfClose() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.halfClosed = true
	o.endIfDone()
}

// endIfDone ends a stream on which nothing more can come. The caller has mu.
func (o *Outbox) endIfDone() {
	if o.halfClosed && o.owed <= 0 && len(o.asked) == 0 && len(o.frames) == 0 && !o.sending {
		o.endLocked(nil)
	}
}

// write is the stream's writer.
func Write(stream Sender, out *Outbox) {
	for Send(stream, out, false) {
		select {
		case <-out.wake:
		case <-out.done:
			return
		}
	}
}

// send sends whatever is ready in as few messages as it can. It says false if the stream has failed.
func Send(stream Sender, out *Outbox, claimer bool) bool {
	for f := out.next(claimer); f != nil; f = out.next(claimer) {
		answers, waits := counts(f)
		out.sends(answers, waits)
		if err := stream.Send(f); err != nil {
			out.Abort(err)
			return false
		}
		if out.asked != nil {
			out.answered(answers - len(f.GetAnswers()))
		}
	}
	return true
}

// counts are the answers in a frame, and how often it says that an acquire or a watch waits.
func counts(f *dlmv1.ServerFrame) (answers, waits int) {
	for _, a := range f.GetReads() {
		if a.GetWaits() {
			waits++
			answers--
		}
	}
	for _, m := range f.GetNotices() {
		if m.GetKind() == dlmv1.Notice_KIND_QUEUED {
			waits++
		}
	}
	return answers + len(f.GetAnswers()) + len(f.GetReads()), waits
}

// ErrNotReading ends a stream whose client lets too much wait.
var ErrNotReading = status.Error(codes.ResourceExhausted, "the client is not reading its responses: the send buffer limit is exceeded")

// Sender sends frames on a stream.
type Sender interface {
	Send(*dlmv1.ServerFrame) error
}

// Done is closed when the stream is to end.
func (o *Outbox) Done() <-chan struct{} { return o.done }
