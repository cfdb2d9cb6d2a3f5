// Package acquirefields sets each field of Acquire by reflection. A test that uses it fails for a new
// field until the code under test carries that field, or the test says why it need not.
package acquirefields

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	dlmv1 "dlm/api/dlm/v1"
)

// Lock is the lock that an acquire names, unless its name is the field under test.
const Lock = "a"

// Follow runs a subtest for each field. carries gets two acquires that differ only in that field, and
// reports whether the difference survives. It must, unless omitted has a reason under the field's name.
// A reason for a field that is carried, or that does not exist, fails the test too.
//
// Acquire.replaces is set to a made-up token. To apply that acquire, substitute a shared hold's token.
func Follow(t *testing.T, omitted map[string]string, carries func(t *testing.T, without, with *dlmv1.Acquire) bool) {
	t.Helper()
	fields := (&dlmv1.Acquire{}).ProtoReflect().Descriptor().Fields()
	for _, name := range slices.Sorted(maps.Keys(omitted)) {
		if fields.ByName(protoreflect.Name(name)) == nil {
			t.Errorf("Acquire has no field %s: remove its exception", name)
		}
	}
	for i := range fields.Len() {
		field := fields.Get(i)
		name := string(field.Name())
		t.Run(name, func(t *testing.T) {
			without := validWith(name)
			with := proto.CloneOf(without)
			set(t, with.ProtoReflect(), field)
			switch carried, reason := carries(t, without, with), omitted[name]; {
			case !carried && reason == "":
				t.Errorf("Acquire.%s is lost: carry it, or add an exception that says why it is not needed", name)
			case carried && reason != "":
				t.Errorf("Acquire.%s is carried: remove its exception (%s)", name, reason)
			}
		})
	}
}

// DefinePool returns the change that an acquire with Acquire.pool needs.
func DefinePool() *dlmv1.ChangePool {
	slots := []*dlmv1.ChangePool_Slot{{Name: "a"}, {Name: "b", Attributes: "os=ios"}}
	return &dlmv1.ChangePool{Pool: Lock, Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: slots}
}

// validWith returns an acquire that stays valid when the named field is set.
func validWith(name string) *dlmv1.Acquire {
	a := &dlmv1.Acquire{Lock: Lock}
	switch name {
	case "several", "permits", "pool":
		a.Mode = dlmv1.Mode_MODE_SHARED
	case "selector", "even_disabled":
		a.Mode, a.Pool, a.Selector = dlmv1.Mode_MODE_SHARED, true, "name=a" // or it could get the sample's slot
	case "weight":
		a.Mode, a.Permits = dlmv1.Mode_MODE_SHARED, 5
	}
	return a
}

func set(t *testing.T, m protoreflect.Message, field protoreflect.FieldDescriptor) {
	if field.IsList() {
		m.Mutable(field).List().Append(sample(t, field))
		return
	}
	m.Set(field, sample(t, field))
}

// sample returns a value that the default limits allow.
func sample(t *testing.T, field protoreflect.FieldDescriptor) protoreflect.Value {
	switch field.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(1)
	case protoreflect.StringKind:
		if field.Name() == "selector" {
			return protoreflect.ValueOfString("name=b")
		}
		return protoreflect.ValueOfString("b")
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte("b"))
	case protoreflect.Uint64Kind:
		if strings.HasSuffix(string(field.Name()), "_nanos") {
			return protoreflect.ValueOfUint64(uint64(20 * time.Second))
		}
		return protoreflect.ValueOfUint64(2)
	}
	t.Fatalf("package acquirefields needs a sample of the kind %v", field.Kind())
	return protoreflect.Value{}
}
