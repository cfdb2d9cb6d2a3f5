// Package recovery implements the commands for data directories and their backups: backup, restore,
// debug, members recover and members set-aside. Only backup connects to a server.
package recovery
