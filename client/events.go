package client

// EventKind identifies the type of an [Event].
type EventKind int

const (
	// LockLost reports that the hold of Lock with Token was lost. Err gives the cause.
	LockLost EventKind = iota + 1
	// SessionLost reports that the session was lost or closed, with all of its locks. Err gives the
	// cause. It is the session's last event.
	SessionLost
	// Contended reports that another acquire is waiting for Lock, which this session holds with
	// Token. Delivery is best effort.
	Contended
	// Queued reports that an acquire by this session is waiting for Lock. Delivery is best effort.
	Queued
)

func (k EventKind) String() string {
	switch k {
	case LockLost:
		return "lock lost"
	case SessionLost:
		return "session lost"
	case Contended:
		return "contended"
	case Queued:
		return "queued"
	}
	return "unknown"
}

// An Event is an asynchronous notification about a session.
type Event struct {
	Kind  EventKind
	Lock  string
	Token uint64
	// Err is the cause of a loss, and nil for other events.
	Err error
}

// Events returns the session's event channel, which is closed after [SessionLost]. When its buffer
// is full (see [WithEventBuffer]), the oldest event is dropped and counted. You do not need to read
// it to detect losses, because [Lock.Context] reports them too.
func (s *Session) Events() <-chan Event { return s.events }

// DroppedEvents returns the number of events that were dropped because the buffer was full.
func (s *Session) DroppedEvents() uint64 { return s.dropped.Load() }

// push adds an event, and drops the oldest if the buffer is full. Only the loop calls it, so there
// is no race with another sender.
func (s *Session) push(ev Event) {
	for {
		select {
		case s.events <- ev:
			return
		default:
		}
		select {
		case <-s.events:
			s.dropped.Add(1)
		default: // a reader was faster
		}
	}
}
