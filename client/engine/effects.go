package engine

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine/internal/route"
)

// Effects is the output of a Flush. The caller handles the fields in order, and finishes before the
// next Flush, which reuses the memory of Done.
//
// Safe leases (G2) depend on that order. A frame may confirm the loss of a hold, which lets the
// server grant the lock again, so the hold's users must learn of the loss first: Events precede
// Frames. An event may concern a lock that a completion of the same Flush grants: Done precedes
// Events. Waking the callers themselves may wait until the frames are sent.
type Effects struct {
	// Close lists connections to close. The engine has forgotten them, and needs no Disconnected.
	Close []uint64
	// Dial lists connections to open. Report each with Connected or Disconnected.
	Dial []Dial
	// Done lists the calls that have ended.
	Done []Completion
	// Events are in the order in which they occurred.
	Events []Event
	// Frames must be sent in order on each connection. They share memory with the caller's
	// operations, and must not be modified.
	Frames []Outgoing
}

// Dial requests a connection with the number Conn, to Endpoint if that is set and else to Address.
type Dial = route.Dial

// Outgoing is a frame to send.
type Outgoing struct {
	Conn  uint64
	Frame *dlmv1.ClientFrame
}

// Completion is the end of a call. Each call has exactly one.
type Completion struct {
	Call Call
	// Answer is the answer to a logged request, even if it is an error. It must not be modified.
	Answer *dlmv1.Answer
	// Again is the token of the existing hold that a Reenter has joined. Answer is nil in that case.
	Again uint64
	// Read is the answer to a Query.
	Read *dlmv1.ReadAnswer
	// Session is the session that the call opened, attached to or belonged to.
	Session uint64
	// LeaseEnd is Engine.LeaseEnd of an acquired lock. If the lock has been lost since, an event of
	// the same Flush says so.
	LeaseEnd time.Duration
	// Err is nil if and only if the call succeeded.
	Err error

	opened, locked bool // what Abandon has to undo before Flush returns the completion
}

// EventKind is the type of an Event.
type EventKind int

const (
	// EventSessionLost reports that the session is lost, and Err says why. An EventLockLost for each
	// of its holds precedes it. CloseSession does not cause it.
	EventSessionLost EventKind = iota + 1
	// EventLockLost reports, once, that the hold (Lock, Token) is lost. Err says why.
	EventLockLost
	// EventContended is a hint that another acquire waits for the hold (Lock, Token).
	EventContended
	// EventQueued is a hint that the acquire of Call waits for Lock in the server's queue.
	EventQueued
	// EventConnected reports that Server answers.
	EventConnected
	// EventDisconnected reports the end of the connection to Server. If the engine closed it, Err
	// says why.
	EventDisconnected
	// EventSilent reports that Server has been silent for too long, on a new connection or the
	// current one. The connection stays open.
	EventSilent
	// EventChanged reports that the hold (Lock, Token) has changed its mode, and now has the token To.
	EventChanged
)

// Event is a notification that no call has asked for.
type Event struct {
	Kind    EventKind
	Session uint64
	Lock    string
	Token   uint64
	To      uint64
	Shared  bool // the mode of To
	Call    Call
	Server  int
	// Endpoint is the resolved address of Server, as in Dial.
	Endpoint string
	// Err is the reason for a loss or a disconnection.
	Err error
}
