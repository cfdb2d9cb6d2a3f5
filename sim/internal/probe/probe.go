package probe

import "slices"

// Probe describes a rare situation that random plans must reach.
type Probe struct {
	// Name is the probe's key in the counts of a run, after Prefix.
	Name string
	// What explains why the situation matters.
	What string
}

// Prefix begins the names of probes among the counts.
const Prefix = "probe "

// All returns all probes, in the order of their IDs.
func All() []Probe { return slices.Clone(probes[:]) }

// ID identifies a probe.
type ID int

// The probes, by subject.
const (
	// Requests in flight.
	DupAfterRelease ID = iota
	DupWhilePending
	DupOfApplied
	DupAcrossRestart
	DupOfWaiter
	DupLogged
	DupForgotten
	GapFilled
	AcquireAfterCancel
	AfterSessionEnd
	OpenAgain
	OpenTooLate
	LostAndSentAgain
	WindowFull
	Overloaded
	Throttled
	LaterConnection
	Overtaken
	HalfReset
	Burst
	HalfOpen

	// Locks.
	CancelOvertakes
	CancelMeetsGrant
	TimeoutMeetsGrant
	JustInTime
	SharedTogether
	SharedBehind
	WaiterDies
	EndsWithHoldsAndWaits
	GrantAfterExpiry
	GrantAfterIsolation
	GrantAfterHoldLimit
	RenewTooLate
	RenewShorter
	CheckedShared
	DelayBlocksWaiter
	DelayShared
	Herd
	ManyDue

	// Revocations.
	RevokeConfirmed
	RevokeUnconfirmed
	RevokeNowOverlap
	RevokeAgain
	RevokeNothing
	RevokeWaiting
	NoticeLost

	// Zombies and takeovers.
	ZombieAppend
	ZombieRelease
	ZombieRenew
	AppendUnderRevoked
	FrozenFrames
	WokeLapsed
	LapsedFirst
	AnswerAfterLapse
	HoldLimitFirst
	BeyondRho
	ClockMissed
	StoppedOverlap
	TakeOverHolds
	TakeOverWaits
	TakeOverRevoked
	TakeOverOverlap
	FencedOff

	// Grants that nobody waits for.
	UnwantedGrantReleased
	GrantLearnedByRetry
	QueuedTooLate

	// Reentrant holds.
	UsedAgain
	UsedByWaiter
	UsedAndLost
	UsedAndKept
	UsedAndConfirmed

	// Server and disk.
	BatchSurvives
	LeaseExtendedByOutage
	ExpiresAtRestart
	DefaultTTL
	SnapshotWaiters
	SnapshotRevoked
	SnapshotAndLog
	AppliedDuringSnapshot
	SessionEndsDuringSnapshot
	TornTail
	DiesInRecovery
	DiesBeforeLeading
	DiesDuringBothTasks
	RotationDuringFileTask
	TwoSegmentsMade
	CompactionDuringSnapshot
	ConcurrentSyncs
	UnsyncedBatch
	RenamedSnapshot
	HalfSegment
	FailedSync
	CorruptionRefused
	HeadRefused
	FileRecreated
	BlockBorder

	// Limits.
	LimitSessions
	LimitLocks
	LimitHolds
	LimitWaiters
	LimitFiles
	LimitFileBytes
	LimitValue
	LimitAppend
	LimitLowered

	numProbes
)

