package grpcserver

import (
	"log/slog"
	"sync/atomic"
	"time"

	"dlm/grpcserver/stalltext"
	"dlm/replica"
)

// stallNotice publishes why this leader cannot commit (a stall). Other goroutines can then give refused
// clients the reason without asking the event loop.
type stallNotice struct {
	text   atomic.Pointer[string] // nil unless it is stalled
	length time.Duration          // the stall's duration in text, in whole seconds; only the event loop uses it
}

// update renews the text at most once a second, and logs the beginning and the end of a stall.
func (s *stallNotice) update(node *replica.Node, log *slog.Logger) {
	length := node.Stalled().Truncate(time.Second)
	if length == s.length {
		return
	}
	s.length = length
	if length == 0 {
		s.text.Store(nil)
		log.Info("this server no longer waits to commit", "leads", node.Leading())
		return
	}
	text := stalltext.Explain(node.Group())
	if s.text.Swap(&text) == nil {
		log.Warn("locks cannot be granted or renewed", "why", text)
	}
}
