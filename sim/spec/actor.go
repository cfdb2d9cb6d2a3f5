package spec

import "time"

// Actor is an application thread. It has one session at a time, and starts its operations in order.
type Actor struct {
	Client int
	Start  time.Duration
	// TTL of its sessions. 0 = the cluster's default, 30 s.
	TTL time.Duration
	// Attach resumes the old session after a crash of the client process, instead of opening a new
	// one.
	Attach bool
	// ByHand acknowledges revocations only by unlocking (engine.SessionOptions.ConfirmByHand).
	ByHand bool `json:",omitempty"`
	// Pinned opens pinned sessions, and may take over others' (engine.SessionOptions.Pinned).
	Pinned bool `json:",omitempty"`
	// GiveUp, if not 0, abandons some calls of every kind after up to this time.
	GiveUp time.Duration `json:",omitempty"`
	Ops    []Op
}

// OpKind selects what an Op does.
type OpKind string

// Values of Op.Kind.
const (
	OpLock       OpKind = "lock"        // acquire, hold, append, renew, release
	OpStale      OpKind = "stale"       // append, release or renew with an old token
	OpRead       OpKind = "read"        // send one of the read requests
	OpRevoke     OpKind = "revoke"      // revoke a lock
	OpRevokeSess OpKind = "revoke-sess" // revoke a session
	OpClose      OpKind = "close"       // close the session; the next operation opens another
	OpTakeOver   OpKind = "take-over"   // attach to a session whose owner may still be running
	OpSetLimits  OpKind = "set-limits"  // change the cluster's limits
	OpWatch      OpKind = "watch"       // watch a lock or a prefix until the world drains
	OpSetRights  OpKind = "set-rights"  // change the permissions
	OpHistory    OpKind = "history"     // read the history of ended holds
	OpPool       OpKind = "pool"        // define, change or remove a pool
)

