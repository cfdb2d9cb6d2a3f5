package intake

import (
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	dlmv1 "dlm/api/dlm/v1"
)

// A layout says which fields of a message type are lists or contain lists. Its index is the field
// number. It is empty for a type without lists. It replaces lookups in the protobuf descriptor, each of
// which costs about as much as decoding the field.
type layout []fieldLayout

type fieldLayout struct {
	elementBytes int    // zero unless the field is a list
	numbers      bool   // a list of numbers, which may be packed into one value
	inner        layout // of the field's message type
}

func (f *fieldLayout) hasLists() bool { return f.elementBytes > 0 || f.inner != nil }

func (l layout) field(number protoreflect.FieldNumber) fieldLayout {
	if int(number) >= len(l) {
		return fieldLayout{}
	}
	return l[number]
}

// layouts caches the results of layoutOf.
var layouts sync.Map

// layoutOf returns the layout of a message type. The type must not contain itself.
func layoutOf(message protoreflect.MessageDescriptor) layout {
	if cached, ok := layouts.Load(message); ok {
		return cached.(layout)
	}
	var l layout
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		f := layoutOfField(field)
		if !f.hasLists() {
			continue
		}
		for len(l) <= int(field.Number()) {
			l = append(l, fieldLayout{})
		}
		l[field.Number()] = f
	}
	layouts.Store(message, l)
	return l
}

func layoutOfField(field protoreflect.FieldDescriptor) (f fieldLayout) {
	if field.Kind() == protoreflect.MessageKind {
		f.inner = layoutOf(field.Message())
	}
	if !field.IsList() {
		return f
	}
	switch field.Kind() {
	case protoreflect.MessageKind:
		f.elementBytes = dlmv1.MessageFootprint
	case protoreflect.StringKind, protoreflect.BytesKind:
		f.elementBytes = dlmv1.StringFootprint
	default:
		f.elementBytes, f.numbers = dlmv1.NumberFootprint, true
	}
	return f
}
