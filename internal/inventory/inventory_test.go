package inventory

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func edit(t *testing.T, v *Inventory, slots ...Slot) *Inventory {
	t.Helper()
	if err := Check(slots); err != nil {
		t.Fatal(err)
	}
	v, err := v.Edit(slots)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestIndexAgreesWithMatching(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	keys, values := []string{"a", "a1", "b", "name"}, []string{"", "x", "xy", "=x", "!=", "s1"}
	var slots []Slot
	for n := range 200 {
		s := Slot{Number: 5 * n, Name: fmt.Sprint("s", n)}
		for _, i := range r.Perm(3)[:r.IntN(4)] {
			s.Attributes, _ = s.Attributes.With(keys[i], values[r.IntN(len(values))])
		}
		slots = append(slots, s)
	}
	v := edit(t, New(nil, 0), slots...)
	for range 500 {
		var terms []string
		for range r.IntN(3) {
			terms = append(terms, keys[r.IntN(len(keys))]+"!="[r.IntN(2):]+values[r.IntN(len(values))])
		}
		selector := Selector(strings.Join(terms, ","))
		var want []int
		for _, s := range slots {
			if selector.Matches(s) {
				want = append(want, s.Number)
			}
		}
		got := slices.Collect(FromBitmap(v.Select(selector).Bitmap()).All())
		if err := selector.Check(); err != nil || !slices.Equal(got, want) {
			t.Fatalf("%q: got %v, want %v: %v", selector, got, want, err)
		}
	}
}

func TestRanges(t *testing.T) {
	for first := range 130 {
		var want Set
		for end := first; end < 200; end++ {
			var got Set
			if got.AddRange(first, end); got != want {
				t.Fatalf("%d to %d: got %x", first, end, got)
			}
			want.Add(end)
		}
	}
}

func TestNumbers(t *testing.T) {
	named := func(name string) Slot { return Slot{Number: AnyNumber, Name: name} }
	v := New(nil, 0)
	for _, step := range []struct {
		slots []Slot
		want  []int
	}{
		{[]Slot{named("a"), named("b"), {Number: 1, Name: "c"}}, []int{0, 2, 1}},
		{[]Slot{named("c"), named("a")}, []int{1, 0}},
		{[]Slot{named("b"), named("a"), {Number: 998, Name: "z"}}, []int{3, 0, 998}},
		{[]Slot{named("x"), named("y"), named("a")}, []int{999, 1, 0}},
	} {
		v = edit(t, v, step.slots...)
		for i, s := range step.slots {
			if n, found := v.Find(s.Name); !found || n != step.want[i] {
				t.Errorf("%v: %s has the number %d, want %d", step.slots, s.Name, n, step.want[i])
			}
		}
	}
	for _, slots := range [][]Slot{{{Number: 5, Name: "a"}}, {{Number: 0, Name: "new"}, named("a")}} {
		if _, err := v.Edit(slots); err == nil {
			t.Errorf("%v takes the number of a", slots)
		}
	}
}

func TestOrderOfAttributesIsNoChange(t *testing.T) {
	v := edit(t, New(nil, 0), Slot{Name: "a", Attributes: "x=1,y=2"})
	if d := v.Diff(edit(t, v, Slot{Name: "a", Attributes: "y=2,x=1"})); d != (Diff{}) {
		t.Errorf("got %v", d)
	}
}

func TestBadSlots(t *testing.T) {
	bad := []Slot{{}, {Name: "007"}, {Name: "a,b"}, {Name: "first"}, {Name: "a", Number: 1}, {Name: "a", Number: MaxSlots}}
	for _, attributes := range []string{
		"os", "=x", "OS=x", "1a=x", "a-b=x", "a$(b)c=x", "name=x", "dirty=1", "number=1", "a=1,a=1", "a=1,",
		"a=\n", "a=\u0085", "a=\xff", "a=" + strings.Repeat("x", MaxSlotBytes),
	} {
		bad = append(bad, Slot{Name: "a", Attributes: Attributes(attributes)})
	}
	for _, s := range bad {
		err := Check([]Slot{{Number: 1, Name: "first"}, s})
		if at, ok := errors.AsType[*SlotError](err); !ok || at.Index != 1 {
			t.Errorf("%+v: got %v", s, err)
		}
	}
}

func TestBadSelectors(t *testing.T) {
	for _, s := range []string{
		"android", "os=a,", "os =a", "os=a, nfc=yes", "os!!=a", "dirty=0", "os=\t",
		strings.Repeat("a=b,", MaxTerms) + "a=b", "a=" + strings.Repeat("x", MaxSelectorBytes),
	} {
		if Selector(s).Check() == nil {
			t.Errorf("%q is accepted", s)
		}
	}
}
