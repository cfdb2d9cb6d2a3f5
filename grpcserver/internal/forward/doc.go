// Package forward lets a client connect to any member: a follower forwards the connection to the
// leader, byte for byte and over one hop.
//
// The event loop publishes a [View], and package relay decides from it whether to serve a connection,
// forward it or let it wait. This package waits, dials and copies. It never forwards an access token
// over a connection that others could read.
package forward