var probes = [numProbes]Probe{
	DupAfterRelease: {
		"a duplicate acquire arrives after its lock was released",
		"it must get its old answer, and not the lock",
	},
	DupWhilePending: {
		"a duplicate joins its original",
		"both copies are there before the log has decided",
	},
	DupOfApplied: {
		"a duplicate is answered from applied state",
		"its result is recorded: no new entry",
	},
	DupAcrossRestart: {
		"a duplicate is answered by the next process",
		"the result outlives the process that answered first",
	},
	DupOfWaiter: {
		"a waiting acquire is asked for again after a restart",
		"it must find its own place in the queue",
	},
	DupLogged: {
		"a duplicate is logged",
		"Apply has to find out by itself",
	},
	DupForgotten: {
		"a duplicate is too old",
		"its result was forgotten: an error, never a second execution",
	},
	GapFilled: {
		"a sequence comes after a higher one",
		"sequences are identity, not order",
	},
	AcquireAfterCancel: {
		"an acquire arrives after its cancel",
		"it must take no effect",
	},
	AfterSessionEnd: {
		"a request arrives after its session has ended",
		"late, duplicated, or a zombie's",
	},
	OpenAgain: {
		"an open arrives again while its session lives",
		"it must get the same session",
	},
	OpenTooLate: {
		"an open arrives again after its session has ended",
		"it makes at most an empty session that lapses",
	},
	LostAndSentAgain: {
		"what a crash lost is sent again",
		"the server took the request in and never logged it",
	},
	WindowFull: {
		"a window is full",
		"refused before the log; the same request may succeed later",
	},
	Overloaded: {
		"the server is overloaded",
		"refused before the log",
	},
	Throttled: {
		"a client holds calls back",
		"its server has more to do than it can; what renews and gives back still goes",
	},
	LaterConnection: {
		"a late copy comes over another connection",
		"the two ends have connected anew since it was sent",
	},
	Overtaken: {
		"a frame overtakes another",
		"also within one connection",
	},
	HalfReset: {
		"a connection breaks with half of its frames delivered",
		"neither end knows which half",
	},
	Burst: {
		"a clogged link is released",
		"ten frames or more arrive at once",
	},
	HalfOpen: {
		"a connection is half open",
		"the server's process is another one, the client does not know",
	},

	CancelOvertakes: {
		"a cancel overtakes its acquire",
		"it is recorded as the acquire's result",
	},
	CancelMeetsGrant: {
		"a cancel meets a grant",
		"it is answered with the token, which is given back",
	},
	TimeoutMeetsGrant: {
		"a grant races with a wait timeout",
		"the lock comes free in the entry in which a waiter times out",
	},
	JustInTime: {
		"a waiter is granted just in time",
		"less than 20 ms before its wait timeout",
	},
	SharedTogether: {
		"several share a lock at once",
		"one entry grants it to three waiters or more",
	},
	SharedBehind: {
		"a shared acquire queues behind an exclusive one",
		"it could join the holders, and must not overtake",
	},
	WaiterDies: {
		"a waiter's session ends",
		"its place in the queue goes with it",
	},
	EndsWithHoldsAndWaits: {
		"a session ends with holds and waits",
		"it must not be granted anything on the way out",
	},
	GrantAfterExpiry: {
		"an expired session's lock is handed on",
		"end and grant are one entry",
	},
	GrantAfterIsolation: {
		"a lock leaves a client that is cut off",
		"the former holder cannot hear of it",
	},
	GrantAfterHoldLimit: {
		"a hold limit hands a lock on",
		"at once, whatever the session does",
	},
	RenewTooLate: {
		"a renewal comes after the hold limit",
		"it must not revive the hold",
	},
	RenewShorter: {
		"a renewal sets the acquire's own hold limit again",
		"the hold ends sooner than its holder was told before",
	},
	CheckedShared: {
		"the token of a later one of several holders is checked",
		"each is judged for itself",
	},
	DelayBlocksWaiter: {
		"a lock-delay keeps a waiter waiting",
		"the lock is free and nobody may have it",
	},
	DelayShared: {
		"a lock-delay begins while others share the lock",
		"only one of the shared holds was lost",
	},
	Herd: {
		"a herd waits",
		"a dozen or more in one queue",
	},
	ManyDue: {
		"many things are due at once",
		"three losses or timeouts in one entry, as after a stall",
	},

	RevokeConfirmed: {
		"a revoke is confirmed",
		"the holder releases the dead token",
	},
	RevokeUnconfirmed: {
		"a revoke is never confirmed",
		"the lock moves on when the lease as of the revoke has ended",
	},
	RevokeNowOverlap: {
		"a revoke at once lets two believe",
		"the documented exception to G2",
	},
	RevokeAgain: {
		"a revoke at once meets a hold that was revoked before",
		"it still blocks its lock, and nobody has confirmed",
	},
	RevokeNothing: {
		"a revoke finds nothing",
		"the holder was faster",
	},
	RevokeWaiting: {
		"a session is revoked while it waits",
		"its acquires are answered at once",
	},
	NoticeLost: {
		"the notice of a revoke is lost",
		"the holder learns of it from its keep-alive",
	},

	ZombieAppend: {
		"a zombie's append meets a newer hold",
		"fencing is all that protects the file",
	},
	ZombieRelease: {
		"a zombie's release meets a newer hold",
		"it must not release that",
	},
	ZombieRenew: {
		"a zombie's renewal meets a newer hold",
		"it must not renew that",
	},
	AppendUnderRevoked: {
		"an append comes under a revoked token",
		"the token is dead at once, the lock is not free yet",
	},
	FrozenFrames: {
		"a frozen client's frames leave too late",
		"it decided while its session lived, and sends when it has ended",
	},
	WokeLapsed: {
		"a frozen client wakes after its lease",
		"it must not resume its holds",
	},
	LapsedFirst: {
		"a client gives up its session before the server",
		"its own clock says that the lease is over",
	},
	AnswerAfterLapse: {
		"an answer comes after the lease",
		"the client has given the session up",
	},
	HoldLimitFirst: {
		"a client drops a hold before its limit passes at the server",
		"it cannot know better",
	},
	BeyondRho: {
		"two believe in one lock as a clock is beyond rho",
		"leases fail, fencing does not",
	},
	ClockMissed: {
		"a client hears that its clock has missed time",
		"its machine was stopped, and nothing on it can know",
	},
	StoppedOverlap: {
		"two believe in one lock as a clock stood still",
		"until the cluster's next answer: the documented exception to G2",
	},
	TakeOverHolds: {
		"a takeover finds holds",
		"the new instance goes on with them",
	},
	TakeOverWaits: {
		"a takeover ends waits",
		"the former instance's acquires are answered",
	},
	TakeOverRevoked: {
		"a takeover finds an unconfirmed revoke",
		"the new instance has to confirm it",
	},
	TakeOverOverlap: {
		"a former instance still believes",
		"it has not heard of the takeover: the documented exception to G2",
	},
	FencedOff: {
		"a former instance's request is refused",
		"it still runs",
	},

	UnwantedGrantReleased: {
		"a grant that nobody wants any more is given back",
		"its caller gave up before it came",
	},
	GrantLearnedByRetry: {
		"a grant is learnt by asking again",
		"its answer was lost",
	},
	QueuedTooLate: {
		"the news of waiting comes after the grant",
		"notices may be late",
	},

	UsedAgain: {
		"a session asks again for what it holds",
		"the same hold, which lasts until all have let go",
	},
	UsedByWaiter: {
		"a call gets the hold for which another one of its session has waited",
		"it does not wait for that one to let go",
	},
	UsedAndLost: {
		"a hold is lost that several of a session use",
		"nobody may go on believing in it",
	},
	UsedAndKept: {
		"a hold is not handed over, as others of its session use it",
		"they have not let go",
	},
	UsedAndConfirmed: {
		"several of a session have to confirm a revoke",
		"the last one does",
	},

	BatchSurvives: {
		"a batch that was never acknowledged survives a crash",
		"asked again, it must not be done again",
	},
	LeaseExtendedByOutage: {
		"an outage lengthens a lease",
		"the session lives though its TTL has passed in true time",
	},
	ExpiresAtRestart: {
		"a session expires in the first entry after a restart",
		"it must not have been shortened",
	},
	DefaultTTL: {
		"a session of the default TTL expires",
		"30 s, of a client that is gone",
	},
	SnapshotWaiters: {
		"a queue comes back from a snapshot",
		"waiters are state",
	},
	SnapshotRevoked: {
		"an unconfirmed revoke comes back from a snapshot",
		"so is what still blocks",
	},
	SnapshotAndLog: {
		"a recovery takes a snapshot and entries after it",
		"and not only one of them",
	},
	AppliedDuringSnapshot: {
		"an entry is applied while a snapshot is encoded",
		"it is no part of that snapshot",
	},
	SessionEndsDuringSnapshot: {
		"a session ends while a snapshot is encoded",
		"records go that the snapshot may still need",
	},
	TornTail: {
		"a torn tail is left behind",
		"a batch was being written when the server died",
	},
	DiesInRecovery: {
		"the server dies in recovery",
		"and the next recovery finds what that one left",
	},
	DiesBeforeLeading: {
		"the server dies before it leads",
		"its own election was on its way to the disk",
	},
	DiesDuringBothTasks: {
		"log and files are written when the server dies",
		"two tasks are on their way at once",
	},
	RotationDuringFileTask: {
		"the log takes the next segment in the midst of a file task",
		"which makes that segment, and may be about to make another",
	},
	TwoSegmentsMade: {
		"the log makes a segment while the file task is in the midst of the next one",
		"two files that are to be segments at once",
	},
	CompactionDuringSnapshot: {
		"segments are cut in the midst of a snapshot",
		"the one before covers them",
	},
	ConcurrentSyncs: {
		"log and files are synced at once",
		"each only its own",
	},
	UnsyncedBatch: {
		"a crash comes between a batch's write and its sync",
		"written is not durable",
	},
	RenamedSnapshot: {
		"a crash comes between a snapshot's rename and the directory's sync",
		"either name may be there",
	},
	HalfSegment: {
		"a crash comes while a segment is made",
		"before it has its name",
	},
	FailedSync: {
		"a sync fails",
		"the process stops; what it wrote can still be read and is not durable",
	},
	CorruptionRefused: {
		"damage at rest is refused",
		"named with file and place",
	},
	HeadRefused: {
		"damage to the head of a frame of the log is refused",
		"its length cannot be trusted, and good frames follow",
	},
	FileRecreated: {
		"a deleted file is begun again",
		"nothing of the old one may show",
	},
	BlockBorder: {
		"an append crosses a block's border",
		"two checksums change",
	},

	LimitSessions: {
		"the table of sessions is full",
		"an open is refused",
	},
	LimitLocks: {
		"the table of locks is full",
		"an acquire is refused",
	},
	LimitHolds: {
		"a session has as many locks as it may",
		"waiting counts too",
	},
	LimitWaiters: {
		"a queue is full",
		"one more acquire is refused",
	},
	LimitFiles: {
		"the table of files is full",
		"an append is refused",
	},
	LimitFileBytes: {
		"a file is full",
		"one more append is refused",
	},
	LimitValue: {
		"a value is too long",
		"the acquire is refused",
	},
	LimitAppend: {
		"an append is too long",
		"it is refused",
	},
	LimitLowered: {
		"a limit is lowered below what is in use",
		"what is there stays",
	},
}
