package observe

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// NaiveLockPrefix begins the lock names of naive clients, which have no engine.
const NaiveLockPrefix = "naive-"

// Client is a view of a client machine.
type Client interface {
	Process
	// Library requires that the client is up.
	Library() Library
	// Instance returns the instance of a session that the process last opened or attached.
	Instance(session uint64) uint64
	// CurrentToken follows a hold through its upgrades and downgrades.
	CurrentToken(token uint64) uint64
	// Frozen reports whether the process stalls between deciding and sending. The application has
	// not been told of those decisions yet.
	Frozen() bool
	// SuspendedUntil is the end of the last time in which the machine's clocks stood still, or 0.
	SuspendedUntil() time.Duration
}

// Library is the read-only part of engine.Engine.
type Library interface {
	Held(now time.Duration, session uint64, lock string, token uint64) bool
	LeaseEnd(session uint64, lock string, token uint64) (time.Duration, bool)
	SessionEnd(session uint64) (time.Duration, bool)
	Shared(session, token uint64) bool
	Users(session, token uint64) int
	Linked() bool
	HeldBack() int
	Seen() uint64
}

// Call is a call that an application makes to its library.
type Call struct {
	Client      Client
	Incarnation uint64
	ID          uint64        // unique within the incarnation
	Began       time.Duration // true time
	Deadline    time.Duration // on the client's clock, or 0

	Session uint64         // 0 for a read or an open
	Request *dlmv1.Request // has only its Op; nil for a read
	Read    *dlmv1.Read

	IsLock    bool // it acquires a new hold, and is not an upgrade or a downgrade
	Reentrant bool // it may join a hold that the session already has

	InBackground bool // it ends a hold, and does not wait for the release
}

// Result is how a call has ended.
type Result struct {
	Call *Call
	Error
	Answer  *dlmv1.Answer
	Read    *dlmv1.ReadAnswer
	Session uint64
	Joined  uint64 // the token of the existing hold that a reentrant call has joined, or 0
}

// Error is an error of the library, if Err is not nil.
type Error struct {
	Err    error
	Causes Cause
}

// CausedBy reports whether the error has at least one of these causes.
func (e Error) CausedBy(causes Cause) bool { return e.Causes&causes != 0 }

// Cause is a set of the engine's errors.
type Cause uint

// Each cause but the last stands for the engine's error of that name.
const (
	Expired Cause = 1 << iota
	HoldLimit
	Revoked
	StaleToken
	AlreadyHeld
	TooOld
	Detour
	Credentials
	Renamed
	FromServer // the error is an *engine.Error, so the client did not decide it by itself
)

// Notification is what a library tells its application outside any call.
type Notification struct {
	Client Client
	Kind   NotificationKind
	Error
	Session uint64
	Lock    string
	Token   uint64
	Call    uint64 // the ID of the call that is Queued

	NewToken uint64 // after ModeChanged
	Shared   bool
}

// NotificationKind corresponds to engine.EventKind.
type NotificationKind int

// The zero value is any kind that observers do not tell apart.
const (
	SessionLost NotificationKind = iota + 1
	LockLost
	Contended
	Queued
	Connected
	Disconnected
	ModeChanged
)

// Hold is a hold as an application knows it.
type Hold struct {
	Client            Client
	Session, Instance uint64
	Lock              string
	Token             uint64
	Shared            bool
}
