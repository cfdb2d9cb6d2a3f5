// Package workload simulates the applications. An actor performs a plan's operations through a
// client's engine. A naive client speaks the protocol by itself.
//
// Actors may read the reference model to choose what to ask for, such as a waiter to hand a lock to.
package workload
