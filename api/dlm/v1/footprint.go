package dlmv1

// A decoded list can take 40 times the memory of its encoding, so the size of a message says little
// about the memory that it holds.
const (
	numberBytes  = 8
	stringBytes  = 16
	messageBytes = 128
)

// Footprint estimates the bytes of memory that the request's texts, data and lists take.
func (x *Request) Footprint() int {
	return x.SizeVT() +
		numberBytes*len(x.GetAwaited()) +
		stringBytes*len(x.GetAcquire().GetAlso()) +
		stringBytes*len(x.GetAbandon().GetAlso()) +
		messageBytes*len(x.GetClose().GetHolds())
}

// Footprint is like [Request.Footprint].
func (x *Read) Footprint() int {
	return x.SizeVT() +
		messageBytes*len(x.GetGetLock().GetAfterHolder().GetSlots()) +
		messageBytes*len(x.GetListHolds().GetAfter().GetSlots())
}
