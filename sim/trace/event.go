package trace

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"dlm/netsim"
)

// Event is one thing that happened in a run, with its causes.
type Event struct {
	// ID counts from 1 in the order in which things happened.
	ID uint64
	// At is virtual time. Until is the end of an event with a known duration, such as a freeze, or 0.
	At, Until time.Duration
	Lane      Lane
	Kind      Kind
	// What refines Kind. For example, it names an operation or a fault.
	What string
	// Causes are the events without which this one would not have happened, the nearest first.
	Causes []uint64
	// Text is the description for people.
	Text string

	// Client is the client that the event concerns, or -1 if there is none or it is unknown.
	Client int
	// Message is the number of a network message, To is its receiver, and Copy tells duplicates
	// apart.
	Message uint64
	To      Lane
	Copy    netsim.Copy
	// Way is the direction in which a link is cut or healed.
	Way netsim.Way
	// Index is a log index. Sequence is a request's number within its session.
	Index, Sequence uint64
	// Refused is set if the result was not OK.
	Refused bool
	Shared  bool

	Locks    []string
	Sessions []uint64
	Tokens   []uint64
}

// Kind says what an Event is.
type Kind string

// The kinds are grouped by the lane in which they appear.
const (
	// The world: no lane.
	KindViolation Kind = "violation" // a guarantee is violated; What is its number
	KindHeal      Kind = "heal"      // no more faults
	KindFault     Kind = "fault"     // a fault of the plan, in the lane of the machine that it affects
	KindNote      Kind = "note"      // anything else

	// Any machine.
	KindUp      Kind = "up"      // a process starts
	KindDown    Kind = "down"    // a process ends: crash, power failure or shutdown
	KindFreeze  Kind = "freeze"  // a process stalls until Until, while its clock keeps running
	KindSend    Kind = "send"    // a message leaves
	KindDeliver Kind = "deliver" // a copy of it arrives (Lane is the receiver)
	KindDrop    Kind = "drop"    // a message is dropped; What is lost, cut, reset or gone

	// A client.
	KindCall    Kind = "call"    // an application calls the library
	KindReturn  Kind = "return"  // the call ends
	KindAnswer  Kind = "answer"  // the library receives a response
	KindNotice  Kind = "notice"  // the library receives a notice, or notifies the application
	KindConnect Kind = "connect" // a connection opens or closes (What)
	KindHeld    Kind = "held"    // the library begins to report a lock as held
	KindLease   Kind = "lease"   // the end of that lease moves to Until
	KindUnheld  Kind = "unheld"  // the library no longer reports the lock as held
	KindCut     Kind = "cut"     // one direction of a link is cut
	KindMend    Kind = "mend"    // that direction is healed

	// A server: what its lock table did.
	KindEntry   Kind = "entry"   // a log entry takes effect
	KindApply   Kind = "apply"   // a request takes effect or is refused
	KindGrant   Kind = "grant"   // a hold begins
	KindRevoke  Kind = "revoke"  // its token is invalid; it still blocks
	KindEnd     Kind = "end"     // a hold is over: What says how
	KindWait    Kind = "wait"    // an acquire queues
	KindUnwait  Kind = "unwait"  // an acquire leaves the queue
	KindSession Kind = "session" // a session begins or ends (What)
	KindLead    Kind = "lead"    // one of several servers begins to lead, or ceases to (What)

	// A disk.
	KindDisk     Kind = "disk"     // a task begins: What is log or files; Until is when it ends if nothing intervenes
	KindDiskDone Kind = "done"     // a task ends
	KindSegment  Kind = "segment"  // a log segment is created or removed
	KindSnapshot Kind = "snapshot" // a snapshot is created or removed
	KindFile     Kind = "file"     // a data file or sidecar is created, renamed or removed (What)
	KindSyncDir  Kind = "syncdir"  // the names of a directory are synced
)

// Lane is a machine. Its zero value is the world.
type Lane struct {
	Machine Machine
	Number  int
}

// Machine is a kind of machine.
type Machine string

// A server's disk has its own lane, with the server's number.
const (
	Client Machine = "client"
	Server Machine = "server"
	Disk   Machine = "disk"
)

func (l Lane) String() string {
	if l == (Lane{}) {
		return "world"
	}
	return string(l.Machine) + " " + strconv.Itoa(l.Number)
}

// String formats the event as one line of a trace.
func (e *Event) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%12.6f %6s  %-9s %-9s %s",
		e.At.Seconds(), "#"+strconv.FormatUint(e.ID, 10), e.Lane, e.Kind, e.Text)
	separator := "  <- "
	for _, c := range e.Causes {
		fmt.Fprintf(&b, "%s#%d", separator, c)
		separator = ", "
	}
	return b.String()
}

// WriteText writes one line for each event: the time in seconds, ID, lane, kind, text, and after an
// arrow the IDs of its causes.
func WriteText(w io.Writer, events []Event) error {
	for i := range events {
		if _, err := fmt.Fprintln(w, events[i].String()); err != nil {
			return err
		}
	}
	return nil
}

// ClientLane returns the lane of a client.
func ClientLane(n int) Lane { return Lane{Client, n} }

// ServerLane returns the lane of a server.
func ServerLane(n int) Lane { return Lane{Server, n} }

// DiskLane returns the lane of a server's disk.
func DiskLane(n int) Lane { return Lane{Disk, n} }
