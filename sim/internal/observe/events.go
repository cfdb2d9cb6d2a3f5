package observe

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/wal"
)

// Topic delivers one kind of event to its subscribers: at once, in the order of their subscriptions.
// A subscriber must not modify what it receives.
type Topic[T any] struct{ subscribers []func(T) }

// Subscribe adds a subscriber.
func (t *Topic[T]) Subscribe(f func(T)) { t.subscribers = append(t.subscribers, f) }

// Publish calls all subscribers.
func (t *Topic[T]) Publish(event T) {
	for _, f := range t.subscribers {
		f(event)
	}
}

// Events has a topic for everything that can be observed.
type Events struct {
	// The phases of a run. Each event is the current time.
	RunBegan    Topic[time.Duration]
	StepEnded   Topic[time.Duration] // after every step of the simulation
	FaultsEnded Topic[time.Duration]
	Rejoined    Topic[time.Duration] // after that, once all servers are members again
	CalmBegan   Topic[time.Duration] // from now on there are only faults that sessions must survive

	// Faults.
	FaultInjected   Topic[Fault]
	LeaderWillFail  Topic[Server] // after the faults have ended; that justifies one election
	LeaderHung      Topic[Server] // that failure is a hung process or disk
	ClientCutOff    Topic[Client] // after the faults have ended, it cannot renew its sessions
	ClientSuspended Topic[Client]
	DiskLost        Topic[DiskLoss]

	// Applications and their libraries.
	ClientRan      Topic[int] // a client with this ID runs code, which may change what it holds
	ClientExited   Topic[int]
	CallMade       Topic[*Call]
	CallEnded      Topic[Result]
	Notified       Topic[Notification]
	SessionAdopted Topic[Adoption]
	Granted        Topic[Grant]
	HoldJoined     Topic[Join]
	Claimed        Topic[Hold] // an application begins to rely on a token
	Downgrading    Topic[Downgrade]
	MarkedClean    Topic[Hold] // one user leaves the named slots clean
	WorkEnded      Topic[Outcome]
	GuardBegan     Topic[*Hold] // work under engine.Guard
	GuardEnded     Topic[*Hold] // with the same pointer

	// The messages of clients.
	RequestSent    Topic[Request]
	FrameSent      Topic[ClientFrame] // after RequestSent for each of its requests
	FrameThawed    Topic[ClientFrame] // a client that was frozen is about to send it
	ClientFlushed  Topic[Client]      // it has sent all that it wants to
	AnswerReceived Topic[Answer]      // before the library sees it
	FrameReceived  Topic[ServerFrame] // after the library has processed it

	// Naive clients publish only these, ClientRan and ClientExited.
	NaiveRequestSent    Topic[*dlmv1.Request]
	NaiveAnswerReceived Topic[*dlmv1.Answer]
	NaiveClaimed        Topic[NaiveClaim]

	// The life of a server.
	Recovered     Topic[Recovery] // the data directory is open, but the server is not up yet
	ServerStarted Topic[Recovery]
	ServerKilled  Topic[Server] // a crash or shutdown of the plan is about to end it
	ServerExiting Topic[Exit]   // for any reason; it is still up
	CaughtUp      Topic[CatchUp]

	// One step of a server, in this order.
	FrameArrived    Topic[ArrivedFrame] // before the node sees it
	EntryApplied    Topic[Entry]        // on each server, and again after a restart
	ServerStepped   Topic[Server]
	ServerLeads     Topic[Server] // in every step of a leader
	ServerAdvanced  Topic[Server] // its applied index has changed
	ServerDecided   Topic[Server] // it keeps running, and has sent nothing of this step yet
	PeerMessageSent Topic[PeerMessage]
	HelloSent       Topic[ServerHello]
	AnswerSent      Topic[ServerAnswer]
	ReadAnswerSent  Topic[ServerReadAnswer]

	// The disk of a server.
	LogSynced       Topic[LogWrite]
	SnapshotBegan   Topic[LogIndex]
	SnapshotWritten Topic[SnapshotPart]
	DiskTasksMet    Topic[DiskOverlap]
}

// Fault is a fault of the plan that is being injected.
type Fault struct {
	*spec.Fault
	Disturbs Disturbance
}

// Disturbance says for how long a fault justifies that leadership or votes move.
type Disturbance int

// Most faults disturb while they last.
const (
	WhileItLasts Disturbance = iota
	Never                    // it affects only clients, or only what DiskState shows
	ForGood
)

