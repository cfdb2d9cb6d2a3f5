// Package replica is one member of a cluster as a state machine without I/O: etcd's raft.RawNode, the tasks for the write-ahead log, and
// the lock table. Events and clock readings come in from the caller; it carries out the Effects that come out.
//
//	frames, connects        +--------------------------------------------+
//	----------------------> | Receive: answer duplicates, check, queue   |
//	                        |            |                               |
//	Flush(now)              |            v one batch = stamp + requests  |   Effects.Log
//	----------------------> | raft.Propose -> storage append ----------- | --------------> log goroutine: write, sync
//	LogDone(now, result)    |            v committed                     |
//	----------------------> | core.Replay -> answers, notices, files --- | --------------> frames to connections
//	FileDone(now, result)   |                                            |   Effects.File
//	----------------------> | reads, snapshots ------------------------- | --------------> file goroutine: bytes, snapshots
//	ReceivePeer(now, ...)   |                                            |   Effects.Peers
//	----------------------> | raft, catching up, joining --------------- | --------------> other members
//	                        +--------------------------------------------+
//
// The caller's duties
//
//  1. Only one goroutine at a time calls the node; it need not always be the same one. Nothing reaches the outside before
//     Flush; call it after a group of events, and when NextTimer says so.
//  2. Read the clock after the frames of a group have arrived, and pass that reading: a stamp must not be earlier than
//     the arrival of any request in its entry, or clients would count their leases from too late a time (G2). Readings
//     never go back.
//  3. Run Effects.Log and Effects.File, at most one of each at a time and in order, and hand the outcome back with LogDone and
//     FileDone. A log task may run on any goroutine, beside the node and beside a file task. Until LogDone no answer of that batch
//     exists: an answer before its sync cannot be expressed.
//  4. Deliver Effects.Frames in order for each connection. A connection that cannot take them is closed, and Disconnect
//     called: clients ask again.
//  5. Call Taken for each connection in Effects.Await once the frames handed out for it so far have been sent: only then are there more
//     answers to its reads.
//  6. When Effects.Err is set, stop the process. Nothing is sent after it.
//
// A group of several members needs five more; see below.
//
// Disconnect ends nothing but the connection: requests that came over it take effect, and the client's session lives on until its deadline.
// NextTimer names that time. Flush then logs a batch without requests, and applying it ends the session, its holds and its places in queues.
// If its turn for a lock comes before, it is granted the lock for that time. Only an acquire that asked for it (cancel_with_call) ends with
// its call.
//
// One batch is on its way to the disk at a time; the next forms meanwhile from whatever arrives (group commit, no timer). Keep-alives
// that come alone wait up to Config.KeepAliveDelay, so that many sessions share one entry.
//
// # The files, in an order to read them in
//
//	node                                  the parts of a node, and Flush, which visits them in turn
//	requests, route, queued               a request from its arrival to its answer
//	proposals, raft, entry, log, clock    Flush proposes the waiting requests, and applies them once LogDone has reported them durable;
//	                                      then route sends the answers
//	reads, fileread, watch                linearizable reads, and those that wait for a change
//	conns, bound                          frames to clients
//	files, filetask, filewrites           the file goroutine's work; each kind of job says how it runs and what follows
//	snapshot, backup                      copies of the state, in slices
//	overload, space, rate                 what is refused before the log
//	contents                              what a data directory held, for Start and for those who only look
//	peers, catchup, catchup_serve         other members: messages, and the way back of one that was away
//	failover, handover                    followers that miss their leader; a leader that stops in order
//	report, version                       what members tell the leader of themselves, and the batch version that all can apply
//	digests                               whether all members have the same lock table
//	members, steward, former              who belongs to the group, who should vote, and who was removed
//	hearsay                               how members without a leader learn that their group has changed
//	starts                                members whose data directory was put back to an older state
//	operate, survivor                     what operators ask of a group, and what one member has that is left of it
//	forsim                                what only the simulator asks
//
// Invariants are checked where the state changes that they are about, in production too: broken says what was found, and the
// process ends.
//
// # A start
//
// Start takes what wal.Open has read, and refuses a log that it does not understand before it applies anything. The lock table begins as
// the snapshot has it. The first Flush has a lone voter elect itself. That commits the rest of the log, which is then applied as ever: the
// bytes of appends are written to their files again. The node leads once it has applied the empty entry of its new term. A client that
// missed an answer asks again and gets the recorded one. The first FileTask checks every data file that the snapshot lists, before anything
// else reads or writes one.
//
// # A snapshot
//
// A snapshot is the lock table at the log position where it was begun, whatever is applied meanwhile. One begins when a restart would have to
// replay more than Config.SnapshotBytes of log, where each entry counts as 512 bytes besides its data. On a nearly full disk the log's size
// on the disk counts. Each Flush encodes at most Config.SnapshotSlice records, and the next slice follows when these are written. The last slice
// is written only when every append that was applied before it was encoded is in its file. Its task syncs the files, makes the snapshot durable, and only then removes files that no snapshot knows. The next
// LogTask drops the log that the snapshot covers.
//
// # A group
//
//  7. Send each of Effects.Peers to the member that it names, in order. Messages may be lost, doubled or late. Core().Members() has the
//     addresses of members that have joined. Member 0 stands for all servers that this one was told to join.
//  8. Pass what arrives to ReceivePeer, with the id of the member that sent it.
//  9. On Effects.Hangup close all connections that this node serves: it leads no more, and clients look for the new leader. Package relay
//     decides for each connection which member serves it.
//  10. Before the first Flush keep StartNumber in the data directory (wal.Store.SetStart), if Config.StartChance is set.
//  11. On Effects.Restart end this node, without an error, and make a new one from the data directory. None of its tasks is on its way then.
//
// In a group an entry is applied, and answered, when a majority has it on the disk. Up to mostProposals batches wait for that at a time.
//
// A member that was away gets the entries that it missed. The leader keeps those since the snapshot before its newest. To a member that
// needs older ones it names another member, from which that one pulls a snapshot and the missing ends of the data files. It rests after each
// piece, so that others are hardly disturbed. When all of it is durable, the member asks for its Restart (catchup.go). Raft never sends a
// snapshot.
//
// All take their snapshots at entries that the leader marks, and compare their hashes. A member that differs from most voters stops with
// ErrDiverged (digests.go).
//
// A server joins with an empty table (BlankSnapshot) and Config.Join, and asks until it is let in. The leader makes it a learner, which has
// the log and no vote. It gives votes to learners that have caught up, so that an odd number votes, five at most (steward.go). A server that
// joins under the address of a member that is silent replaces it. Remove has a member leave. It stays
// until the voters know on their disks that it is gone (former.go). Then its Effects.Err wraps ErrRemoved, and it can come back only with an
// empty directory. One entry of the log changes raft's members and the lock table's list of them, and one such entry is on its way at a
// time.
//
// # A full disk
//
// The node looks at the room that is left after every file task, and when an append comes after a while. What it refuses for
// lack of room it refuses before the log, with REASON_DISK_FULL and index 0: the same request may succeed later.
//
//	DiskTight  less than the reserve is free    appends
//	DiskLow    no next segment, log nearly full appends, opens, acquires, new limits
//	DiskFull   a batch does not fit             everything; the batch waits
//
// What renews or gives back (keep-alive, renew, release, cancel, close, attach, delete, revoke) goes on in the log's own room:
// the rest of the active segment and the one made ahead. What was logged and does not fit elsewhere waits: bytes of appends
// until they fit (reads of files are refused meanwhile), a snapshot until its size is free. Every
// Config.SpaceRetry it is tried again, and the node goes on by itself when there is room.
package replica
