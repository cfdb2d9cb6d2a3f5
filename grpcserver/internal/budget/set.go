package budget

const (
	// Small is the size up to which a request or a response needs no reservation. The memory that
	// is set aside for each connection covers it.
	Small = 16 << 10
	// SmallLists is the memory that a request's decoded lists may take without a reservation.
	SmallLists = 64 << 10
	// medium separates medium requests from large ones (see bySize). A full HTTP batch of renewals, with
	// its list of awaited sequence numbers, stays below it.
	medium = 128 << 10
)

// Set has a server's budgets. A call (HTTP or unary gRPC) can wait for a reservation. A stream cannot
// wait for long, because its renewals would wait too. So streams have budgets of their own: in a queue
// shared with calls, they would give up before they reached the front.
type Set struct {
	StreamRequests, StreamResponses *Budget
	CallResponses                   *Budget
	// Lists is for the decoded lists of a request. They are reserved after the request's bytes, never
	// before, so the two cannot deadlock.
	Lists *Budget

	arriving       *Budget // for all requests, while they arrive and need not wait; see Request.Receive
	calls, waiting bySize  // see ForCall and ForWaiting
}

// bySize has separate budgets for medium and large requests, so that a batch of renewals does not wait
// behind uploads.
type bySize struct{ medium, large *Budget }

func (b bySize) of(bytes int) *Budget {
	if bytes <= medium {
		return b.medium
	}
	return b.large
}

// Share returns the size of one budget in a process that may use the given number of bytes. Decoding
// and encoding copy a message up to four times, and the lock table needs memory too.
func Share(memory int64) int { return int(min(max(memory/24, 8<<20), 64<<20)) }

// NewSet returns budgets of the size that [Share] has returned.
func NewSet(share int) *Set {
	return &Set{
		StreamRequests: New(share), StreamResponses: New(share), CallResponses: New(share), Lists: New(share),
		arriving: New(share),
		calls:    bySize{New(share / 2), New(share)},
		waiting:  bySize{New(share), New(4 * share)}, // gRPC's buffers are not copied, so these can be larger
	}
}

// ForCall returns the budget in which a call waits, given the size of its request.
func (s *Set) ForCall(bytes int) *Budget { return s.calls.of(bytes) }

// ForWaiting returns the budget for the bytes that gRPC buffers while a call waits in the budget of
// ForCall.
func (s *Set) ForWaiting(bytes int) *Budget { return s.waiting.of(bytes) }
