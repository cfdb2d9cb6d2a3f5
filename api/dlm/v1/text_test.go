package dlmv1

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// TestBadText sets every string that a request or a read can hold to something that is not UTF-8, one at a time.
func TestBadText(t *testing.T) {
	request := func(m proto.Message) string { return BadText(m.(*Request)) }
	read := func(m proto.Message) string { return BadReadText(m.(*Read)) }
	for _, row := range []struct {
		m   proto.Message
		bad func(proto.Message) string
	}{{&Request{}, request}, {&Read{}, read}} {
		if got := row.bad(row.m); got != "" {
			t.Errorf("of %T without operation: %s", row.m, got)
		}
		found := 0
		fields := row.m.ProtoReflect().Descriptor().Fields()
		for i := range fields.Len() {
			found += badTexts(t, row.m, fields.Get(i), row.bad)
		}
		if found < 5 {
			t.Errorf("%T has only %d strings: the test looks at nothing", row.m, found)
		}
	}
}

// badTexts tries the strings of one operation, and says how many there are.
func badTexts(t *testing.T, m proto.Message, op protoreflect.FieldDescriptor, bad func(proto.Message) string) (found int) {
	t.Helper()
	if op.Message() == nil {
		if op.Kind() == protoreflect.StringKind {
			t.Errorf("%s is a string outside of an operation", op.FullName())
		}
		return 0
	}
	var descend func(path ...protoreflect.FieldDescriptor)
	descend = func(path ...protoreflect.FieldDescriptor) {
		fields := path[len(path)-1].Message().Fields()
		for i := range fields.Len() {
			found += badText(t, m, fields.Get(i), bad, path...)
			if fields.Get(i).Message() != nil {
				descend(append(path, fields.Get(i))...)
			}
		}
	}
	descend(op)
	return found
}

// badText tries one string, which lies in the message that the path leads to.
func badText(t *testing.T, m proto.Message, text protoreflect.FieldDescriptor, bad func(proto.Message) string, path ...protoreflect.FieldDescriptor) (found int) {
	t.Helper()
	if text.Kind() != protoreflect.StringKind {
		return 0
	}
	for value, want := range map[string]string{"größe": "", "": "", "\xff": "is not UTF-8"} {
		r := m.ProtoReflect().New()
		in := r
		for _, f := range path {
			if f.IsList() {
				in = in.Mutable(f).List().AppendMutable().Message()
			} else {
				in = in.Mutable(f).Message()
			}
		}
		if text.IsList() {
			in.Mutable(text).List().Append(protoreflect.ValueOfString(value))
		} else {
			in.Set(text, protoreflect.ValueOfString(value))
		}
		if got := bad(r.Interface()); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s = %q: %q, want %q", text.FullName(), value, got, want)
		}
	}
	return 1
}
