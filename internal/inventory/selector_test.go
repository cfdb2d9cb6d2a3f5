package inventory

import (
	"slices"
	"strings"
	"testing"

	"dlm/test/kit/selectorcases"
)

func TestSharedSelectorCases(t *testing.T) {
	table := selectorcases.Load(t, "../..")
	var slots []Slot
	for n, spec := range table.Slots {
		s := Slot{Number: n, Name: spec.Name}
		for key, value := range spec.Attributes {
			var err error
			if s.Attributes, err = s.Attributes.With(key, value); err != nil {
				t.Fatal(err)
			}
		}
		slots = append(slots, s)
	}
	v := edit(t, New(nil, 0), slots...)
	for _, c := range table.Valid {
		s := Selector(c.Selector)
		if err := s.Check(); err != nil || s.Compares() != c.Compares {
			t.Errorf("%q: compares: %v, error: %v", s, s.Compares(), err)
		}
		var matched, selected []string
		for _, slot := range slots {
			if s.Matches(slot) {
				matched = append(matched, slot.Name)
			}
		}
		for n := range v.Select(s).All() {
			selected = append(selected, v.At(n).Name)
		}
		if !slices.Equal(matched, c.Matches) || !slices.Equal(selected, c.Matches) {
			t.Errorf("%q matches %v and selects %v, want %v", s, matched, selected, c.Matches)
		}
	}
	for _, s := range table.Invalid {
		if Selector(s).Check() == nil {
			t.Errorf("%q is accepted", s)
		}
	}
}

func TestRefusedComparisonsNameTheirCause(t *testing.T) {
	for s, want := range map[Selector]string{
		"version<=13":  `the only comparisons are ">=" and "<"`,
		"version>13":   "KEY>=NUMBER or KEY<NUMBER",
		"version>=v13": `the bound of "version" is "v13", but must be numbers separated by dots`,
	} {
		if err := s.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", s, err, want)
		}
	}
}
