package cmdline

import (
	"errors"
	"strings"

	"github.com/spf13/pflag"
)

// Slot returns the flag value of a --slot that chooses one slot. It refuses an empty value and a second
// one, because the command would otherwise act on another slot than the user has meant.
func Slot(slot *string) pflag.Value { return slotValue{slot} }

type slotValue struct{ slot *string }

func (s slotValue) Type() string   { return "name" }
func (s slotValue) String() string { return *s.slot }

func (s slotValue) Set(slot string) error {
	switch {
	case slot == "": // probably an unset variable
		return errors.New("the slot's name is empty")
	case strings.Contains(slot, ","), *s.slot != "" && *s.slot != slot:
		return errors.New("it takes only one slot")
	}
	*s.slot = slot
	return nil
}
