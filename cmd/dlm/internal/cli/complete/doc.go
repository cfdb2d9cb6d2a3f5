// Package complete asks the cluster for the names that a shell completes.
package complete
