// Package giveup lets tests extend the short, fixed timeouts after which dlm goes on without a
// response or without its output. On a starved machine they expire although nothing has failed.
package giveup

import "time"

// The minimum timeouts are zero, unless a test binary sets them before it runs as dlm.
var MinForServer, MinForEnclosing, MinForOutput time.Duration

// OnServer returns the timeout for a server's response.
func OnServer(usual time.Duration) time.Duration { return max(usual, MinForServer) }

// OnEnclosing returns the timeout for a response of the enclosing `dlm lock`.
func OnEnclosing(usual time.Duration) time.Duration { return max(usual, MinForEnclosing) }

// OnOutput returns the timeout for a write to a standard stream.
func OnOutput(usual time.Duration) time.Duration { return max(usual, MinForOutput) }
