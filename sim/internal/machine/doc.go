// Package machine simulates the shells around the real code: processes, clocks, disks and connections.
// A [Server] runs a replica.Node on a wal.Store, and a [Client] runs an engine.Engine.
//
// Machines publish what happens to them through package observe. They offer the means to stall, stop
// and restart them, but package fault decides when. Package workload makes the clients' calls.
package machine
