package inventory

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"strings"
	"unicode/utf8"
)

// The limits of a selector.
const (
	MaxTerms         = 8
	MaxSelectorBytes = 1 << 10
)

// Selector has the form "os=android,name!=pixel-a". A slot must meet all terms, so "" matches every slot.
type Selector string

type term struct {
	key, value string
	negated    bool
	complete   bool // it has an operator
}

func (s Selector) terms() iter.Seq[term] {
	return func(yield func(term) bool) {
		if s == "" {
			return
		}
		for text := range strings.SplitSeq(string(s), ",") {
			var t term
			t.key, t.value, t.complete = strings.Cut(text, "=")
			t.key, t.negated = strings.CutSuffix(t.key, "!")
			if !yield(t) {
				return
			}
		}
	}
}

// Check validates a selector.
func (s Selector) Check() error {
	if len(s) > MaxSelectorBytes {
		return fmt.Errorf("the selector has %d bytes, at most %d are allowed", len(s), MaxSelectorBytes)
	}
	if !utf8.ValidString(string(s)) {
		return errors.New("the selector is not valid UTF-8")
	}
	if n := 1 + strings.Count(string(s), ","); n > MaxTerms {
		return fmt.Errorf("the selector has %d terms, at most %d are allowed", n, MaxTerms)
	}
	for t := range s.terms() {
		if !t.complete {
			return fmt.Errorf("the selector's term %.64q is neither KEY=VALUE nor KEY!=VALUE", t.key)
		}
		if err := cmp.Or(checkKey(t.key), checkValue(t.key, t.value)); err != nil {
			return fmt.Errorf("in the selector, %w", err)
		}
	}
	return nil
}

// Matches reports whether a slot meets a valid selector.
func (s Selector) Matches(slot Slot) bool {
	for t := range s.terms() {
		if equal := slot.Value(t.key) == t.value; equal == t.negated {
			return false
		}
	}
	return true
}
