// Package job implements `dlm lock`, which runs a command under locks.
package job
