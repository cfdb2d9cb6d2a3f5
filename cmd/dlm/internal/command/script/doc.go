// Package script implements the commands with which a script holds a lock: acquire, renew, change,
// release and check.
package script
