// Package loadgen generates load through the client library and reports throughput, latency,
// errors, and the CPU time of client and server. It implements `dlm bench`, and the measurements
// in bench and test/perf use it. It is not a public API, and may change in any release.
//
//	Options --> connections, sessions --> workers --> one Run per repetition --> Report
//
// # Method
//
//  1. With Rate 0, a worker starts an operation when its previous one completes (closed loop), so
//     latencies exclude queueing. With a fixed Rate, latency is measured from each operation's
//     scheduled start, so a stall counts against every operation that it delays.
//  2. Each run starts with an unmeasured warm-up. The report has the median of each figure over the
//     runs, and the lowest and highest rate.
//  3. The server runs normally, with durability, keep-alives, duplicate detection and checksums.
//  4. Failed operations are counted by reason and excluded from rates and latencies.
package loadgen
