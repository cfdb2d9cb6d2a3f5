package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/catchup"
	"dlm/replica/internal/digest"
	"dlm/replica/internal/failure"
	"dlm/replica/internal/frontend"
	"dlm/wal"
)

// ErrUnknownEntry is wrapped by Start and by Effects.Err when the log holds something that this version does not
// understand. Nothing of that entry was applied.
var ErrUnknownEntry = errors.New("replica: log entry of an unknown version")

// Config tunes a node. The zero value of a field means its default. None of it but BatchVersion
// decides what Apply does: that is replicated state.
type Config struct {
	// MemberID is this member's raft id. Required, the same as in the data directory.
	MemberID uint64
	// Version is shown to clients and operators.
	Version string
	// SnapshotBytes is how much log is written between two snapshots. Default 64 MiB; simulation 4 KiB to 64 KiB.
	SnapshotBytes uint64
	// SnapshotSlice is how many records of a snapshot are encoded at once: requests wait for no more. Default 512; simulation 1 to 64.
	SnapshotSlice int
	// EntryBytes limits the requests of one log entry; at least one request is always taken. Default 1 MiB.
	EntryBytes uint64
	// MaxPending limits the requests and reads that wait inside the node, those in queues of locks aside. What renews or gives
	// back may be twice as many. Default 65536; simulation 8 to the default.
	MaxPending int
	// ReadSlice is about how many bytes of answers to reads one Flush makes. Default 128 KiB.
	ReadSlice int
	// ReadWindow is how many bytes of answers to reads may be on their way to one connection before further ones wait until these have
	// been sent. Default 1 MiB; simulation 1 to the default.
	ReadWindow int
	// MaxWait is how long a request may wait for a batch before others that neither renew nor give back are refused as
	// overloaded, if more than a 64th of MaxPending wait. Default 300 ms; simulation 20 ms to 300 ms.
	MaxWait time.Duration
	// MaxFileBytes limits the bytes of appends that are applied and not yet written to their files, with something for each append and
	// each file; above it appends are refused as overloaded. Default 64 MiB.
	MaxFileBytes int
	// ReserveBytes is the free room on the disk, in bytes, that appends have to leave, besides that for snapshots; below it they are
	// refused with REASON_DISK_FULL. It has to hold at least a segment of the log. Default 128 MiB; simulation 8 KiB to 64 KiB.
	ReserveBytes uint64
	// LogReserveBytes is what must be left of the log's last segment, in bytes, for anything but renewals and what gives back,
	// when no further one can be made. Default 16 MiB; simulation a quarter of a segment.
	LogReserveBytes uint64
	// SpaceRetry is how often a disk without enough room is looked at again. Default 1 s.
	SpaceRetry time.Duration
	// KeepAliveDelay is how long keep-alives may wait for company. Default 100 ms.
	KeepAliveDelay time.Duration
	// MarkDelay is how long the log rests before the last batch is marked as not torn. Default 1 s.
	MarkDelay time.Duration
	// Tick is the interval between a leader's heartbeats. The election timeout is at least ten ticks,
	// and longer between distant members. Default 50 ms.
	Tick time.Duration
	// CompareEvery is how long changes of the lock table may go without the members of a group comparing their tables. They do so with each
	// snapshot too. Default 1 h.
	CompareEvery time.Duration
	// Self is what the group's table of members says of this one.
	Self *dlmv1.Member
	// StartChance is drawn by chance for each start of a member, and tells two starts apart that have the same count. 0 = the directory keeps no
	// numbers of starts (starts.go).
	StartChance uint32
	// WallMillis reads the wall clock, in milliseconds since 1970. It only determines where tokens
	// continue after a restart (package rollback). nil = they continue from the log.
	WallMillis func() int64
	// Join has a node that is no member ask to be let in, under this name and address.
	Join *dlmv1.Member
	// BatchVersion is the newest version of batches that this member applies, and writes once all others apply it. Default core.NewestVersion; the
	// simulator also has older members.
	BatchVersion uint64
	// OldestVersion is what a group writes until it has heard that all members apply more. Default
	// core.Version2, which every release that can form a group applies.
	OldestVersion uint64
	// Observe is told of every applied batch; for checkers and metrics. It must not keep or change what it is given.
	Observe func(index, stamp uint64, requests []*dlmv1.Request, out core.Output)
	// ObserveSnapshot is told of every snapshot that is begun, while the lock table is as the snapshot will have it; for checkers.
	ObserveSnapshot func(index uint64)
	// ObserveDispute is told of members whose lock tables differ at a position of the log, while too few agree to say whose is right.
	ObserveDispute func(index uint64, members []uint64)
	// ObserveRollback is told of a member that has entries which the cluster has lost, and of a wall
	// clock that cannot protect the tokens.
	ObserveRollback func(error)
	// ObserveRepair is told of every corruption in a data file, when its repair has succeeded or failed.
	ObserveRepair func(Repair)
	// ObserveDiskMove is told when this leader begins to hand over of its own accord: its disk is "stalled", "full" or "slow", its
	// entries are "blocked" on their way to a quorum, or it is a "spare" that has to give its vote back.
	ObserveDiskMove func(to uint64, reason string)
}

