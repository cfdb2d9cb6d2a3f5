// Package check holds the simulator's reference model, and the checkers that need nothing but it.
// LogChecker keeps a lock table of its own and recomputes from the log what every response must be.
// The others compare messages, lease claims, file contents and the members' states with the log and
// with each other.
//
// The simulator feeds the checkers events as values and may read the model, and they report
// violations to a Reporter. They never act on a run. They import neither the replica nor the client
// engine, and the model takes no decision from package core: a bug in those cannot hide itself.
package check
