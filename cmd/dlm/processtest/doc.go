// Package processtest tests dlm as a process, from shells and terminals, against real servers.
//
// The test binary itself acts as dlm, so mutants and the race detector also apply to the program.
package processtest
