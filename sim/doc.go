// Package sim is a deterministic simulator for the lock manager. It runs one, three or five real
// server nodes (replica on wal) and several real client engines on simulated disks and a simulated
// network, in one thread of virtual time. Checkers verify the guarantees as it runs.
//
//	          +--> workload --calls--+                       +--> check, model --> Failure
//	plan.Plan |                      +--> machine --observe--+--> probe
//	          +--> fault ---injects--+                       +--> trace
//
// This package only connects those, and runs the phases. README.md describes each of them.
//
// # Contract
//
//  1. A plan.Plan defines a run: its configuration, workload and faults. plan.Expand generates one
//     from a seed. The same plan produces the same events, and the same World.Hash, in any process.
//  2. A world runs on one goroutine, and shares no state with other worlds. Raft draws a random election
//     timeout, but never acts on it: only leaders tick Raft.
//  3. The world never reads a real clock or global randomness, and never ranges over a map. The
//     code that runs it may.
//  4. Time passes between the operations of a server's disk tasks. Log and file tasks interleave at
//     every operation, so a crash can interrupt both (Config.Interleave). Each step
//     of the node itself is instantaneous.
//  5. The reference model takes no decision from the code under test. It recomputes the expected
//     state from the network traffic and the log. Each failure names the guarantee that was
//     violated (G1 to G10, L1 to L5).
//  6. Every run ends by healing all faults. Every call must then return, every queue must drain
//     and every lock must become free.
//  7. Probes count rare situations that random plans must reach. They do not
//     affect a run. A batch of seeds that never reaches one fails, because it has a coverage gap.
//  8. An attached Recorder receives every event with its causes. Recording does not change the run
//     or its hash. Without a Recorder, the only cost is a nil check.
package sim