func (c Config) withDefaults() Config {
	if c.SnapshotBytes == 0 {
		c.SnapshotBytes = 64 << 20
	}
	if c.SnapshotSlice == 0 {
		c.SnapshotSlice = 512
	}
	if c.EntryBytes == 0 {
		c.EntryBytes = 1 << 20
	}
	if c.MaxPending == 0 {
		c.MaxPending = 1 << 16
	}
	if c.ReadSlice == 0 {
		c.ReadSlice = 128 << 10
	}
	if c.ReadWindow == 0 {
		c.ReadWindow = 1 << 20
	}
	if c.MaxWait == 0 {
		c.MaxWait = 300 * time.Millisecond
	}
	if c.MaxFileBytes == 0 {
		c.MaxFileBytes = 64 << 20
	}
	if c.ReserveBytes == 0 {
		c.ReserveBytes = 128 << 20
	}
	if c.LogReserveBytes == 0 {
		c.LogReserveBytes = 16 << 20
	}
	if c.SpaceRetry == 0 {
		c.SpaceRetry = time.Second
	}
	if c.KeepAliveDelay == 0 {
		c.KeepAliveDelay = 100 * time.Millisecond
	}
	if c.MarkDelay == 0 {
		c.MarkDelay = time.Second
	}
	if c.Tick == 0 {
		c.Tick = 50 * time.Millisecond
	}
	if c.CompareEvery == 0 {
		c.CompareEvery = time.Hour
	}
	if c.BatchVersion == 0 {
		c.BatchVersion = core.NewestVersion
	}
	if c.OldestVersion == 0 {
		c.OldestVersion = min(c.BatchVersion, core.Version2)
	}
	return c
}

// Node is one member. It is not safe for concurrent use.
type Node struct {
	cfg     Config
	core    *core.Core
	rn      *raft.RawNode
	storage *raft.MemoryStorage
	err     error // the first fatal one
	stopped bool

	now      time.Duration // the latest clock reading
	applied  uint64        // index
	term     uint64        // of the last applied entry
	leading  bool          // leader, and the empty entry of its term is applied
	lead     clock         // cluster time while leading
	newest   uint64        // version of batches that this member applies
	proposed proposals     // batches on their way
	used     bool          // the data directory holds client requests, or may hold some
	peers    peerSide
	detector *failure.Detector
	members  memberSide
	rollback rollbackSide
	download catchup.Download
	digests  *digest.Tracker

	forgotten uint64          // index up to which raft has forgotten the entries
	recovered []*raftpb.Entry // those of the start that are not applied yet, which are known to be understood

	front   *frontend.Frontend
	log     logSide
	files   fileSide
	snap    snapshotSide
	space   spaceSide
	backups backupSide

	checkpoints checkpoints
	announced   announcement
}

// InitialSnapshot is the state that a new cluster begins with: log position 1, term 1. All voters begin with the same.
func InitialSnapshot(cfg core.Config, voters ...uint64) (wal.Snapshot, error) {
	c, err := core.New(cfg)
	if err != nil {
		return wal.Snapshot{}, err
	}
	return wal.Snapshot{Index: 1, Term: 1, Voters: voters, Data: c.Snapshot()}, nil
}

