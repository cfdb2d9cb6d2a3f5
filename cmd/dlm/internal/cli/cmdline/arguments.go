package cmdline

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// NoArguments validates the arguments of a subcommand that takes none.
func NoArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || cmd.HasSubCommands() {
		return cobra.NoArgs(cmd, args) // it reports an unknown command
	}
	return fmt.Errorf("%s takes no arguments, but got %q", SubcommandName(cmd), args[0])
}

// Arguments validates the number of arguments.
func Arguments(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < least || len(args) > most {
			return fmt.Errorf("%s: wrong number of arguments (%d); usage: %s",
				SubcommandName(cmd), len(args), cmd.UseLine())
		}
		return nil
	}
}

// SubcommandName is a command's name without the program's.
func SubcommandName(cmd *cobra.Command) string {
	_, verb, _ := strings.Cut(cmd.CommandPath(), " ")
	return verb
}

// OneName validates the arguments of a subcommand that takes exactly one name.
func OneName(verb, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) == 0:
			return fmt.Errorf("%s: missing %s argument; usage: %s",
				verb, what, strings.TrimSuffix(cmd.UseLine(), " [flags]"))
		case len(args) > 1:
			return fmt.Errorf("%s: expected one %s, but got %d: %s", verb, what, len(args), strings.Join(args, " "))
		}
		return nil
	}
}

// OptionalLockName validates the arguments of a subcommand whose lock defaults to DLM_LOCK. It rejects
// an empty name: that comes from an unset shell variable, and must not select another lock.
func OptionalLockName(verb string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		switch {
		case len(args) > 1:
			return fmt.Errorf("%s: expected one lock, but got %d: %s", verb, len(args), strings.Join(args, " "))
		case len(args) == 1 && args[0] == "":
			return fmt.Errorf("%s: the lock name is empty; omit the argument to use DLM_LOCK", verb)
		}
		return nil
	}
}
