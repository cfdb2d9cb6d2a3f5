// Package trace records the events of a simulated run, and the causes of each event.
//
//   - The machines report to a [Tracer], which describes each event and finds its causes.
//   - A [Recorder] stores the events, and selects those that explain a violation.
//   - [WriteText] prints them.
//
// Tracing never affects a run: the trace hash is the same with and without it.
package trace
