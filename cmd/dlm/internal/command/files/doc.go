// Package files implements the commands for stored files: append, cat, files and rm.
package files
