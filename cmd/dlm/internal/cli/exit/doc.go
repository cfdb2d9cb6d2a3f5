// Package exit defines dlm's exit codes, and maps errors and termination signals to them.
package exit
