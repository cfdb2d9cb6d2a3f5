package intake

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	dlmv1 "dlm/api/dlm/v1"
)

// maxElements is the most that the longest lists of a request may have together: its awaited numbers
// and the holds of a Close.
const maxElements = 2 * dlmv1.MaxCloseHolds

// lists is a count of the elements in the lists of an encoded message.
type lists struct{ elements, bytes int }

// measure counts without decoding. It stops above maxElements, and at a malformed field, which the
// decoder then reports.
func (l *lists) measure(b []byte, of layout) {
	if of == nil {
		return
	}
	for f, ok := firstField(b); ok && f.end <= len(b); f, ok = firstField(b) {
		l.measureField(b[f.start:f.end], of.field(f.number))
		if l.elements > maxElements {
			return
		}
		b = b[f.end:]
	}
}

func (l *lists) measureField(value []byte, field fieldLayout) {
	l.measure(value, field.inner)
	switch {
	case field.numbers:
		l.add(countVarints(value), field.elementBytes)
	case field.elementBytes > 0:
		l.add(1, field.elementBytes)
	}
}

func (l *lists) add(elements, each int) {
	l.elements += elements
	l.bytes += elements * each
}

// check refuses lists that no valid request has. Shorter ones are left to the lock table's limits.
func (l *lists) check() *Refusal {
	if l.elements <= maxElements {
		return nil
	}
	detail := fmt.Sprintf("the request's lists have more than %d elements", maxElements)
	return &Refusal{dlmv1.Reason_REASON_INVALID, detail}
}

func countVarints(packed []byte) (n int) {
	for _, b := range packed {
		if b < 0x80 {
			n++
		}
	}
	return n
}

// field is the place of one field's value in an encoded message.
type field struct {
	number     protowire.Number
	start, end int
}

// maxField keeps a field's end from overflowing. It is above the size of any message.
const maxField = 1 << 30

// firstField locates the first field. Only a length-delimited one may end beyond b.
func firstField(b []byte) (f field, ok bool) {
	number, kind, tag := protowire.ConsumeTag(b)
	if tag < 0 {
		return f, false
	}
	if kind != protowire.BytesType {
		size := protowire.ConsumeFieldValue(number, kind, b[tag:])
		return field{number, tag, tag + size}, size >= 0
	}
	length, size := protowire.ConsumeVarint(b[tag:])
	start := tag + size
	return field{number, start, start + int(length)}, size >= 0 && length < maxField
}
