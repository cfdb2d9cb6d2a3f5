// Package client is the Go client for dlm, a distributed lock manager.
//
//	c, err := client.Dial("127.0.0.1:50051")
//	defer c.Close()
//	err = c.Do(ctx, "reports/daily", func(ctx context.Context, l *client.Lock) error {
//		return work(ctx, l.Token())
//	})
//
// Locks belong to a [Session], which is a lease that the client renews in the background. If renewals
// fail for the session's TTL, the session expires and all of its locks are lost. The client opens a
// session for its own Do, Lead and Lock methods, and opens a new one for later locks if that session is
// lost. [Client.OpenSession] opens further ones, which the caller manages.
//
// Every grant comes with a fencing token that is greater than all earlier tokens of any lock. A
// resource can protect itself against stale holders by rejecting tokens lower than the highest it
// has seen. The service does this for its own files; see [Lock.Append].
//
// The package also provides read-write locks ([Shared]), counting semaphores ([Permits]), pools that an
// operator can resize ([Pool]), leader election ([Client.Lead]), partitions that a fleet shares
// ([Client.Divide]), atomic acquisition of several locks ([Client.LockAll]) and watches ([Client.Watch]).
//
// # Guarantees
//
//  1. Clients, sessions and locks are safe for concurrent use. Goroutines that lock the same name
//     in one session queue behind each other, unless they all ask for a shared hold.
//  2. A call blocks until it completes, its context is done or, for a method of a Session or a
//     Lock, the session is lost. Until then, the client retries after lost packets, broken
//     connections and server restarts. Set a deadline to bound the wait. A try, or an acquire with
//     [Wait], fails with [ErrUnavailable] 5 s after its wait ends.
//  3. A Lock call that fails leaves nothing behind. The client cancels its place in the queue, and
//     releases the lock if the grant arrives too late.
//  4. While [Lock.Held] returns true, or [Lock.Context] is not done, no other client is told that
//     it holds a conflicting lock. Both end before the server can expire the lease, even if the
//     network is down, provided that clock rates stay within the cluster's drift bound. A process
//     can still be paused between checking and acting; only the fencing token protects against that.
//  5. The client never reacquires a lost lock. Unlock it when the work has stopped, and lock it again.
//  6. Use [errors.Is] with this package's Err variables to tell errors apart. A request that fails
//     with a deadline or a closed client may still have taken effect.
//  7. [Client.Close] stops all goroutines. It briefly tries to close open sessions; if that
//     fails, their locks expire after the TTL.
//
// # Failover and overload
//
// The client keeps a standby connection to each follower, and switches to it when that member becomes
// the leader. If the cluster has more than 512 clients, a client that only renews its sessions delays
// the switch until 40% of its lease is left, so it may learn of a revocation that late. Behind a load
// balancer or over gRPC there are no standby connections, so a failover needs a longer TTL.
//
// When the server is overloaded, the client queues requests locally, but never renewals, releases or
// cancellations. Of the calls with a deadline, the newest is sent first, so that it can still finish in
// time, and the others may fail as never sent. Calls without a deadline alternate with them, oldest first.
//
// # Implementation
//
// Package engine makes all decisions about sequence numbers, retries, leases and the choice of
// server. It never blocks or reads a clock. This package supplies its goroutines, clock and
// connections:
//
//	Lock, Unlock, ...      tasks        +-------------+  frames   writer --> wire or gRPC
//	(callers' goroutines) ------------> |    loop     | --------> (one per connection)
//	       ^                            |  (owns the  |
//	       |     completions            |   engine)   |  frames   reader <-- wire or gRPC
//	       +--------------------------- |             | <-------- (one per connection)
//	                                    +-------------+
//
// The client connects to a HOST:PORT address with the raw TCP transport of package wire. It uses
// gRPC instead if [WithDialOptions] is given or the address has a gRPC scheme. Backups always use
// gRPC (network.go).
//
// When only one call is in flight, it takes an inline fast path: the caller's goroutine drives the
// engine and sends the request, and the reader drives the engine with the response (inline.go).
//
// The event loop never blocks. A cancelled call therefore returns immediately, and lease expiry is
// detected regardless of the state of the connections.
//
// To follow a call through the source, read managed.go, session.go, lock.go and do.go (the API),
// call.go (a call from start to completion), inline.go and loop.go (driving the engine), and then
// conn.go and network.go (connections).
package client
