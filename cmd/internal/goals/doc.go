// Package goals implements five acceptance tests that run against a real server over TCP:
//
//	1 packet loss    2 duplicates    3 lock timeout    4 fencing    5 server crash
//
// Each program is a list of scenarios. A scenario injects a fault with package rig, prints the
// fault and the result, and compares the result with the service's guarantees. It fails if no
// fault was injected. The programs use the client library like any application, and make raw calls
// to play a client that ignores the library's checks.
//
// All times are monotonic. Lower bounds are exact. Upper bounds allow for the scheduling delay
// measured during the scenario, and a scenario that misses a deadline while the machine or the
// server stalls is repeated. A stall never excuses a violation of safety.
package goals
