package cmdline

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cli/exit"
)

// Command lines often come from templates. This file refuses two typical mistakes in templates that
// would otherwise weaken a lock without an error: an empty value, and a value after a Boolean flag.

// CheckEmptyPaths refuses an empty value for a command's own flag that names a file or directory.
func CheckEmptyPaths(cmd *cobra.Command) (err error) {
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		kind, _ := pflag.UnquoteUsage(f)
		path := kind == "file" || kind == "directory"
		if path && f.Changed && f.Value.String() == "" {
			err = exit.Usagef("--%s is empty; name a %s, or omit the flag", f.Name, kind)
		}
	})
	return err
}

// CheckBooleanValues refuses "--shared false", in which the flag is true and "false" is an argument.
// line is the whole command line.
func CheckBooleanValues(cmd *cobra.Command, line []string) error {
	values := []string{"true", "false"}
	for i := 0; i+1 < len(line) && line[i] != "--"; i++ {
		f, next := LastFlag(cmd.Flags(), line[i]), line[i+1]
		switch {
		case f == nil:
		case f.NoOptDefVal == "":
			i++ // next is its value
		case slices.Contains(values, strings.ToLower(next)):
			return exit.Usagef(
				"%s takes no separate value, so %q would be an argument; write --%s=true or --%[3]s=false",
				line[i], next, f.Name)
		}
	}
	return nil
}

// LastFlag returns the last flag in one word of a command line, such as -b in "-ab". It returns nil if
// the word is not a flag, or already includes a value.
func LastFlag(flags *pflag.FlagSet, word string) (f *pflag.Flag) {
	if name, long := strings.CutPrefix(word, "--"); long {
		return flags.Lookup(name)
	}
	letters, short := strings.CutPrefix(word, "-")
	if !short {
		return nil
	}
	for i := range len(letters) {
		if i > 0 && (f == nil || f.NoOptDefVal == "") {
			return nil // the rest is a value
		}
		f = flags.ShorthandLookup(letters[i : i+1])
	}
	return f
}
