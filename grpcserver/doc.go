// Package grpcserver runs a lock server. It is the production shell around a [replica.Node]: it
// owns the goroutines, the disk, the clock and the network, and makes no decisions about locks.
//
// # Contract
//
//  1. [Open] locks the data directory for this process and recovers it. With an empty directory it
//     joins a cluster or bootstraps one. It may wait for other servers; [OpenContext] can cancel
//     that wait. [Server.Serve] runs until [Server.Stop] or a fatal error. Call Stop even if Serve
//     was never called, because Stop releases the directory.
//  2. On a TCP or Unix socket listener, Open already accepts connections during recovery. The
//     health service reports NOT_SERVING, and other calls wait for a second and then fail with the
//     reason. If Open fails, the caller still owns the listener. On any other listener, Serve
//     starts to accept once the node is the leader or an idle follower.
//  3. Stop refuses new requests, lets accepted requests finish, ends every stream with the status
//     of REASON_UNAVAILABLE, marks the log as cleanly closed and closes the directory. It gives up
//     after [Options.StopTimeout]. The log then lacks that mark, but no data is lost.
//  4. After a fatal error (a failed write or sync, a log entry of a newer version, a broken
//     invariant) the server sends nothing more, and Serve returns the error. The process must then
//     exit, because only a new process can read what the disk really holds. The exception is an
//     error that wraps [ErrRestart]: call Open again.
//  5. A data directory that was removed from its cluster, rolled back or cloned, or whose only
//     voter conflicts with another cluster, is fenced. Open and Serve then return an error that
//     wraps [ErrFenced].
//  6. No client can block the node. Received requests are limited in bytes: at the limit the
//     readers wait, and TCP or gRPC flow control slows the clients down. Unsent responses are
//     limited per stream and in total: a client that does not read its responses is disconnected.
//     Large requests and responses share budgets, so their memory does not grow with the clients.
//  7. The limits on connections, streams and buffers protect only this process. Its file
//     descriptors are divided between data files and connections, so that disk I/O can always get
//     one. Limits on locks are replicated state: [Options.Limits] initializes a new cluster and is
//     ignored for an existing one.
//
// # Request path
//
//	stream: reader goroutine --+                              +--> log goroutine  (LogTask.Run)
//	stream: reader goroutine --+--> inbox --> node goroutine -+--> file goroutine (FileTask.Run)
//	unary call ----------------+              | owns the Node +--> stream's outbox --> socket
//	LogDone, FileDone ---------+              |               +--> reply to a unary call
//	                                          +-- one timer, set only while the node has a deadline
//
// In each iteration the node goroutine drains the inbox, then reads the clock, passes the events to
// the node and flushes once. While the log goroutine syncs one batch, the next accumulates in the
// node, so group commit needs no timer. An idle server without connections wakes up only for
// deadlines. A member of a larger cluster also wakes up for Raft's tick, every 50 ms.
//
// Each arrow in the diagram may wake a thread, which costs more than the request itself. So the node
// goroutine writes responses to the sockets itself, without blocking. A stream gets a writer
// goroutine only while a send may block: when its socket is full, or with gRPC. And while a
// client sends one request at a time, its stream's reader takes an inline fast path (inline.go): it
// runs the node, writes the log and sends the response itself.
//
// # Components
//
// This package holds the event loop and the services. The rest is in packages under internal, none
// of which knows the Server:
//
//	listener    the one port: connection limit, TLS, authentication, choice of protocol
//	pace        makes new connections wait behind connected clients
//	forward     forwards clients from a follower to the leader
//	transport   one authenticated link to every other member
//	startup     carries out the decisions of replica/admission: join, fence, rejoin
//	datadir     locks, creates and restores the data directory
//	budget      reserves memory for large requests and responses
//	intake      decodes frames and gRPC requests within those budgets
//	outbox      the send queue of each stream
//	metrics     the Prometheus metrics
//	eventlog    logs the events of locks and sessions
//	audit       logs refusals, and administrative actions that bypass the replicated log
//
// To follow a request, read service.go (a stream's reader), inbox.go, node.go (the event loop) and
// inline.go. To follow a start, read Open in server.go, then package startup and admit.go.
package grpcserver
