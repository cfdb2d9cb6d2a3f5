package web

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"

	dlmv1 "dlm/api/dlm/v1"
)

// encoding/json builds a whole array before its length can be checked, and an element of three bytes
// can take three hundred in memory. So the elements of a body are counted first.

// listLimit is how many elements an array may have, and what each takes once it is decoded.
type listLimit struct {
	field       string
	most, bytes int
}

// copies is how often an element is in memory: once as decoded JSON, and once as protobuf.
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
	// fewValues is within the limit of every array, and so many elements need no reservation.
	fewValues = 255
)

// measureLists returns the memory that the arrays in a JSON text will take, or an error if an array
// or a field's name is too long. It stops at a syntax error, at which decode stops too. A text
// that is too small to matter counts as 0.
func measureLists(b []byte) (memory int, err error) {
	if isTooSmallToMatter(b) {
		return 0, nil
	}
	source := bytes.NewBuffer(withoutBOM(b)) // a Decoder reads a Buffer without copying it
	m := measurer{Decoder: jsontext.NewDecoder(source, decoding)}
	if exceeded, ok := errors.AsType[*failure](m.value(&otherList)); ok {
		return 0, exceeded
	}
	return m.memory, nil
}

// isTooSmallToMatter spares most requests a second pass of the tokenizer. Each element and each field
// follows a comma or an opening bracket, so the number of those bytes bounds them all, and their depth.
func isTooSmallToMatter(b []byte) bool {
	if len(b) > maxFieldName {
		return false
	}
	values := bytes.Count(b, []byte(",")) + bytes.Count(b, []byte("[")) + bytes.Count(b, []byte("{"))
	return values <= fewValues
}

// measurer has the totals of the arrays that it has read.
type measurer struct {
	*jsontext.Decoder
	memory, elements int
}

// value reads the next value. The limit applies if that is an array.
func (m *measurer) value(limit *listLimit) error {
	token, err := m.ReadToken()
	switch {
	case err != nil:
		return err
	case m.StackDepth() >= maxDepth:
		return invalid("the body is nested %d levels deep", maxDepth)
	case token.Kind() == jsontext.KindBeginArray:
		err = m.arrayElements(limit)
	case token.Kind() == jsontext.KindBeginObject:
		err = m.objectFields()
	default:
		return nil
	}
	if err == nil {
		_, err = m.ReadToken() // the closing bracket
	}
	return err
}

func (m *measurer) arrayElements(limit *listLimit) error {
	for n := 1; m.PeekKind() != jsontext.KindEndArray; n++ {
		if n > limit.most {
			return limit.exceeded()
		}
		m.memory += copies * limit.bytes
		m.elements++
		if m.elements > maxElements {
			return invalid("the arrays have more than %d elements together", maxElements)
		}
		if err := m.value(limit); err != nil {
			return err
		}
	}
	return nil
}

func (m *measurer) objectFields() error {
	for n := 1; m.PeekKind() == jsontext.KindString; n++ {
		if n > anObject.most {
			return anObject.exceeded()
		}
		quoted, err := m.ReadValue()
		if err != nil {
			return err
		}
		name := quoted[1 : len(quoted)-1]
		if len(name) > maxFieldName {
			return invalid("a field's name has more than %d bytes", maxFieldName)
		}
		if err := m.value(listLimitOf(name)); err != nil {
			return err
		}
	}
	return nil
}

func (l *listLimit) exceeded() error {
	return invalid("%s has more than %d elements; the limit is %[2]d", l.field, l.most)
}

func listLimitOf(field []byte) *listLimit {
	for i := range listLimits {
		if bytes.EqualFold(field, []byte(listLimits[i].field)) { // as encoding/json compares
			return &listLimits[i]
		}
	}
	return &otherList
}
