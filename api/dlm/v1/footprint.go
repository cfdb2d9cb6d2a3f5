package dlmv1

// These estimate the bytes that one element of a list takes once it is decoded, including the growth
// of its slice. That can be 80 times its encoding. Every limit on the server's memory uses them.
const (
	NumberFootprint  = 16
	StringFootprint  = 32
	MessageFootprint = 160
	// RequestFootprint is for a Request or a Read, to which its own Footprint adds.
	RequestFootprint = 256
)

// Footprint estimates the bytes of memory that the request's texts, data and lists take.
func (x *Request) Footprint() int {
	return x.SizeVT() +
		NumberFootprint*len(x.GetAwaited()) +
		StringFootprint*len(x.GetAcquire().GetAlso()) +
		StringFootprint*len(x.GetAbandon().GetAlso()) +
		MessageFootprint*len(x.GetClose().GetHolds())
}

// Footprint is like [Request.Footprint].
func (x *Read) Footprint() int {
	return x.SizeVT() +
		MessageFootprint*len(x.GetGetLock().GetAfterHolder().GetSlots()) +
		MessageFootprint*len(x.GetListHolds().GetAfter().GetSlots())
}
