package cmdline

import (
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"dlm/internal/inventory"
	"dlm/internal/lazy"
)

// Selector returns the flag value of --select. Repeating the flag adds more terms. ifEmpty is the advice
// that the error gives for an empty selector.
func Selector(text *string, ifEmpty string) pflag.Value { return selectorValue{text, ifEmpty} }

// finalKey matches a selector whose last term is a key without an operator, as in "os=ios,version".
var finalKey = lazy.Regexp(`(^|,)\w+$`)

type selectorValue struct {
	text    *string
	ifEmpty string
}

func (s selectorValue) Type() string   { return "selector" }
func (s selectorValue) String() string { return *s.text }

func (s selectorValue) Set(terms string) error {
	if terms == "" { // probably an unset variable
		return errors.New("the selector is empty; " + s.ifEmpty)
	}
	if *s.text != "" {
		*s.text += ","
	}
	*s.text += terms
	err := inventory.Selector(*s.text).Check()
	if err != nil && finalKey().MatchString(terms) {
		return fmt.Errorf("%w; quote the selector if a shell took its > or < for a redirection", err)
	}
	return err
}