// Start makes a node from what the data directory held. It refuses a log that it does not understand before anything
// is applied.
func Start(cfg Config, rec *wal.Recovered, now time.Duration) (*Node, error) {
	cfg = cfg.withDefaults()
	if cfg.MemberID != rec.Identity.MemberID {
		return nil, fmt.Errorf("replica: the data directory belongs to member %d, not %d", rec.Identity.MemberID, cfg.MemberID)
	}
	contents, err := Understand(rec)
	if err != nil {
		return nil, err
	}
	c := contents.Core
	storage, err := loadStorage(rec, cfg.MemberID)
	if err != nil {
		return nil, err
	}
	rn, err := raft.NewRawNode(&raft.Config{
		ID:                        cfg.MemberID,
		ElectionTick:              failure.ElectionTicks,
		HeartbeatTick:             1,
		Storage:                   groupStorage{storage},
		Applied:                   rec.Snapshot.Index,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             maxAppendMessage,
		MaxCommittedSizePerReady:  64 << 20,
		MaxInflightMsgs:           256,
		MaxInflightBytes:          maxInflightBytes,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    quietLogger{},
	})
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	n := &Node{
		cfg: cfg, core: c, rn: rn, storage: storage, now: now, newest: cfg.BatchVersion,
		applied: rec.Snapshot.Index, term: rec.Snapshot.Term,
		forgotten: rec.Snapshot.Index, recovered: slices.Clone(contents.entries),
	}
	n.used = contents.used
	n.detector, n.digests = failure.New(cfg.MemberID, cfg.Tick, now), digest.New(cfg.MemberID)
	n.front = frontend.New(frontend.Config{
		EntryBytes: cfg.EntryBytes, MaxPending: cfg.MaxPending, ReadSlice: cfg.ReadSlice, ReadWindow: cfg.ReadWindow,
		MaxWait: cfg.MaxWait, KeepAliveDelay: cfg.KeepAliveDelay,
	}, c, frontendHost{n})
	n.files.writes.init()
	n.files.repairs.Observe = cfg.ObserveRepair
	n.log.hard, n.log.written = rec.HardState, rec.HardState
	n.log.synced = rec.Snapshot.Index
	if k := len(rec.Entries); k > 0 {
		n.log.synced = rec.Entries[k-1].GetIndex()
	}
	n.log.last, n.log.change = n.log.synced, n.log.synced
	n.rollback.recovered = n.log.last
	n.members.joining, n.members.leaving = map[uint64]*dlmv1.Member{}, map[uint64]bool{}
	n.members.came = map[uint64]time.Duration{}
	n.setConf(rec.Snapshot.ConfState())
	if err := n.countStart(rec); err != nil {
		return nil, err
	}
	n.snap.index, n.snap.size = rec.Snapshot.Index, uint64(len(rec.Snapshot.Data))
	n.checkpoints.start(now)
	n.files.recover(c)
	n.snap.deleted = c.DeletedFiles()
	return n, nil
}

func loadStorage(rec *wal.Recovered, id uint64) (*raft.MemoryStorage, error) {
	storage := raft.NewMemoryStorage()
	snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index:     new(rec.Snapshot.Index),
		Term:      new(rec.Snapshot.Term),
		ConfState: rec.Snapshot.ConfState(),
	}}
	if err := storage.ApplySnapshot(snap); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if rec.HardState != nil {
		commit, err := committedAlone(rec.Snapshot.ConfState(), id, rec.Entries)
		if err != nil {
			return nil, err
		}
		hard := proto.CloneOf(rec.HardState)
		hard.Commit = new(max(commit, hard.GetCommit()))
		if err := storage.SetHardState(hard); err != nil {
			return nil, fmt.Errorf("replica: %w", err)
		}
	}
	if err := storage.Append(rec.Entries); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	return storage, nil
}

// Core is the lock table, for reading by tests, checkers and metrics.
func (n *Node) Core() *core.Core { return n.core }

// Leading says whether the node serves: it leads, and has applied the empty entry of its term.
func (n *Node) Leading() bool { return n.leading }

// Stop refuses every new request with REASON_UNAVAILABLE; a leader first hands over to another member, and holds what arrives meanwhile back:
// its clients ask the next one. Call Flush and run its effects until Idle.
func (n *Node) Stop() {
	n.stopped, n.peers.stopAt = true, n.now
	n.lead.stopping = true
	n.dropSnapshot() // it may have minutes of writes before it
}

// Idle says that no task is on its way and nothing waits to be logged, read or written. A node that was told to stop does not
// wait for room on the disk: what did not fit into the log was not acknowledged, and what is not in its file is in the log.
func (n *Node) Idle() bool {
	if len(n.backups.parts) > 0 {
		return false
	}
	if n.stopped && n.peers.several && !alone(n.members.conf, n.cfg.MemberID) {
		return !n.log.busy && !n.files.busy && !n.handsOver() && !n.Parting()
	}
	if n.stopped && !n.log.busy && !n.files.busy && (n.log.stuck || n.files.stuck && n.front.Load().Requests == 0) {
		return true
	}
	return !n.log.busy && !n.files.busy && !n.log.wants() && !n.files.wants() && (n.stopped || n.files.writes.oldest() == nil) &&
		n.front.Load().Requests == 0 && n.front.Load().Reads == 0 && (!n.snap.taking() || n.snap.held)
}

