package container

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "dlm/test/kit/seeded"
)

type namedRecord struct{ name string }

type recordName struct{}

func (recordName) Name(r *namedRecord) string { return r.name }

// The blocks hold what a sorted slice would hold, whatever comes and goes.
func TestOrderedAgainstSlice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var o Ordered[namedRecord, recordName]
		var want []*namedRecord
		at := func(name string) (int, bool) {
			return slices.BinarySearchFunc(want, name, func(l *namedRecord, name string) int { return strings.Compare(l.name, name) })
		}
		name := rapid.Custom(func(t *rapid.T) string { return fmt.Sprintf("%04d", rapid.IntRange(0, 3000).Draw(t, "number")) })
		for range rapid.IntRange(1, 12).Draw(t, "stretches") {
			first, n, step := rapid.IntRange(0, 3000).Draw(t, "first"), rapid.IntRange(1, 700).Draw(t, "n"), rapid.SampledFrom([]int{1, -1, 7, 1009}).Draw(t, "step")
			grow := rapid.Bool().Draw(t, "grow")
			for i := range n {
				name := fmt.Sprintf("%04d", ((first+i*step)%3001+3001)%3001)
				switch i, there := at(name); {
				case grow && !there:
					l := &namedRecord{name: name}
					want = slices.Insert(want, i, l)
					o.Add(l)
				case !grow && there:
					o.Remove(want[i])
					want = slices.Delete(want, i, i+1)
				}
			}
			if n, err := o.Check("record"); err != nil || n != len(want) {
				t.Fatalf("%d items, want %d, %v", n, len(want), err)
			}
			from := name.Draw(t, "from")
			i, _ := at(from)
			if got := slices.Collect(o.From(from)); !slices.Equal(got, want[i:]) {
				t.Fatalf("from %q: got %d items, want %d", from, len(got), len(want)-i)
			}
		}
		if room := len(o.blocks) * blockSize; room > 8*len(want)+2*blockSize {
			t.Fatalf("%d items take the room of %d", len(want), room)
		}
	})
}

// Names that come in falling order behind a full block share one.
func TestOrderedFallingBehindFullBlock(t *testing.T) {
	var o Ordered[namedRecord, recordName]
	for i := range blockSize {
		o.Add(&namedRecord{name: fmt.Sprintf("%04d", i)})
	}
	for i := 2 * blockSize; i > blockSize; i-- {
		o.Add(&namedRecord{name: fmt.Sprintf("%04d", i)})
	}
	if n, err := o.Check("record"); err != nil || n != 2*blockSize || len(o.blocks) != 2 {
		t.Errorf("%d items in %d blocks, want %d in 2, %v", n, len(o.blocks), 2*blockSize, err)
	}
}
