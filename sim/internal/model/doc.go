// Package model is the simulator's reference model of a cluster.
//
//   - [Log] keeps its own lock table, and recomputes from the log what every response must be.
//   - [Replies] compares the messages of clients with the log and with each other.
//   - [Membership] follows the members of a cluster that changes.
//
// The model reports violations to an [observe.Reporter] and never acts on a run. It imports neither
// the replica nor the client engine, and takes no decision from package core, so a bug in those cannot
// hide itself. A run has few locks, sessions and files, so the model finds them by linear search.
package model