// Effects are what a Flush wants done; see the package's documentation for the duties.
type Effects struct {
	Frames []Outgoing
	Log    *LogTask
	File   *FileTask
	// Await names connections for which Taken is to be called once all frames that were handed out for them have been sent, these ones
	// included. One that takes nothing is told no more.
	Await []uint64
	// Denials are for the audit log.
	Denials []Denial
	// Backup holds parts for those who make backups: at most one for each StartBackup and NextBackup.
	Backup []BackupPart
	// Peers are messages for the other members.
	Peers []PeerFrame
	// Hangup: the node leads no more. Its caller closes every client's connection, so that clients find the new leader.
	Hangup bool
	// Restart: the directory holds the newer state of another member. The caller ends this node, without an error, and starts one
	// from the directory. Nothing else is to be done.
	Restart bool
	// Err is fatal: the process must stop.
	Err error
}

// Flush lets everything that has arrived take effect and says what is to be done outside.
func (n *Node) Flush(now time.Duration) Effects {
	n.observeClock(now)
	if n.err == nil {
		n.tick()
		n.pump()
		n.campaign()
		n.leadAlone()
		n.handOver()
		n.parted()
		n.changeMembers()
		n.endChange()
		n.propose()
		n.pump()
		if n.leading {
			n.front.ServeReads(n.members.conf)
		}
		n.pump()
	}
	if n.err != nil {
		return Effects{Err: n.err}
	}
	n.updateReadiness()
	n.catchUp()
	n.repairFiles()
	if n.download.Done() {
		return Effects{Restart: !n.log.busy && !n.files.busy}
	}
	due := n.space.due(n.now)
	n.takeSnapshot(due)
	n.watchSpace(due)
	if n.err != nil { // a snapshot whose hash shows damage must not be written
		return Effects{Err: n.err}
	}
	parts := n.backups.parts
	n.backups.parts = nil
	log := n.log.start(n.now, n.cfg.MarkDelay, due, n.peers.several)
	if log != nil && log.cut > n.snap.index {
		panic(broken("the log is to be cut up to position %d, and the durable snapshot is of %d", log.cut, n.snap.index))
	}
	if log != nil && log.full {
		// What gives room need not wait for the file goroutine.
		log.aside, n.files.aside = n.files.aside, nil
	}
	peers, hangup := n.peers.out, n.peers.hangup
	n.peers.out, n.peers.hangup = nil, false
	frames, awaits := n.front.Drain()
	return Effects{
		Log: log, File: n.files.start(due, n.stopped), Frames: frames, Await: awaits, Backup: parts, Peers: peers, Hangup: hangup,
		Denials: n.front.Denials(),
	}
}

// NextTimer is the clock reading at which Flush is to be called even if nothing happens until then.
func (n *Node) NextTimer() (at time.Duration, ok bool) {
	if n.err != nil || n.download.Done() {
		return 0, false
	}
	if n.leading && n.front.Load().ReadsReady || n.snap.onlyHash {
		return n.now, true // the next slice
	}
	if n.peers.several {
		at, ok = n.peers.tickAt, true
		if campaign, scheduled := n.detector.CampaignAt(); scheduled {
			at = min(at, campaign)
		}
		if m := n.peers.move; m.at > n.now && n.handsOver() {
			at = min(at, m.at)
		} else if m.closes != 0 {
			at = min(at, m.closes)
		}
	}
	if n.log.busy {
		return at, ok // for the rest LogDone comes first
	}
	if n.space.level != DiskOK && (!ok || n.space.checkAt < at) {
		at, ok = n.space.checkAt, true
	}
	if mark := n.log.doneAt + n.cfg.MarkDelay; n.log.unmarked && !n.log.stuck && (!ok || mark < at) {
		at, ok = mark, true
	}
	if !n.leading || n.log.stuck || n.proposalsWait() {
		return at, ok
	}
	if when, due := n.dueAt(); due && (!ok || when < at) {
		at, ok = when, true
	}
	if due, lazy := n.front.KeepAlivesDue(); lazy && (!ok || due < at) {
		at, ok = due, true
	}
	return at, ok
}

// broken is what the node panics with when its state is not what the code says: the process stops before it answers anything wrong. What
// a client sends or a disk returns never leads there.
func broken(format string, args ...any) error {
	return fmt.Errorf("replica: broken invariant: %s", fmt.Sprintf(format, args...))
}

func (n *Node) observeClock(now time.Duration) {
	if now < n.now {
		n.fail(fmt.Errorf("replica: the clock went back from %v to %v", n.now, now))
		return
	}
	n.now = now
}

func (n *Node) fail(err error) {
	if n.err == nil && err != nil {
		n.err = err
	}
}
