package outbox

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/budget"
)

// tinyRead is the size up to which a response to a read is never refused.
const tinyRead = 512

// ReadBytes returns how many bytes to reserve for the response to a read. Unlike a file's data, a list
// takes several times its encoded size.
func ReadBytes(a *dlmv1.ReadAnswer) int {
	const listFactor = 3
	data := len(a.GetData())
	bytes := data + listFactor*(a.SizeVT()-data)
	for _, p := range a.GetPools() { // a short name takes more than ten times its encoding
		bytes += dlmv1.MessageFootprint * len(p.GetInventory())
	}
	return bytes
}

// admitReads reserves memory for a frame's responses to reads, unless the stream has few unsent bytes.
// If no memory is available, it replaces the larger responses with refusals, because waiting would delay
// the stream's renewals. The caller holds mu.
func (o *Outbox) admitReads(f *dlmv1.ServerFrame, size int64) sized {
	unsent := o.bytes + o.outgoing.bytes + size
	if o.share.Reads == nil || len(f.GetReads()) == 0 || unsent <= budget.Small {
		return sized{frame: f, bytes: size}
	}
	bytes := int(size)
	for _, a := range f.GetReads() {
		bytes += ReadBytes(a) - a.SizeVT()
	}
	if reservation := o.share.Reads.TryReserve(o.Conn, bytes); reservation != nil {
		reservation.Watch(o.evict)
		return sized{frame: f, bytes: size, reservation: reservation}
	}
	for i, a := range f.GetReads() {
		if a.SizeVT() > tinyRead {
			const detail = "too many large responses are waiting to be sent"
			f.Reads[i] = &dlmv1.ReadAnswer{Id: a.GetId(), Reason: dlmv1.Reason_REASON_OVERLOADED, Detail: detail}
		}
	}
	return sized{frame: f, bytes: int64(f.SizeVT())}
}

// evict ends a stream whose unsent responses hold memory that other clients' reads need.
func (o *Outbox) evict() {
	o.Abort(ErrNotReading)
	if stream, ok := o.stream.(queueing); ok {
		stream.HangUp()
	}
}
