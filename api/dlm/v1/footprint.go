package dlmv1

// These estimate the bytes that one element of a list takes once it is decoded, including the growth
// of its slice. That can be 80 times its encoding. Every limit on the server's memory uses them.
const (
	NumberFootprint  = 16
	StringFootprint  = 32
	MessageFootprint = 160
	// RequestFootprint is the base size of a Request or a Read. Their Footprint methods do not include
	// it.
	RequestFootprint = 256
)

// Footprint estimates the bytes of memory that the request's texts, data and lists take.
func (x *Request) Footprint() int {
	return x.contentBytes() +
		NumberFootprint*len(x.GetAwaited()) +
		StringFootprint*len(x.GetAcquire().GetAlso()) +
		StringFootprint*len(x.GetAbandon().GetAlso()) +
		NumberFootprint*len(x.GetChangePool().GetSlots()) +
		StringFootprint*len(x.GetChangePool().GetNames()) +
		MessageFootprint*len(x.GetChangePool().GetInventory()) +
		MessageFootprint*len(x.GetClose().GetHolds())
}

// numbersBytes is about the encoded size of an ordinary request's numeric fields.
const numbersBytes = 32

// contentBytes estimates the request's encoded size. For plain acquires and releases, the most frequent
// requests, it avoids SizeVT, which would take 3% of a server's time.
func (x *Request) contentBytes() int {
	if a := x.GetAcquire(); a != nil && len(a.Also) == 0 {
		return numbersBytes + len(x.unknownFields) + len(a.unknownFields) + len(a.Lock) + len(a.Value) + len(a.Selector)
	}
	if r := x.GetRelease(); r != nil && r.Ending == nil {
		return numbersBytes + len(x.unknownFields) + len(r.unknownFields) + len(r.Lock)
	}
	return x.SizeVT()
}

// Footprint estimates the bytes of memory that the read's texts and lists take.
func (x *Read) Footprint() int {
	return x.SizeVT() +
		MessageFootprint*len(x.GetGetLock().GetAfterHolder().GetSlots()) +
		MessageFootprint*len(x.GetListHolds().GetAfter().GetSlots())
}
