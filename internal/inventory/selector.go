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

// Selector has the form "os=android,version>=13". A slot must meet all terms, so "" matches every slot.
// sdk/testdata/selectors.json has the cases on which all implementations must agree.
type Selector string

// An operator directly follows the key, so the value of "note=a<b" is "a<b".
type operator string

const (
	equal   operator = "="
	unequal operator = "!="
	atLeast operator = ">="
	below   operator = "<"
)

type term struct {
	key   string   // the whole term, if it has no operator
	op    operator // "" if it has none
	value string
}

func parseTerm(text string) term {
	if at := strings.IndexAny(text, "=!<>"); at >= 0 {
		for _, op := range []operator{equal, unequal, atLeast, below} {
			if value, found := strings.CutPrefix(text[at:], string(op)); found {
				return term{key: text[:at], op: op, value: value}
			}
		}
	}
	return term{key: text}
}

func (t term) compares() bool { return t.op == atLeast || t.op == below }

func (t term) check() error {
	if t.op == "" {
		const forms = "KEY=VALUE nor KEY!=VALUE, KEY>=NUMBER or KEY<NUMBER"
		return fmt.Errorf("the selector's term %.64q is neither %s", t.key, forms)
	}
	if err := cmp.Or(checkKey(t.key), checkValue(t.key, t.value), t.checkBound()); err != nil {
		return fmt.Errorf("in the selector, %w", err)
	}
	return nil
}

func (t term) checkBound() error {
	if !t.compares() {
		return nil
	}
	if t.op == below && strings.HasPrefix(t.value, "=") {
		return fmt.Errorf(`%.64q is followed by "<=", but the only comparisons are ">=" and "<"`, t.key)
	}
	if _, ok := sortableNumber(t.value); !ok {
		const format = "the bound of %.64q is %.64q, but must be numbers separated by dots, such as 13 or 17.5"
		return fmt.Errorf(format, t.key, t.value)
	}
	return nil
}

func (t term) accepts(value string) bool {
	if !t.compares() {
		return (value == t.value) == (t.op == equal)
	}
	number, ok := sortableNumber(value)
	bound, _ := sortableNumber(t.value)
	return ok && (number >= bound) == (t.op == atLeast)
}

func (s Selector) terms() iter.Seq[term] {
	return func(yield func(term) bool) {
		if s == "" {
			return
		}
		for text := range strings.SplitSeq(string(s), ",") {
			if !yield(parseTerm(text)) {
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
		if err := t.check(); err != nil {
			return err
		}
	}
	return nil
}

// Compares reports whether a term has the operator ">=" or "<". The selector need not be valid.
func (s Selector) Compares() bool {
	for t := range s.terms() {
		if t.compares() {
			return true
		}
	}
	return false
}

// NamesOneSlot reports whether a term has the form name=NAME, so that at most one slot matches.
func (s Selector) NamesOneSlot() bool {
	for t := range s.terms() {
		if t.key == nameKey && t.op == equal {
			return true
		}
	}
	return false
}

// Matches reports whether a slot meets a valid selector.
func (s Selector) Matches(slot Slot) bool {
	for t := range s.terms() {
		if !t.accepts(slot.Value(t.key)) {
			return false
		}
	}
	return true
}
