//go:build !release0.3

package wholecluster

import (
	"dlm/client"
	"dlm/grpcserver"
)

// managed returns a client that opens sessions by itself, which that of 0.3 does not.
func managed(c *client.Client) *client.Client { return c }

// setNewerOptions sets the server options that 0.3 lacks.
func (m *machine) setNewerOptions(o *grpcserver.Options) {
	o.Date = m.date
	o.MaxStreams = 1 << 20 // the default depends on the real process's limits
}
