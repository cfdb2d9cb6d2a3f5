// Package route decides which connections a client has, and which of them carries its requests. It
// does no I/O: a Router takes network events and the time, and returns connections to open and close.
//
// A client wants one connection to each member. The one to the leader is the link. The others are
// standby connections, on which a member sends a hello if it becomes the leader. So a failover needs
// no new connection, and silence from a leader that nobody has replaced most likely means load. A new
// connection would only add to that load. The router therefore never closes a link for its silence,
// and dials as late as the calls and leases allow.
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
// are sent in every state but Searching. Silent differs from Suspect in that the link proves nothing
// any more: errors name its server, and another cluster may take its cluster's place.
//
// # The phases of a connection
//
//	dialing --> queued --a leader's hello--> greeted --> the link, or closed if that is better
//	              |                             ^
//	              +--a follower's hello--> standby
//
// A queued connection shows that the route works and that the server is busy, or has no leader yet.
//
// # Reading order
//
//	router      the inputs, and Poll
//	link        silence, and when another connection replaces the link
//	search      whom to dial without a working link, and when
//	maintain    standby connections, the direct route and new credentials
//	identity    the check that all listed servers are one cluster
//	endpoints   listed, learned and resolved addresses
package route
