// Package replica implements one cluster member as a state machine without I/O. It combines etcd's
// raft.RawNode, the tasks for the write-ahead log, and the lock table. The caller feeds it events
// and clock readings, and performs the Effects that it returns.
//
//	frames, connects      +-------------------------------------------+
//	--------------------> | Receive: answer duplicates, check, queue  |
//	                      |           |                               |
//	Flush(now)            |           v one batch = stamp + requests  | Effects.Log
//	--------------------> | raft.Propose -> storage append ---------- | --> log goroutine: write, sync
//	LogDone(now, result)  |           v committed                     | Effects.Frames
//	--------------------> | core.Replay -> answers, notices, files -- | --> client connections
//	FileDone(now, result) |                                           | Effects.File
//	--------------------> | reads, snapshots ------------------------ | --> file goroutine
//	ReceivePeer(now, ...) |                                           | Effects.Peers
//	--------------------> | raft, catching up, joining -------------- | --> other members
//	                      +-------------------------------------------+
//
// # The caller's duties
//
//  1. Call the node from one goroutine at a time; it need not always be the same one. The node
//     produces no output until Flush. Call Flush after each group of events, and at the time that
//     NextTimer returns.
//  2. Read the clock after a group's frames have arrived, and pass that reading. An entry's
//     timestamp must not precede the arrival of any of its requests, or clients would count their
//     leases from too late a time (G2). Readings must never decrease.
//  3. Run Effects.Log and Effects.File in order, at most one of each at a time, and report the
//     results with LogDone and FileDone. A log task may run on any goroutine, concurrently with the
//     node and with a file task. A batch's responses do not exist until LogDone, so none can be
//     sent before the sync.
//  4. Deliver Effects.Frames in order on each connection. If a connection cannot take them, close
//     it and call Disconnect; the client will retry.
//  5. For each connection in Effects.Await, call Taken once its frames so far have been sent. The
//     node holds back further responses to its reads until then.
//  6. When Effects.Err is set, stop the process. The node sends nothing after that.
//
// A cluster of several members adds six more duties; see below.
//
// Disconnect ends only the connection. Requests received on it still take effect, and the client's
// session lives until its deadline. NextTimer returns that deadline; Flush then logs an empty
// batch, and applying it ends the session, its holds and its queued acquires. If the session
// reaches the front of a queue before that, it is granted the lock for its remaining time. Only an
// acquire with cancel_with_call ends with its call.
//
// One batch is written to disk at a time, while the next collects the requests that arrive (group
// commit without a timer). A batch of only keep-alives waits for up to Config.KeepAliveDelay, so
// that many sessions share one entry.
//
// # Components
//
// The packages under internal each own a part of the node's state, and none of them knows Node.
//
//	frontend     client connections, pending requests, reads and watches, outgoing frames
//	placement    which members vote, whether one may leave or lead, and when leadership moves
//	failure      measured timeouts, which members respond, and when to campaign
//	divergence   comparison of lock table hashes; the source of a verified snapshot
//	checkpoint   when all members take a snapshot for that comparison
//	rollback     where tokens continue after a restart, and which members have entries that were lost
//	handover     the steps of a leader that stops, and of its successor
//	commitprobe  the messages that show a stalled leader whether another member could commit
//	stall        when a leader reports that it cannot commit
//	filequeue    the file goroutine's queue: writes, reads, repairs and removals of data files
//	space        the disk's free space and level, and the requests that are refused for lack of it
//	capacity     what the other members' disks have left for appends
//	catchup      both sides of the transfer of a snapshot and of the data files' missing tails
//	repair       the replacement of corrupt file blocks with another member's copy
//
// # Files, in reading order
//
//	node, config, start, stop       a node's parts and its life cycle; Flush runs the parts in order
//	clients                         the calls into the front end, and its view of the node
//	proposals, raft, log, apply     proposing a batch, making it durable, and applying it
//	entry, version                  a batch's encoding, and the version that all members can apply
//	leadership, clock               starting and ceasing to lead; how a new leader continues the leases
//	peers, bulk                     messages between members; large appends beside heartbeats
//	failover, handover              a leader that fails, and one that stops
//	progress                        a leader that cannot commit, or has a worse disk, steps down
//	members, memberchange           the configuration, and when a change to it may start
//	join, removal                   how a member enters and leaves the cluster
//	report, health, ready           members' reports, the leader's view of their health, readiness
//	roster                          the next member table, and the list for operators
//	commithint                      how members without a leader learn of membership changes
//	filetask, disk                  the calls into packages filequeue and space
//	snapshot, backup                incremental copies of the state
//	shortlog                        early snapshots, and the entries that stay in memory despite them
//	digests                         checkpoint entries, and the exchange of their hashes
//	catchup, catchup_serve          downloading a snapshot after a long absence
//	overload                        requests that are refused before they are logged
//	incarnation, rollback           rolled-back data directories: of a member, and of a quorum
//	contents, describe              a data directory's contents; the member's state for admission
//	operate, survivor               operators' commands; recovery from a surviving member
//	stats, forsim                   accessors for metrics and for the simulator
//
// Invariants are checked where the state changes, also in production. A violation is reported
// through broken and ends the process.
//
// # Startup
//
// Start takes the result of wal.Open. It rejects a log that it does not understand before it
// applies any entry. The lock table is loaded from the snapshot. On the first Flush a sole voter
// elects itself, which commits the rest of the log. Those entries are applied as usual, so appended
// bytes are written to their files again. The node serves as the leader once it has applied the
// empty entry of its new term. A client that missed a response retries and gets the recorded one.
// The first FileTask verifies every data file that the snapshot lists, before anything else reads
// or writes one.
//
// The node does not decide whether its data directory may vote and serve. Package admission does,
// from the result of Describe, which is valid before the first Flush.
//
// # Snapshots
//
// A snapshot holds the lock table as of the index at which it began, even if more entries are
// applied while it is written. One begins when a restart would have to replay more than
// Config.SnapshotBytes of log, counting each entry as its data plus 512 bytes. While snapshots are
// small, they come sooner, to keep the log on disk short (Config.ShortLogBytes). On a nearly full
// disk, one begins whenever it would free a log segment or a deleted file.
//
// Each Flush encodes at most Config.SnapshotSlice records, and the next slice follows once those
// are written. The last slice is written only after every append applied before its encoding has
// reached its file. That slice's task syncs the files, makes the snapshot durable, and only then
// removes the files that no snapshot references. The next LogTask drops the log that the snapshot
// covers.
//
// # Clusters
//
//  7. Send each of Effects.Peers to the member that it names. Bulk frames must not delay the
//     others; keep the order within each kind. Messages may be lost, duplicated or delayed.
//     Core().Members() has the addresses of the members that have joined.
//     Member 0 stands for all servers that this one was told to join.
//  8. Pass each incoming message to ReceivePeer, with the sender's member ID.
//  9. On Effects.Hangup, close all connections that this node serves. It is no longer the leader,
//     and its clients must find the new one. Package relay decides which member serves each
//     connection.
//  10. If Config.StartChance is set, store StartNumber in the data directory (wal.Store.SetStart)
//     before the first Flush.
//  11. On Effects.Restart, discard this node and start a new one from the data directory. This is
//     not an error, and none of the node's tasks is in flight.
//  12. If Effects.Err wraps ErrRemoved or ErrRolledBack, fence the data directory (wal.Fence), and
//     do not start a node from a fenced directory. The node does not store the fence itself.
//
// An entry is applied and answered once a quorum has it on disk. Up to maxProposals batches can
// wait for a quorum at a time.
//
// A member that was away receives the entries that it missed. The leader keeps the entries since
// its second-newest snapshot, or more. If a member needs older ones, the leader names another member, from
// which it downloads a snapshot and the missing tails of the data files. When the download is
// durable, the member sets Effects.Restart (package catchup). Raft itself never sends a snapshot.
// If the download proves that the member's files have another history, Effects.Err wraps ErrRolledBack.
//
// All members take their snapshots at checkpoint entries that the leader chooses, and compare the
// hashes. A member that differs from a majority of the voters stops with ErrDiverged (digests.go).
//
// A new server starts with an empty table (BlankSnapshot) and Config.Join, and asks to join until
// it is accepted. The leader adds it as a learner, which receives the log but does not vote. The
// leader promotes learners that have caught up, keeping the number of voters odd and at most five
// (package placement). A server that joins at the address of an unreachable member replaces that member.
// Ready reports when a member knows the leader, has caught up and awaits no promotion (ready.go).
//
// Remove takes a member out of the cluster. The member keeps running until the voters have its
// removal on disk (removal.go). Its Effects.Err then wraps ErrRemoved, and it can return only as a
// new member with an empty directory. A single log entry changes both Raft's configuration and the
// lock table's member list, and only one such entry is in flight at a time.
//
// # A full disk
//
// The node checks the free space after every file task, when an append arrives after a pause, and
// in any Flush after SpaceInterval. A request that it refuses for lack of space is never logged. The
// response has REASON_DISK_FULL and index 0, and the same request may succeed later.
//
//	level      condition                              refused
//	DiskTight  less than the reserve is free          appends; for lack of inodes, only to new files
//	DiskLow    no next segment, log nearly full       appends, opens, acquires, new limits
//	DiskFull   a batch or a download does not fit     everything; the batch waits
//
// Requests that renew or release (keep-alive, renew, release, cancel, close, attach, delete,
// revoke) continue in the space that the log already owns: the rest of the active segment and the
// preallocated one. So does the repeat of a granted acquire, which gets REASON_OVERLOADED at
// DiskFull. Logged work that needs more space waits. Appended bytes wait until they fit, and file
// reads are refused meanwhile. A snapshot waits until there is space for all of it. The node retries
// every Config.SpaceRetry and resumes by itself when space is available.
//
// A leader also refuses an append for which no healthy quorum has room (package space). A follower
// outside that quorum fills up, and stops taking entries once its log is full. It frees the space of
// deleted files as soon as it learns of the deletion: from its log, or else from a snapshot, which
// the leader offers to every member at DiskFull (package filequeue).
package replica
