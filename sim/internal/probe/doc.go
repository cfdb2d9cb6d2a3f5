// Package probe counts rare situations that random plans must reach. If a batch of runs never hits a
// probe, the simulator does not test what it appears to test. A [Tracker] detects the situations from
// messages, log entries and faults. It never affects a run or its verdict.
//
// To add a probe, add an [ID], its row in the table, and a call of [Tracker.Hit] where the situation
// is visible. If a batch of the default size hits it fewer than ten times, change how package plan
// draws workloads and faults, rather than writing a plan for that probe.
package probe
