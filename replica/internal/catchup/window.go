package catchup

import "time"

// This file is the congestion control of a snapshot download. A pull requests bytes from another member
// (the source), a piece is the response, and the window limits the bytes in flight.

// Bounds of the window, in bytes. The largest allows about 900 Mbit/s at a round trip of 150 ms.
const (
	minWindow   = 64 << 10
	firstWindow = 256 << 10
	maxWindow   = 16 << 20
)

// firstPiece is the size of the first piece. That piece measures the round trip, so it fits into what
// TCP sends on a new connection at once.
const firstPiece = 12 << 10

// maxQueueing is how long a piece may wait behind others. It is long enough that TCP always has
// bytes to send, and short enough that a slow link does not look like a silent source.
const maxQueueing = 500 * time.Millisecond

// Timeout is the least time that a source must be silent before a pull is sent again, or another source
// is tried.
const Timeout = time.Second

// maxTimeout is the most that this time grows to on a slow link.
const maxTimeout = 3 * time.Second

// window decides how many bytes may be requested and not yet written. It doubles with each round
// trip while pieces come back promptly, and halves while they queue.
type window struct {
	bytes         uint64
	fastest, last time.Duration // from a pull to its piece
}

// answered takes the size and the latency of a piece.
func (w *window) answered(bytes uint64, took time.Duration) {
	w.last = took
	if w.fastest == 0 || took < w.fastest {
		w.fastest = took
	}
	if took <= 2*w.fastest+maxQueueing {
		w.bytes = min(w.bytes+bytes, maxWindow)
	} else {
		w.bytes = max(w.bytes-min(w.bytes, bytes/2), minWindow)
	}
}

// piece returns how many bytes one pull asks for. Several pulls fit into the window, so that the link
// is never idle.
func (w *window) piece() uint64 { return min(w.bytes/4, PieceBytes) }

// timeout returns how long the source may be silent.
func (w *window) timeout() time.Duration { return min(max(Timeout, 2*w.last), maxTimeout) }
