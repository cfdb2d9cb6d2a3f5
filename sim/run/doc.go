// Package run executes simulations, either one plan in this process or many seeds in child
// processes. It contains the clocks, goroutines and operating system calls that package sim must
// not use.
//
//	Expand(seed) ─┐
//	plan file ────┼─> Plan ──> Run ──> Result (hash, counts, failure) ──> explain.Report
//	rapid ────────┘              └──── one at a time in a process
//	seeds A-B ──> Pool ──> child processes, each with a Serve loop ──> Results in order of completion
//
// # Contract
//
//  1. Run may be called concurrently. A Pool runs seeds in processes instead, so that a crash or a hang
//     fails only one seed.
//  2. A panic in the world or in the code under test fails the run, not the process. If a child
//     process still dies or hangs, the Pool reports its seed as failed and starts another process.
//  3. A Result depends only on the plan, never on the clock, the machine or other runs.
//  4. A plan file that does not exactly match this version's format is rejected with an explanation.
package run
