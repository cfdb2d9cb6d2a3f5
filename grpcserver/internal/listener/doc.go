// Package listener runs the server's one port. It enforces the connection limit, terminates TLS,
// authenticates clients, and hands each connection to the right protocol by its first eight bytes:
//
//	accept --> limit --> TLS --+--> Config.Protocols          other members, readiness
//	                           +--> Handler.Route --+--> forwarded to the leader
//	                                                +--> HTTP/1, raw TCP transport, or gRPC
//
// A refused client is told why in its own protocol. The package never touches the node: everything
// that depends on the server's state goes through [Handler].
package listener
