// Package netsim provides the virtual time and the simulated network that the simulator is built
// on.
//
// # Contract
//
//  1. Everything runs on one goroutine, inside Sim.Step. Nothing reads a real clock or global
//     randomness, so the same calls produce the same run.
//  2. Events run in order of time, and then in the order in which they were scheduled. An event
//     scheduled for the past runs now.
//  3. The network injects the faults that Faults enables, even within one connection. A frame may
//     be dropped, delayed, reordered or duplicated. A duplicate may arrive much later, on whichever
//     connection the same two endpoints have by then. Each delivery gets its own copy of the bytes.
//  4. A hash of (seed, client, server, direction, message number on the link, fault) decides what
//     happens to a message. Disabling one fault therefore does not change what the others do.
//  5. A cut link silently drops everything that would be delivered during the partition. The
//     endpoints learn that a connection has ended only after it heals. A clogged link also
//     delivers nothing, but queues the frames. When it clears, either all of them arrive in order,
//     or half of them arrive and the connection breaks.
//  6. A link's Path adds a round-trip time and limits its bandwidth.
//
// Each end of a connection has its own ID. The client's engine chooses the client's. The network
// chooses the server's, and never reuses one.
//
//	client 0 --dial--> [ link (0,0): cut? | messages 1, 2, 3 ... ] --> server 0, connection 17
//	          <------- [    fate(seed, link, direction, number)  ] <--
package netsim