// Op is one operation of an actor.
type Op struct {
	Kind OpKind
	// Think is the pause before the operation.
	Think time.Duration
	// Async lets the actor start its next operation before this one ends.
	Async bool   `json:",omitempty"`
	Lock  string `json:",omitempty"`
	// File is the file to append to under Lock.
	File   string `json:",omitempty"`
	Shared bool   `json:",omitempty"`
	// Permits, if not 0, makes a shared lock a counting semaphore. Weight is how many permits the
	// hold takes (0 = 1).
	Permits, Weight uint64 `json:",omitempty"`
	// Pool takes Weight slots of a pool, instead of naming Permits.
	Pool bool `json:",omitempty"`
	// Selector chooses among the slots of a named pool.
	Selector string `json:",omitempty"`
	// RefuseNamedPool fails an exclusive acquire of a named pool.
	RefuseNamedPool bool `json:",omitempty"`
	// EvenDisabled takes the slot that Selector names also while it is disabled.
	EvenDisabled bool `json:",omitempty"`
	// Clean and Disable mark the named slots when the work has ended.
	Clean, Disable bool `json:",omitempty"`
	// DisableAtOnce disables the named slots at every other step.
	DisableAtOnce bool `json:",omitempty"`
	// Also are further locks, which are acquired together with Lock.
	Also []string `json:",omitempty"`
	// Reenter reuses the session's hold of Lock, if it has one, together with the hold's other users.
	Reenter bool `json:",omitempty"`
	// Guard makes the engine keep the hold until the actor has finished with it (engine.Guard).
	Guard bool `json:",omitempty"`
	// Change upgrades or downgrades the hold at every other step.
	Change bool `json:",omitempty"`
	// Wait is the wait timeout. A negative value waits forever, and 0 only tries.
	Wait      time.Duration `json:",omitempty"`
	HoldLimit time.Duration `json:",omitempty"`
	LockDelay time.Duration `json:",omitempty"`
	// Deadline of each call. 0 = none.
	Deadline time.Duration `json:",omitempty"`
	// AbandonAfter cancels the acquire after this time. 0 = never.
	AbandonAfter time.Duration `json:",omitempty"`
	// Hold is how long the lock is held, and Steps is how many appends or renewals happen meanwhile.
	Hold  time.Duration `json:",omitempty"`
	Steps int           `json:",omitempty"`
	// AtOnce starts all steps concurrently.
	AtOnce bool `json:",omitempty"`
	// Overlap starts each step on schedule, even if the previous step is still in flight.
	Overlap bool `json:",omitempty"`
	// NewLimit is the hold limit that renewals ask for. 0 = unchanged.
	NewLimit time.Duration `json:",omitempty"`
	// Back follows each renewal that raises the hold limit with one that restores HoldLimit.
	Back bool `json:",omitempty"`
	// Revalue changes the hold's value at every other step.
	Revalue bool `json:",omitempty"`
	// HandOver ends the hold by handing it to a waiter.
	HandOver bool `json:",omitempty"`
	// Report reports an exit status at the end of the hold. An OpHistory reports one under a recent
	// token of Lock.
	Report bool `json:",omitempty"`
	// Declare sends the exit status with the release instead, and sometimes marks the hold as given
	// up.
	Declare bool `json:",omitempty"`
	// AtLeast is the minimum hold time.
	AtLeast time.Duration `json:",omitempty"`
	// Background releases the lock without waiting for the answer.
	Background bool `json:",omitempty"`
	// Delete deletes the file before the release.
	Delete bool `json:",omitempty"`
	// Forget skips the release, so the hold ends with its session.
	Forget bool `json:",omitempty"`
	// Zombie keeps using the old token in the next session, if the session is lost.
	Zombie bool `json:",omitempty"`
	// Now revokes without waiting for the holder.
	Now bool `json:",omitempty"`
	// Again, if not 0, repeats a revocation after this time, without waiting for the first answer.
	// AgainNow is Now for the repetition.
	Again    time.Duration `json:",omitempty"`
	AgainNow bool          `json:",omitempty"`
	// Recent picks the token to revoke or check among the latest tokens of Lock that actors received.
	Recent bool `json:",omitempty"`
	// Which picks among the variants of OpRead, OpStale and OpPool, and among old tokens and sessions.
	Which uint64 `json:",omitempty"`
	// Bytes is the size of each append, and Value is the size of the acquire's value (0 = 1).
	Bytes int `json:",omitempty"`
	Value int `json:",omitempty"`
	// Limits is the argument of OpSetLimits.
	Limits *Limits `json:",omitempty"`
	// Pools, if set, is the argument of OpPool, instead of Which.
	Pools *PoolChange `json:",omitempty"`
	// Rights is the argument of OpSetRights.
	Rights string `json:",omitempty"`
}

// PoolChange applies an inventory if it has one. Otherwise it disables or enables several slots.
type PoolChange struct {
	Inventory               []Device `json:",omitempty"`
	Prune, NameHeld, DryRun bool     `json:",omitempty"`
	// Merge changes only what Inventory lists.
	Merge bool `json:",omitempty"`

	Enable bool     `json:",omitempty"`
	Slots  []uint64 `json:",omitempty"`
	Names  []string `json:",omitempty"`
	// Selector or WholePool chooses the slots instead.
	Selector  string `json:",omitempty"`
	WholePool bool   `json:",omitempty"`
	// Why is the reason to add. With ByWhy, an enable removes only that one.
	Why   string `json:",omitempty"`
	ByWhy bool   `json:",omitempty"`
	// OnlyReason fails an enable if a slot has several reasons.
	OnlyReason bool `json:",omitempty"`
}

// Device is a named slot.
type Device struct {
	Name, Attributes string
	// Pinned asks for the slot's Number. Otherwise the server chooses it.
	Pinned bool   `json:",omitempty"`
	Number uint64 `json:",omitempty"`
}
