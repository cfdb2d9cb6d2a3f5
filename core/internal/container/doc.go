// Package container has the lock table's generic data structures. They know nothing of locks.
// Unlike maps, they iterate in a deterministic order.
package container
