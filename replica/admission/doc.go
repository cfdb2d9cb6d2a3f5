// Package admission decides whether a data directory may vote and serve, and which cluster an empty
// one belongs to. Its purpose is that no operator's mistake creates a second cluster that grants the
// same locks.
//
// Every decision is a function of the hellos that servers exchange ([dlmv1.PeerHello]). The caller
// dials, authenticates, reads the clock and stores the outcome.
//
//	empty directory ---- Choose, MayBootstrap ----+
//	                                              v
//	existing directory -----------------------> starting -- Gate --> running
//	                                              |                     |
//	                                              +------- Judge -------+
//	                                              v
//	                       empty <-- Rejoin -- fenced
//
// Before its first step, an empty directory must also have an address of its own (address.go), and
// must not be the parent or child of a directory with data, which suggests a wrong --data
// (directory.go).
//
// Raft protects a cluster with several voters against one bad directory, so another cluster's
// presence never fences its members. A sole voter commits without asking anybody, so it yields to
// every rival that outranks it (rank.go). docs/guarantees.md lists the conflicts that it cannot detect.
package admission
