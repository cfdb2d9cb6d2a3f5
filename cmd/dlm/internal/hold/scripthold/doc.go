// Package scripthold finds the hold that `dlm acquire` has left to a script, and attaches to its
// session.
package scripthold
