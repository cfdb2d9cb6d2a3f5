// Package route decides which connections a client has, and which of them carries its requests. It
// does no I/O: a Router takes network events and the time, and returns connections to open and close.
//
// A client wants one connection to each member. The one to the leader is the link. The others are
// standby connections, on which a member sends a hello if it becomes the leader. So a failover needs no
// new connection, and silence from a leader that nobody has replaced most likely means load. A new
// connection would only add to that load. The router therefore keeps a silent link until a leader has
// greeted it (sent a hello) on another connection. It dials as late as it can without endangering the
// pending calls or the work that runs under a lock.
//
// # The states of a router
//
//	            a leader's hello            no answer in time            none for much longer
//	Searching -------------------> Linked ---------------------> Suspect ---------------------> Silent
//	    ^                           |  ^                            |                             |
//	    |                           |  +----------------------------+-----------------------------+
//	    +---------------------------+      any frame on the link, or a hello on a better connection
//	     the link ends, in any state
//
// In Linked the router only maintains its connections. In the other states it searches. Requests
// are sent in every state but Searching. In Silent the router also reports the server as
// unresponsive, and accepts a hello with another cluster ID, as after a restore from a backup.
//
// # When the leader falls silent
//
// The engine goes on repeating its requests on the link. With a standby connection, the router:
//
//  1. switches if a newer leader greets a standby connection: at once, except for an idle client in
//     a large fleet (letsOthersGoFirst);
//  2. otherwise waits: about a second with a call in flight, and up to 6 s without;
//  3. then dials the leader again, in case only the connection is broken;
//  4. then asks one follower after the other to forward, and switches when the leader greets it there.
//     If the connection to the leader is established, this step comes later: the leader is probably
//     only busy. It still comes in time for the host's deadline.
//
// Any frame ends a silence. But if a renewal is still unanswered when there is only just enough time
// left to search for another link, the link counts as silent since its last frame.
//
// Without a standby connection it dials the endpoints in turn. If no renewal is answered in time,
// the engine ends the session by its own clock, before the server can grant its locks to another.
//
// # The phases of a connection
//
//	dialing --> queued --a leader's hello--> greeted --> the link, unless the present one is better
//	              |                             ^
//	              +--a follower's hello--> standby
//
// A connection is queued from when it is established until its first hello. Its server is busy, frozen
// or without a leader, or a proxy has accepted it and cannot pass it on.
//
// # Reading order
//
//	router      the inputs, and Poll
//	link        silence, and when another connection replaces the link
//	search      whom to dial without a working link
//	timing      when to dial; timing_test.go has a table of situations and their times
//	maintain    standby connections and the direct route
//	credentials moving to new credentials, and falling back to earlier ones
//	identity    the check that all listed servers are one cluster
//	endpoints   listed, learned and resolved addresses
package route
