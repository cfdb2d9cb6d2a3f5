package web

import (
	"bytes"

	dlmv1 "dlm/api/dlm/v1"
)

// encoding/json builds a whole array before its length can be checked, and an element of three bytes
// can take three hundred in memory. So the elements of a body are counted first.

// listLimit is how many elements an array may have, and what each takes once it is decoded.
type listLimit struct {
	field       string
	most, bytes int
}

// copies is how often an element is in memory: as it is decoded, and translated to protobuf.
const copies = 2

var listLimits = []listLimit{
	{"requests", maxBatch, dlmv1.RequestFootprint},
	{"awaited", 1 << 16, dlmv1.MessageFootprint},
	{"sequences", maxAwaited, dlmv1.NumberFootprint},
	{"holds", dlmv1.MaxCloseHolds, dlmv1.MessageFootprint},
	{"also", 255, dlmv1.StringFootprint},
	{"inventory", dlmv1.MaxPoolSlots, dlmv1.MessageFootprint},
	{"slots", dlmv1.MaxPoolSlots, dlmv1.NumberFootprint},
	{"names", dlmv1.MaxPoolSlots, dlmv1.StringFootprint},
}

var (
	// otherList is for a field that is unknown, or whose name has escapes.
	otherList = listLimit{"an array", maxAwaited, dlmv1.RequestFootprint}
	anObject  = listLimit{"an object", 1024, 0}
)

const (
	// batchLists is what the lists of a full batch of renewals take. They need no reservation.
	batchLists = copies * (maxBatch*(dlmv1.RequestFootprint+dlmv1.MessageFootprint) + maxAwaited*dlmv1.NumberFootprint)
	// maxElements is more than a valid body has: the shortest hold takes 12 bytes.
	maxElements = maxBody / 12
	// maxDepth is more than any request needs.
	maxDepth = 16
	// maxFieldName is more than any valid name has. The decoder's error would copy a name a dozen times.
	maxFieldName = 8 << 10
)

// openList is an array or an object whose end has not been reached.
type openList struct {
	*listLimit
	elements int
}

// measureLists returns the memory that the arrays in a JSON text will take, or an error if an array
// or a field's name is too long. It does not validate the text.
func measureLists(b []byte) (memory int, err error) {
	open := make([]openList, 0, maxDepth)
	var name []byte // the latest string
	total := 0
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '"':
			name = stringAt(b[i+1:])
			i += len(name) + 1
			continue
		case ':':
			if len(name) > maxFieldName {
				return 0, invalid("a field's name has more than %d bytes", maxFieldName)
			}
			continue
		case ']', '}':
			open = open[:max(len(open)-1, 0)]
			continue
		case '[':
			open = append(open, openList{listLimit: listLimitOf(name)})
		case '{':
			open = append(open, openList{listLimit: &anObject})
		case ',':
		default:
			continue
		}
		if len(open) == 0 {
			continue
		}
		if len(open) >= maxDepth {
			return 0, invalid("the body is nested %d levels deep", maxDepth)
		}
		list := &open[len(open)-1]
		list.elements++
		if list.elements > list.most {
			return 0, invalid("%s has more than %d elements; the limit is %[2]d", list.field, list.most)
		}
		if list.listLimit == &anObject {
			continue
		}
		memory += copies * list.bytes
		total++
		if total > maxElements {
			return 0, invalid("the arrays have more than %d elements together", maxElements)
		}
	}
	return memory, nil
}

// stringAt returns b up to the quote that ends a string.
func stringAt(b []byte) []byte {
	for from := 0; ; {
		n := bytes.IndexByte(b[from:], '"')
		if n < 0 {
			return b
		}
		text := b[from : from+n]
		if backslashes := n - len(bytes.TrimRight(text, `\`)); backslashes%2 == 0 {
			return b[:from+n]
		}
		from += n + 1
	}
}

func listLimitOf(field []byte) *listLimit {
	for i := range listLimits {
		if bytes.EqualFold(field, []byte(listLimits[i].field)) { // as encoding/json compares
			return &listLimits[i]
		}
	}
	return &otherList
}
