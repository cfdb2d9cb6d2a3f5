package intake

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	dlmv1 "dlm/api/dlm/v1"
)

// maxElements bounds the elements of all lists in one request. The longest valid lists are
// Request.awaited and the holds of a Close, which may occur together.
const maxElements = 2 * dlmv1.MaxCloseHolds

// lists counts the elements in the lists of an encoded message, and the bytes that they take once
// decoded.
type lists struct{ elements, bytes int }

// measure adds the lists of the encoded message b to the totals, without decoding it. It stops above
// maxElements, and at a malformed field, which the decoder then reports.
func (l *lists) measure(b []byte, of layout) {
	for b = of.skipPlain(b); len(b) > 0 && l.elements <= maxElements; b = of.skipPlain(b) {
		f, ok := firstField(b)
		if !ok || f.end > len(b) {
			return
		}
		l.measureField(b[f.start:f.end], of.field(f.number))
		b = b[f.end:]
	}
}

// skipPlain skips the leading fields of b that are single integers or short strings. Most fields are of
// these kinds, and firstField would take several times as long for them.
func (l layout) skipPlain(b []byte) (rest []byte) {
	if l == nil {
		return nil
	}
	for len(b) >= 2 && b[0] < 0x80 {
		if n := int(b[0] >> 3); n < len(l) && l[n].hasLists() {
			break
		}
		last := 1
		switch kind := protowire.Type(b[0] & 7); {
		case kind == protowire.VarintType:
			for last < len(b) && b[last] >= 0x80 {
				last++
			}
		case kind == protowire.BytesType && b[1] < 0x80:
			last += int(b[1])
		default:
			return b
		}
		b = b[min(last+1, len(b)):]
	}
	return b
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
