// Package stdio writes to the standard streams without blocking the code that holds a lock.
package stdio
