package web

import (
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/inventory"
)

// slotSearch finds the named slots that match a text as a selector, or that have each of its words.
// searchFor in page/inventory.js chooses the slots to show by the same rule.
type slotSearch struct {
	selector inventory.Selector // empty if the text is not a valid one
	words    []string
}

func newSlotSearch(text string) slotSearch {
	s := slotSearch{words: strings.Fields(strings.ToLower(text))}
	if selector := inventory.Selector(strings.TrimSpace(text)); selector.Check() == nil {
		s.selector = selector
	}
	return s
}

func (s slotSearch) finds(r *dlmv1.SlotRange) bool {
	slot := inventory.Slot{Name: r.GetNamed().GetName(), Attributes: inventory.Attributes(r.GetNamed().GetAttributes())}
	if s.selector != "" && s.selector.Matches(slot) {
		return true
	}
	return !slices.ContainsFunc(s.words, func(word string) bool { return !hasWord(slot, word) })
}

// hasWord takes only a whole key, because a part of one would find nearly every slot.
func hasWord(slot inventory.Slot, word string) bool {
	for key, value := range slot.Attributes.All() {
		if key == word || contains(value, word) {
			return true
		}
	}
	return contains(slot.Name, word)
}
