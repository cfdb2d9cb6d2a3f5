package pools

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/internal/human"
)

// waitFlag is --wait with an optional duration. The parser takes an optional value only after "=", but
// all other commands accept "--wait 10m". So if an extra argument follows the flag, waitFlag takes it as
// the duration.
type waitFlag struct {
	flags   *pflag.FlagSet
	given   bool
	limited bool
	limit   time.Duration
	next    int // the index of the argument that follows the flag
}

const forever = "forever"

func (f *waitFlag) add(cmd *cobra.Command) {
	f.flags = cmd.Flags()
	const usage = "wait until the slots are free, or at most this long"
	f.flags.VarPF(f, "wait", "", usage).NoOptDefVal = forever
}

func (f *waitFlag) Type() string { return "duration" }

func (f *waitFlag) String() string { return cmdline.Duration(&f.limit).String() }

func (f *waitFlag) Set(text string) (err error) {
	f.given, f.limited, f.next = true, text != forever, f.flags.NArg()
	if f.limited {
		f.limit, err = human.ParseDuration(text)
	}
	return err
}

// arguments returns the command's arguments without the flag's duration, and checks their number.
func (f *waitFlag) arguments(cmd *cobra.Command, args []string, least, most int) ([]string, error) {
	mayHaveValue := f.given && !f.limited && f.next < len(args)
	takesSlots := most > least
	if at := f.next; mayHaveValue && len(args) > least && !(takesSlots && isName(args, at)) {
		if takesSlots && mayBeSlot(args, at) {
			return nil, exit.Usagef("%q after --wait could be a slot or a duration: "+
				"put --wait after the slots, and give a duration a unit, as in --wait 10m", args[at])
		}
		if err := f.Set(args[at]); err != nil {
			return nil, exit.Usagef("invalid argument %q for \"--wait\" flag: %w", args[at], err)
		}
		args = slices.Concat(args[:at], args[at+1:])
	}
	if err := cmdline.Arguments(least, most)(cmd, args); err != nil {
		return nil, &exit.Error{Code: exit.Usage, Err: err}
	}
	return args, nil
}

// isName reports whether the word after the flag is the name of the pool or of a slot.
func isName(args []string, at int) bool {
	_, err := human.ParseDuration(args[at])
	switch {
	case err == nil, args[at] == forever:
		return false
	case at == 0 && isNumber(args[1]):
		return true
	}
	return strings.IndexAny(args[at], "0123456789") != 0 // otherwise it may be a mistyped duration
}

// mayBeSlot reports whether the word after the flag could be meant as one of several slots. A final
// "--wait 0" after the slots is the usual way to check the slots once without waiting.
func mayBeSlot(args []string, at int) bool {
	finalZero := args[at] == "0" && at == len(args)-1
	return at > 0 && isNumber(args[at]) && !finalZero
}

func isNumber(word string) bool {
	_, err := strconv.ParseUint(word, 10, 64)
	return err == nil
}
