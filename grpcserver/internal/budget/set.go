package budget

const (
	// Small is the size up to which a request or a response needs no reservation. The memory that
	// is set aside for each connection covers it.
	Small = 16 << 10
	// SmallLists is the same for the memory that a request's lists take once they are decoded.
	SmallLists = 64 << 10
	// medium covers a full batch of renewals, with its awaited numbers.
	medium = 128 << 10
)

// Set has a server's budgets. A call (HTTP or unary gRPC) can wait for a reservation. A stream cannot
// wait for long, because its renewals would wait too. So streams have budgets of their own, or they
// would never reach the front of a queue of calls.
type Set struct {
	StreamRequests, StreamResponses *Budget
	CallResponses                   *Budget
	// Lists is for the decoded lists of a request. They are reserved after the request's bytes, never
	// before, so the two cannot deadlock.
	Lists *Budget

	arriving       *Budget // for all requests, as long as they need not wait; see Request.Receive
	calls, waiting bySize
}

// bySize keeps a batch of renewals from waiting behind uploads.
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
		waiting:  bySize{New(share), New(4 * share)}, // those bytes are not copied
	}
}

// ForCall returns the budget in which a call waits, given the size of its request.
func (s *Set) ForCall(bytes int) *Budget { return s.calls.of(bytes) }

// ForWaiting returns the budget for what gRPC buffers of such a call while it waits.
func (s *Set) ForWaiting(bytes int) *Budget { return s.waiting.of(bytes) }
