package intake

import (
	"math/rand/v2"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	dlmv1 "dlm/api/dlm/v1"
)

// drawLists fills some lists of a message and of those in it, and counts what it adds.
func drawLists(r *rand.Rand, m protoreflect.Message, count *lists) {
	fields := m.Descriptor().Fields()
	for _, i := range r.Perm(fields.Len()) {
		field := fields.Get(i)
		if oneof := field.ContainingOneof(); oneof != nil && m.WhichOneof(oneof) != nil {
			continue
		}
		switch {
		case field.IsList():
			for range r.IntN(4) {
				drawElement(r, m.Mutable(field).List(), field.Kind(), count)
			}
		case field.Kind() == protoreflect.MessageKind:
			drawLists(r, m.Mutable(field).Message(), count)
		case field.Kind() == protoreflect.BytesKind:
			m.Set(field, protoreflect.ValueOfBytes([]byte("not a list")))
		}
	}
}

func drawElement(r *rand.Rand, list protoreflect.List, kind protoreflect.Kind, count *lists) {
	element := list.NewElement()
	switch kind {
	case protoreflect.MessageKind:
		drawLists(r, element.Message(), count)
		count.add(1, dlmv1.MessageFootprint)
	case protoreflect.StringKind, protoreflect.BytesKind:
		count.add(1, dlmv1.StringFootprint)
	case protoreflect.Uint64Kind:
		element = protoreflect.ValueOfUint64(r.Uint64() >> r.IntN(64))
		fallthrough
	default:
		count.add(1, dlmv1.NumberFootprint)
	}
	list.Append(element)
}

func TestEveryListOfEveryMessageIsCounted(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	elements := 0
	protoregistry.GlobalFiles.RangeFilesByPackage("dlm.v1", func(file protoreflect.FileDescriptor) bool {
		for i := range file.Messages().Len() {
			message := file.Messages().Get(i)
			for range 100 {
				var got, want lists
				m := dynamicpb.NewMessage(message)
				drawLists(r, m, &want)
				b, err := proto.Marshal(m)
				if err != nil {
					t.Fatal(err)
				}
				got.measure(b, layoutOf(message))
				if got != want {
					t.Fatalf("%s: counted %+v, want %+v in %v", message.Name(), got, want, m)
				}
				elements += got.elements
			}
		}
		return true
	})
	if elements == 0 {
		t.Error("no message had a list")
	}
}

// A list that is added to a request must also be added to its Footprint.
func TestEncodedAndDecodedListsHaveOneFootprint(t *testing.T) {
	type item interface {
		proto.Message
		SizeVT() int
		Footprint() int
	}
	r := rand.New(rand.NewPCG(2, 0))
	for range 1000 {
		for _, m := range []item{&dlmv1.Request{}, &dlmv1.Read{}} {
			var want lists
			drawLists(r, m.ProtoReflect(), &want)
			least, most := want.bytes, want.bytes
			if r, _ := m.(*dlmv1.Request); r.GetAcquire() != nil || r.GetRelease() != nil {
				least, most = least-8, most+32 // their numbers are estimated
			}
			if got := m.Footprint() - m.SizeVT(); got < least || got > most {
				t.Fatalf("got %d bytes, want %d for %v", got, want.bytes, m)
			}
		}
	}
}
