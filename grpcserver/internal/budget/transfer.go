package budget

import (
	"errors"
	"io"
	"time"
)

const (
	// slowestLink is the rate, in bytes per second, at which a transfer never becomes overdue.
	slowestLink = 32 << 10
	// grace covers round trips and retransmissions.
	grace = 5 * time.Second
	// arrivalGrace replaces grace for a message that keeps nobody waiting.
	arrivalGrace = 30 * time.Second

	// A message is read in pieces, each with a time limit. The first is small, so that a client that
	// sends nothing is soon found out. They grow, because over gRPC each costs a round trip.
	firstPiece   = 64 << 10
	largestPiece = 1 << 20

	// answerTime is how long a decoded request keeps others waiting. It may wait in a lock's
	// queue for days. From here on the node's own limit on pending requests covers it.
	answerTime = 2 * time.Second
)

func atSlowest(bytes int64) time.Duration { return time.Duration(bytes) * time.Second / slowestLink }

// TransferTime is how long so many bytes may take while others wait for their turn.
func TransferTime(bytes int64) time.Duration { return grace + atSlowest(bytes) }

// ArrivalTime is how long a request may take even if nobody waits. That is 158 s for 4 MiB.
func ArrivalTime(bytes int64) time.Duration { return arrivalGrace + atSlowest(bytes) }

// ErrSlow means that a request lost its turn before it had arrived.
var ErrSlow = errors.New("timed out receiving a large message: the network is too slow, or the client stopped sending")

// Fill reads a request like [io.ReadFull], except that it returns r's error unchanged. If the turn
// is taken away meanwhile, it calls interrupt, which must make r fail. Afterwards the turn has no
// limit, however long a busy server takes to decode the request.
func (t *Turn) Fill(b []byte, r io.Reader, interrupt func()) (n int, err error) {
	for piece := firstPiece; n < len(b) && err == nil; piece = min(4*piece, largestPiece) {
		end := min(n+piece, len(b))
		if !t.Limit(TransferTime(int64(end-n)), interrupt) {
			return n, ErrSlow
		}
		for n < end && err == nil {
			var more int
			more, err = r.Read(b[n:end])
			n += more
		}
	}
	if !t.unlimit() {
		return n, ErrSlow
	}
	if n == len(b) {
		return n, nil
	}
	return n, err
}

// Request holds the turns of a call's request, for its bytes and for its lists. Either may be nil.
type Request struct{ Bytes, Lists *Turn }

// Decoded says that the request now waits only for its answer.
func (r *Request) Decoded() {
	r.Bytes.Limit(answerTime, nil)
	r.Lists.Limit(answerTime, nil)
}

// End ends the turns.
func (r *Request) End() {
	r.Bytes.End()
	r.Lists.End()
}
