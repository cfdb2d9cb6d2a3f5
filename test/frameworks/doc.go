// Package frameworks runs three copies of an application against three servers, while copies are
// killed or cut off and the cluster's leader dies: `make test SUITE=framework`. The Spring application
// also goes through an outage of all servers, and through rolling deploys.
//
// A copy gets the variables DLM_SERVER, COPY (0 to 2) and RECORDS. It runs its jobs frequently, and
// appends lines to the file RECORDS, each with a single write:
//
//	JOB begin|step|end TOKEN COPY
//
// TOKEN is the fencing token of the run. A run that is killed or loses its lock has no end. The
// runs of a job must never interleave, and must resume after each fault.
//
// TestSpringUpdates counts concurrent updates under Spring's locks, on PostgreSQL and MariaDB.
//
// The Java README's Kotlin recipe is tested here too, because its compiler is too slow for CI.
package frameworks
