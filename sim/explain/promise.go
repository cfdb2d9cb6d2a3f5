package explain

import "dlm/sim/run"

// promises summarizes each guarantee under its name in docs/guarantees.md, which has the contract.
var promises = map[string]string{
	"G1":  "mutual exclusion: a lock has either one exclusive holder or only shared holders",
	"G2":  "safe leases: two running clients never report conflicting locks as held at the same instant",
	"G3":  "fencing: tokens grow with every grant, are never reused, and are accepted only while current",
	"G4":  "exactly once: a request takes effect at most once, and its stored result never changes",
	"G5":  "durability: acknowledged writes survive crashes and power cuts, and corrupt data is never served",
	"G6":  "linearizability: every operation takes effect at one instant between its call and its response",
	"G7":  "fairness: waiters get a lock in the order in which their requests entered the log",
	"G8":  "no orphans: a canceled acquire or an ended session leaves no lock behind",
	"G9":  "no early expiry: a session lasts a full TTL after its last acknowledged renewal",
	"G10": "bounded resources: every queue, table, name and message has a limit, with a clear error beyond it",
	"L1":  "every call completes or fails by its deadline, and the cluster comes to rest after the faults",
	"L2":  "every live waiter is granted within (waiters before it + 1) x (TTL + lock-delay + a small constant)",
	"L3":  "no lost wake-up: the first waiter of a free lock waits only for a lock-delay or a revocation",
	"L4":  "a client that renews over a healthy path never loses its session, unless it is revoked",
	"L5":  "a leader exists within a few election timeouts",

	"sim":     "the simulator itself is at fault, or was given a plan that it cannot run",
	run.Panic: "the code under test (or the simulator) panicked",
	run.Died:  "the process of the simulation died or hung",
}

// Promise describes the guarantee that a Failure.Number names.
func Promise(number string) string {
	if s, ok := promises[number]; ok {
		return s
	}
	return "a number that nobody described"
}
