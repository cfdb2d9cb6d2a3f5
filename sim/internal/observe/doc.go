// Package observe is all that checkers, probes and the trace can see of a run.
//
//   - [Events] report what happens. The machines and the workload publish them.
//   - [Cluster], [Server] and [Client] are read-only views of the machines.
//   - [Report] collects the results.
//
// The package imports neither the replica nor the client engine, so an observer cannot act on them.
package observe
