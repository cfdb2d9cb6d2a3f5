// Package minimise shrinks a failing plan to the few faults and operations that matter.
//
// # Contract
//
//  1. The result violates the same guarantee as the original plan (run.Same). A smaller plan that
//     violates a different one is reported separately, in Outcome.Others.
//  2. The result has actually been run, and Outcome.Failure is the failure that it produced.
//  3. The result depends only on the plan, the number of runs and the code under test.
//  4. The search stops after at most Options.Runs runs, or when Options.Proceed says so, with the
//     smallest plan found so far. Outcome.Finished reports whether nothing more could be removed.
//
// # Algorithm
//
// The search applies delta debugging (Zeller's ddmin) to the lists of faults, actors and
// operations. It then sets each remaining field to zero or to a rounder number, and repeats until a
// round changes nothing. Finally, it replaces the network's fault rates with the list of affected
// messages, and shrinks that list.
//
//	plan ─> faults after the failure ─> faults ─> actors ─> operations ─> configuration ─> fields ─┐
//	         ^                                                                                     │
//	         └────────────────────── again, while a round made it smaller ─────────────────────────┘
package minimise
