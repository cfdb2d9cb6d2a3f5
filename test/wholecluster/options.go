//go:build !release0.3

package wholecluster

import "dlm/grpcserver"

// setNewerOptions sets the server options that 0.3 lacks.
func (m *machine) setNewerOptions(o *grpcserver.Options) {
	o.Date = m.date
	o.MaxStreams = 1 << 20 // the default depends on the real process's limits
}
