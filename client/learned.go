package client

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// hear hands a frame to the engine. A hello lists the members' addresses, so a client that was
// given one server finds its successor. The list is withheld if the application chose its own
// route (dial options, or a gRPC target), because that route may not apply to other addresses.
func (l *loop) hear(now time.Duration, conn uint64, f *dlmv1.ServerFrame) {
	if hello := f.GetHello(); hello != nil {
		if n, ok := l.c.net.(*network); !ok || slices.Contains(n.bare, nil) {
			hello.Members = nil
		}
	}
	l.engine.Receive(now, conn, f)
}
