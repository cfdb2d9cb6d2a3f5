package intake

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"

	dlmv1 "dlm/api/dlm/v1"
)

// The fields of dlm.proto by which a client matches a response with its request.
const (
	frameRequests   = 1
	frameReads      = 2
	readID          = 1
	requestSession  = 1
	requestSequence = 3
	requestOpen     = 16
	openKey         = 1
)

// identify makes a stand-in for a request or read that is refused without being decoded. head is the
// beginning of its encoding. The returned frame has only the fields by which the client recognizes the
// refusal. Encoders write those fields first. If an encoder does not, its client ignores the refusal,
// and retries after a timeout.
func identify(head []byte) *dlmv1.ClientFrame {
	if read := valueOf(head, frameReads); read != nil {
		return &dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: numberOf(read, readID)}}}
	}
	request := valueOf(head, frameRequests)
	if request == nil {
		return &dlmv1.ClientFrame{} // a field that this version does not know
	}
	r := &dlmv1.Request{Session: numberOf(request, requestSession), Sequence: numberOf(request, requestSequence)}
	if key := valueOf(valueOf(request, requestOpen), openKey); len(key) == 16 {
		r.Op = &dlmv1.Request_Open{Open: &dlmv1.Open{Key: bytes.Clone(key)}}
	}
	return &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r}}
}

// valueOf returns as much of a field's value as b has, or nil.
func valueOf(b []byte, number protowire.Number) []byte {
	for f, ok := firstField(b); ok; f, ok = firstField(b) {
		end := min(f.end, len(b))
		if f.number == number {
			return b[f.start:end]
		}
		b = b[end:]
	}
	return nil
}

func numberOf(b []byte, number protowire.Number) uint64 {
	v, _ := protowire.ConsumeVarint(valueOf(b, number))
	return v
}