// DiskLoss is published before a server's disk is replaced by an empty one or an older copy.
type DiskLoss struct {
	Server Server
	Empty  bool
}

// Adoption says that an application has opened or attached a session.
type Adoption struct {
	Client         Client
	Session        uint64
	ConfirmsByHand bool // it acknowledges a revocation by unlocking
}

// Grant is a hold that a call has returned.
type Grant struct {
	Hold
	Acquire  *dlmv1.Acquire // nil if an attach has found the hold
	LeaseEnd time.Duration  // on the client's clock
}

// Join says that a reentrant call has returned a hold that its session already had.
type Join struct {
	Hold
	Waited    bool
	Unclaimed bool // the call that acquired the hold had given up
	Selector  string
}

// Downgrade says that an application is about to make an exclusive hold shared.
type Downgrade struct {
	Hold
	Permits, Weight uint64
}

// Outcome is how the work under a hold has ended, according to its application.
type Outcome struct {
	Hold
	Lost       bool
	Keep       time.Duration // the minimum hold time, if the work has ended within it
	ExitStatus *uint32
}

// NaiveClaim is a hold of a naive client.
type NaiveClaim struct {
	Client            int
	Session, Instance uint64
	Lock              string
	Token             uint64
	Held              func() bool // asks the client whether it still relies on the hold
}

// Request is one copy of a request that a client sends.
type Request struct {
	Client Client
	*dlmv1.Request
}

// Answer is one copy of an answer that a client receives.
type Answer struct {
	Client Client
	*dlmv1.Answer
}

// ClientFrame is a frame from a client.
type ClientFrame struct {
	Client Client
	Frame  *dlmv1.ClientFrame
}

// ServerFrame is a frame to a client.
type ServerFrame struct {
	Client     Client
	Frame      *dlmv1.ServerFrame
	MissedTime bool // the library has learned from it that its clock stood still
	Late       bool // it is a late copy, which the network may deliver on another connection
}

// Recovery is what a server has read from its data directory.
type Recovery struct {
	Server Server
	*wal.Recovered
	BatchVersion uint64 // the newest that this incarnation lets the cluster write
}

// Exit is the end of a server's process.
type Exit struct {
	Server Server
	// Failover is set if it is the only fault, so that sessions must survive it (L4).
	Failover bool
}

// CatchUp is a finished download of another server's snapshot.
type CatchUp struct {
	Server Server
	Took   time.Duration
}

// Entry is a log entry that a server has applied.
type Entry struct {
	Server       Server
	Index, Stamp uint64
	Hash         uint64 // covers the requests and the output
	Requests     []*dlmv1.Request
	Output       core.Output
}

// PeerMessage is an encoded dlmv1.PeerMessage that a server sends.
type PeerMessage struct {
	Server Server
	Data   []byte
}

// Connection is a client's connection at one instant, on the server whose node serves it.
type Connection struct {
	ID      uint64 // unique in the run
	Caller  string // as which the simulator has authenticated it
	Applied uint64 // the server's last applied index
	Date    uint64 // the server's wall clock in Unix milliseconds, or 0 if it has none
}

// ArrivedFrame is a client's frame that has reached the server that serves it.
type ArrivedFrame struct {
	On    Connection
	Frame *dlmv1.ClientFrame
}

// ServerHello is a hello that a server sends.
type ServerHello struct {
	On Connection
	*dlmv1.Hello
}

// ServerAnswer is an answer that a server sends.
type ServerAnswer struct {
	Server Server
	On     Connection
	*dlmv1.Answer
}

// ServerReadAnswer is the same for a read.
type ServerReadAnswer struct {
	On Connection
	*dlmv1.ReadAnswer
}

// LogWrite is consecutive entries in a server's log. They replace all from their first index on.
type LogWrite struct {
	Server  Server
	Entries []*raftpb.Entry
}

// LogIndex is an index in a server's log.
type LogIndex struct {
	Server Server
	Index  uint64
}

// SnapshotPart is a part of a snapshot that has reached the disk.
type SnapshotPart struct {
	Server Server
	wal.Snapshot
	First, Last bool
}

// DiskOverlap says that the log task or the file task is about to perform an operation, while the
// other is paused before or after one of its own.
type DiskOverlap struct {
	Log, Files simdisk.Op
	LogRuns    bool // it is the log task that performs its operation
}
