// Package plan describes a simulated run as data: the world's configuration, the applications'
// operations, and the schedule of faults. It generates and validates plans; package spec defines
// their parts.
//
//	seed --Expand--> Plan <--JSON--> file
//	                  |
//	                  +--> package sim runs it, package minimise shrinks it
//
// # Contract
//
//  1. Expand generates the same plan from a seed in every process. Property tests call Draw with
//     their own Chooser.
//  2. Check accepts every plan that can be run. That includes every plan from Draw, even after
//     some of its actors, operations or faults are removed.
//  3. A new field is zero in plans that were saved before it existed, so its zero value must keep
//     the earlier behaviour.
package plan
