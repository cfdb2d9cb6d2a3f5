// Package fleet makes the decisions of one worker of a fleet: the callers of Client.Divide that share a
// set of partitions, by the convention in docs/protocol.md. It has no clock and does no I/O.
// Client.Divide reports events to it, and carries out its decisions.
//
// [Lookups] decides when to look the members up. [Roll] turns the result into a number of partitions.
// [Claims] decides which acquires to start or cancel, and which work to stop, to have that many.
// [Work] follows each partition's [Run], and decides whether the worker is unwell. [Contact] decides
// whether it is cut off.
//
// Times are durations since any origin at or before the first call.
package fleet

import "time"

// Pause is the wait before anything that has failed, was lost or has returned is started again.
const Pause = time.Second
