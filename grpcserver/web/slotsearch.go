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
	return !slices.ContainsFunc(s.words, func(word string) bool { return !s.hasWord(slot, word) })
}

// hasWord reports whether the word is in the slot's name or in an attribute's value, or equals an
// attribute's key. A part of a key does not count, because it would find nearly every slot. In a search
// of several words, a number must match a whole number, or "android 13" would find an Android 12 phone
// named "galaxy-131".
func (s slotSearch) hasWord(slot inventory.Slot, word string) bool {
	has := contains
	if len(s.words) > 1 && strings.Trim(word, digits) == "" {
		has = containsNumber
	}
	for key, value := range slot.Attributes.All() {
		if key == word || has(value, word) {
			return true
		}
	}
	return has(slot.Name, word)
}

const digits = "0123456789"

// containsNumber finds 13 in "rack13" and "13.1", but not in "131", "17.13" or "13f".
func containsNumber(text, number string) bool {
	text = " " + strings.ToLower(text) + " "
	for i := 1; i+len(number) < len(text); i++ {
		if !strings.HasPrefix(text[i:], number) {
			continue
		}
		before, after := text[i-1], text[i+len(number)]
		if before != '.' && !isDigit(before) && !isDigit(after) && (after < 'a' || after > 'z') {
			return true
		}
	}
	return false
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }
