// Package check holds the checkers. Each subscribes to events of package observe, may consult the
// read-only views and the reference model, and reports violations. No checker can act on a machine:
// the package imports neither the machines, nor the replica, nor the client engine.
//
// To add a checker, write a function like watchSoleVoterReads, and list it in checkers. If most runs
// with one server reach it, add the name that it passes to Checked to [Required]. A batch of seeds
// then fails if it never ran. Trigger each of its failures in a test, as clients_test.go does.
package check
