package forward

import (
	"sync"
	"time"

	"dlm/grpcserver/internal/gate"
)

// Each forwarded client costs the leader a connection and a handshake, and clients of earlier
// releases dial every member whenever the leader is slow. A follower therefore has only a few
// handshakes with the leader in flight. When the leader slows down, so does the forwarding.
const (
	minHandshakes = 4
	// firstHandshakes is the limit until a handshake has been timed.
	firstHandshakes = 64
	maxHandshakes   = 1024
	// handshakeEvery is the target interval between handshakes. The limit on concurrent handshakes is
	// the duration of the fastest one divided by this interval. So a distant leader gets more handshakes
	// at once, and a busy one does not.
	handshakeEvery = time.Millisecond
)

// handshakes limits the concurrent handshakes with one leader. It is safe for concurrent use.
type handshakes struct {
	*gate.Gate

	mu      sync.Mutex
	fastest time.Duration
	last    time.Time // when one last succeeded; zero if none has
}

func newHandshakes() *handshakes { return &handshakes{Gate: gate.New(firstHandshakes)} }

// succeeded records a handshake that has just ended.
func (h *handshakes) succeeded(took time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.last.IsZero() || took < h.fastest {
		h.fastest = took
		h.SetLimit(int(min(max(took/handshakeEvery, minHandshakes), maxHandshakes)))
	}
	h.last = time.Now()
}

// succeededSince reports whether the leader has completed a handshake after t.
func (h *handshakes) succeededSince(t time.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last.After(t)
}
