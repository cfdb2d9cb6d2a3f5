// Package lockview describes a lock with its holders and waiters.
package lockview
