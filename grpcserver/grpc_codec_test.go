package grpcserver

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// The limits on unsent data count a response's size, so its buffer must not be much larger.
func TestResponseBuffersFitTheirMessages(t *testing.T) {
	for size := 1 << 10; size <= 2<<20; size *= 2 {
		encoded, err := newCodec().Marshal(&dlmv1.Answer{Detail: strings.Repeat("x", size)})
		if err != nil {
			t.Fatal(err)
		}
		if b := encoded[0].ReadOnlyData(); len(b) < size || cap(b) > 2*size {
			t.Errorf("a message of %d bytes has a buffer of %d", len(b), cap(b))
		}
		encoded.Free()
	}
}
