package grpcserver

import (
	"sync"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/grpcserver/internal/budget"
	"dlm/grpcserver/internal/intake"
	"dlm/grpcserver/internal/outbox"
	"dlm/replica"
)

// event is an input for the event loop. Its kind determines which fields are set.
type event struct {
	kind  eventKind
	key   core.KeyState // eventCall, eventFrame
	conn  uint64
	peer  outbox.Peer        // of a new connection
	who   string             // the new connection's principal
	from  replica.Origin     // eventStream, eventCall
	frame *dlmv1.ClientFrame // eventCall, eventFrame
	file  replica.FileResult
	log   replica.LogResult         // eventLogDone
	err   error                     // eventAbort
	begun chan<- struct{}           // eventTurn; closed when the event loop handles the event
	parts chan<- replica.BackupPart // eventBackup; has room for all requested parts
	leads chan<- bool               // eventStop: whether leadership must be transferred; capacity 1
	data  []byte                    // eventPeer
	cost  int64                     // eventCall, eventFrame, eventPeer: estimated bytes of memory

	inspect func(*core.Core) // eventInspect
	refused *intake.Refusal  // eventFrame: why its only request or read was not decoded; usually nil
}

type eventKind int

const (
	eventStream     eventKind = iota // a stream was opened
	eventStandby                     // a standby connection was opened
	eventCall                        // a unary call: a connection and its only frame
	eventFrame                       // a frame arrived on a stream
	eventDisconnect                  // a stream or a call has ended
	eventGone                        // a caller has left without the result of its cancel_with_call acquire
	eventPeer                        // a message from the member whose ID is conn
	eventPeerLost                    // the process of another member, whose id is conn, has ended
	eventTaken                       // a stream has sent the frames that the node was waiting for
	eventLogDone
	eventFileDone
	eventTurn       // only makes the event loop run, so that the node sees the current time
	eventInspect    // call inspect with the lock table
	eventBackup     // start a backup, whose ID is conn
	eventBackupNext // read the backup's next part
	eventBackupEnd  // end the backup
	eventStop       // refuse new requests, and end when idle
	eventAbort      // end now
)

// eventClass is a class of events whose bytes are limited together. Each has its own limit, so that
// neither clients nor large appends delay a heartbeat or a vote, and large frames do not delay a
// renewal.
type eventClass int

const (
	clientBudget  eventClass = iota // clients' small frames, and events without a cost
	uploadBudget                    // clients' large frames
	bulkBudget                      // members' large messages
	controlBudget                   // members' small messages, such as heartbeats and votes
	budgets                         // the number of classes
)

func (e *event) budget() eventClass {
	switch {
	case e.cost > budget.Small && e.kind != eventPeer:
		return uploadBudget
	case e.kind != eventPeer:
		return clientBudget
	case len(e.data) > replica.MaxControlBytes:
		return bulkBudget
	}
	return controlBudget
}

// inbox holds the events for the node goroutine. Frames and members' messages are limited by their
// bytes, and wait for space. Other events are few by nature, and never wait.
type inbox struct {
	wake chan struct{} // holds one value if events is not empty, or after a nudge

	mu     sync.Mutex
	space  sync.Cond // signalled when bytes falls or closed is set
	events []event
	bytes  [budgets]int64 // of the events; above limit by at most one event
	limit  [budgets]int64
	closed bool
}

func newInbox(limit int64) *inbox {
	b := &inbox{wake: make(chan struct{}, 1), limit: [budgets]int64{limit, limit, limit, limit}}
	b.limit[uploadBudget] /= 4 // a renewal may wait behind all of these large frames
	b.space.L = &b.mu
	return b
}

// put adds an event, after waiting for space if it is a frame. It returns false if the node goroutine
// has ended.
func (b *inbox) put(e event) bool { return b.putUnlessEnded(e, nil) }

// putUnlessEnded adds a stream's event, after waiting for space. It gives up and returns false once
// ended is closed: the node would drop the frame anyway, and waiting keeps the stream's buffers in
// memory.
func (b *inbox) putUnlessEnded(e event, ended <-chan struct{}) bool {
	if e.frame != nil {
		e.cost = frameCost(e.frame)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	used, limit := &b.bytes[e.budget()], b.limit[e.budget()]
	for e.cost > 0 && *used >= limit && !b.closed {
		select {
		case <-ended:
			return false
		default:
			b.space.Wait()
		}
	}
	if b.closed {
		return false
	}
	*used += e.cost
	b.events = append(b.events, e)
	if len(b.events) == 1 {
		b.nudge()
	}
	return true
}

// pending counts the events that have not been taken.
func (b *inbox) pending() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.events)
}

// nudge wakes the node goroutine.
func (b *inbox) nudge() {
	select {
	case b.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// take returns all pending events, which may be none, and keeps the caller's previous slice for reuse.
// It may be called at any time, not only after a receive from wake.
func (b *inbox) take(reuse []event) []event {
	clear(reuse)
	b.mu.Lock()
	defer b.mu.Unlock()
	taken := b.events
	b.events = reuse[:0]
	b.space.Broadcast()
	clear(b.bytes[:])
	select {
	case <-b.wake:
	default:
	}
	return taken
}

// close makes every later put fail, and returns the pending events.
func (b *inbox) close() []event {
	b.mu.Lock()
	defer b.mu.Unlock()
	late := b.events
	b.closed, b.events = true, nil
	b.space.Broadcast()
	return late
}

// frameCost estimates the memory that a decoded frame uses. An empty request has two bytes on the wire,
// but a few hundred in memory.
func frameCost(f *dlmv1.ClientFrame) int64 {
	cost := dlmv1.RequestFootprint * (1 + len(f.GetRequests()) + len(f.GetReads()))
	for _, r := range f.GetRequests() {
		cost += r.Footprint()
	}
	for _, r := range f.GetReads() {
		cost += r.Footprint()
	}
	return int64(cost)
}
