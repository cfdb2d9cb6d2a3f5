// Package conformance runs the Go, Python, TypeScript and Java clients through the same scenarios,
// against real server processes, and judges them from outside. Run it with `make conformance`.
//
//	runner ── JSON lines ── driver + library ── proxy ── three servers
//	   └────────────── reads tables and files directly ──────────┘
//
// README.md describes the drivers, and package proxy the faults. Every scenario ends with
// the same checks:
//
//	G2  no client says "held" after a conflicting grant has been reported
//	G3  tokens grow
//	G4  a file has each acknowledged append once, at its offset, and in the order of the tokens
//	G7  waiters are served in the order in which the server listed them
//	G8  no lock, waiter or session remains
//
// Concurrent appends must keep their order, also before a release, and a read must return one whole
// file or fail. The locks of one acquire are each judged as a hold.
//
// The history must also agree with each holder. A hold that its holder lost is recorded as a loss. One that
// its holder finished is not, unless the server had ended it before the release arrived.
//
// Only the runner reads a clock, and only to order its own commands and replies. These checks
// therefore hold under any delay.
//
// Two more checks need a client that holds one lock throughout. A lock that it has released, lost or
// left to its hold limit must be free within a TTL (G8). And it must lose no lock to a load balancer, a
// frozen follower or a proxy's own responses. The drawn faults include such a client of each library.
//
// A scenario waits for conditions, each for up to a minute. Some need a lease to last, or a fault
// to hit before a lease ends, which a starved machine can prevent. Only those two outcomes make a
// scenario start again, at most twice, with leases twice as long.
//
// Each driver declares its capabilities, which select its scenarios in scenarios_test.go, and its faults.
// The Java driver uses the blocking acquire for even command IDs, and the future for odd ones.
//
// A scenario can also name variants of a library: Python under gevent or eventlet, TypeScript under Bun
// or Deno, and the in-memory fakes. A fake has neither a proxy nor servers, so the runner asks its driver
// for the tables. The drawn faults include every variant in -clients but the fakes.
//
// Each client in broken_test.go has one planted bug, and must fail the check that is meant for it. Those
// in violations_test.go each break a rule of docs/protocol.md, whose own scenarios must catch them.
// The flag -test.short skips those clients.
package conformance
