package inventory

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"
)

// The limits of one inventory. A grant describes its slots, so they also bound the size of a response.
const (
	MaxSlots      = 1000
	MaxNameBytes  = 128
	MaxAttributes = 32        // of a slot
	MaxSlotBytes  = 1 << 10   // a slot's name and attributes
	MaxBytes      = 256 << 10 // those of all slots
)

// AnyNumber is the Number of a slot that leaves the choice to Edit.
const AnyNumber = -1

// nameKey is how a selector refers to a slot's name.
const nameKey = "name"

// Slot is one named slot.
type Slot struct {
	Number     int
	Name       string
	Attributes Attributes
}

// Attributes has the form "nfc=yes,os=android". A missing attribute counts as empty.
type Attributes string

// All yields the keys and values.
func (a Attributes) All() iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		if a == "" {
			return
		}
		for pair := range strings.SplitSeq(string(a), ",") {
			if key, value, _ := strings.Cut(pair, "="); !yield(key, value) {
				return
			}
		}
	}
}

// With adds an attribute, if it is valid.
func (a Attributes) With(key, value string) (Attributes, error) {
	if err := checkAttribute(key, value); err != nil {
		return a, err
	}
	if a != "" {
		a += ","
	}
	return a + Attributes(key+"="+value), nil
}

// sorted returns a copy in one fixed order, so that equal attributes have equal texts.
func (a Attributes) sorted() Attributes {
	pairs := strings.Split(string(a), ",")
	slices.Sort(pairs)
	return Attributes(strings.Clone(strings.Join(pairs, ",")))
}

// merged returns the attributes with some values replaced or added. An empty value removes its key,
// unless it changes nothing. So merging an inventory's own attributes changes no slot.
func (a Attributes) merged(changes Attributes) Attributes {
	var pairs, changed []string
	for key, value := range changes.All() {
		if value == (Slot{Attributes: a}).Value(key) {
			continue
		}
		changed = append(changed, key)
		if value != "" {
			pairs = append(pairs, key+"="+value)
		}
	}
	for key, value := range a.All() {
		if !slices.Contains(changed, key) {
			pairs = append(pairs, key+"="+value)
		}
	}
	return Attributes(strings.Join(pairs, ","))
}

func (s Slot) bytes() int { return len(s.Name) + len(s.Attributes) }

// Value returns the value of an attribute, or the name for the key "name".
func (s Slot) Value(key string) string {
	if key == nameKey {
		return s.Name
	}
	for k, value := range s.Attributes.All() {
		if k == key {
			return value
		}
	}
	return ""
}

// SlotError says which slot of a list is invalid.
type SlotError struct {
	Index int
	Err   error
}

func (e *SlotError) Error() string { return fmt.Sprintf("entry %d of the slots: %v", e.Index+1, e.Err) }

// Check validates a list of slots. The error is a *SlotError, unless the list is empty.
func Check(slots []Slot) error {
	if len(slots) == 0 {
		return errors.New("the inventory has no slots; 'dlm pools rm' removes a pool")
	}
	names, numbers, bytes := map[string]bool{}, map[int]bool{}, 0
	for i, s := range slots {
		bytes += s.bytes()
		err := s.check()
		switch {
		case err != nil:
		case i == MaxSlots:
			err = fmt.Errorf("a pool has at most %d slots", MaxSlots)
		case bytes > MaxBytes:
			err = fmt.Errorf("the names and attributes of a pool have at most %d bytes", MaxBytes)
		case names[s.Name]:
			err = fmt.Errorf("two slots have the name %q", s.Name)
		case numbers[s.Number] && s.Number != AnyNumber:
			err = fmt.Errorf("two slots have the number %d", s.Number)
		}
		if err != nil {
			return &SlotError{Index: i, Err: err}
		}
		names[s.Name], numbers[s.Number] = true, true
	}
	return nil
}

func (s Slot) check() error {
	if err := CheckName(s.Name); err != nil {
		return err
	}
	switch {
	case s.Number < AnyNumber || s.Number >= MaxSlots:
		return fmt.Errorf("the number of %q must be between 0 and %d", s.Name, MaxSlots-1)
	case s.bytes() > MaxSlotBytes:
		return fmt.Errorf("%q and its attributes have %d bytes, at most %d are allowed", s.Name, s.bytes(), MaxSlotBytes)
	case s.Attributes == "":
		return nil
	}
	var keys []string
	for pair := range strings.SplitSeq(string(s.Attributes), ",") {
		key, value, complete := strings.Cut(pair, "=")
		switch {
		case !complete:
			return fmt.Errorf("the attribute %q does not have the form KEY=VALUE", pair)
		case slices.Contains(keys, key):
			return fmt.Errorf("%q has the attribute %q twice", s.Name, key)
		case len(keys) == MaxAttributes:
			return fmt.Errorf("%q has more than %d attributes", s.Name, MaxAttributes)
		}
		if err := checkAttribute(key, value); err != nil {
			return err
		}
		keys = append(keys, key)
	}
	return nil
}

// CheckName validates the name of a slot. Commands take names and numbers, so it must not be a number.
func CheckName(name string) error {
	if err := checkValue(nameKey, name); err != nil {
		return err
	}
	switch {
	case name == "":
		return errors.New("a slot needs a name")
	case len(name) > MaxNameBytes:
		return fmt.Errorf("a slot's name has %d bytes, at most %d are allowed", len(name), MaxNameBytes)
	case strings.Trim(name, digits) == "":
		return fmt.Errorf("the name %q is a number; add a letter", name)
	}
	return nil
}

func checkAttribute(key, value string) error {
	if key == nameKey {
		return fmt.Errorf("the key %q is reserved", key)
	}
	if err := checkKey(key); err != nil {
		return err
	}
	return checkValue(key, value)
}

const (
	letters = "abcdefghijklmnopqrstuvwxyz"
	digits  = "0123456789"
)

// checkKey accepts what is safe in the name of a shell variable.
func checkKey(key string) error {
	switch {
	case strings.IndexAny(key, letters) != 0, strings.Trim(key, letters+digits+"_") != "":
		return fmt.Errorf("the key %.64q must begin with a-z, and have only a-z, 0-9 and _", key)
	case key == "dirty", key == "number":
		return fmt.Errorf("the key %q is reserved", key)
	}
	return nil
}

func checkValue(key, value string) error {
	isControl := func(r rune) bool { return r < ' ' || 0x7f <= r && r <= 0x9f }
	switch {
	case !utf8.ValidString(value):
		return fmt.Errorf("the value of %.64q is not valid UTF-8", key)
	case strings.Contains(value, ","):
		return fmt.Errorf("the value of %.64q has a comma, which separates the values of several slots", key)
	case strings.ContainsFunc(value, isControl):
		return fmt.Errorf("the value of %.64q has a control character, such as a tab or a line break", key)
	}
	return nil
}
