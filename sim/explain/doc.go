// Package explain reports a simulator failure in readable form: the command that reproduces it, the
// guarantee that was violated, the smallest plan that violates it, and the events that led there.
package explain
