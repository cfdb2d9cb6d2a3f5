package pools

import (
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/internal/human"
)

// waitFlag is --wait with an optional duration. The parser takes an optional value only after "=",
// but all other commands accept "--wait 10m". So the flag claims a surplus argument that follows it.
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
	const usage = "wait until the slots are free; with a duration, at most this long"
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
	if at := f.next; mayHaveValue && len(args) > least {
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
