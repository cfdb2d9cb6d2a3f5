package program

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cli/cmdline"
)

// checkSubcommand fails for an unknown subcommand of a group such as `dlm certs`. Cobra only prints the
// group's help, and a script would go on as if the work were done.
func checkSubcommand(group *cobra.Command) error {
	args := group.Flags().Args()
	if group.Runnable() || len(args) == 0 {
		return nil
	}
	if args[0] == "help" || group.Flags().Changed("help") || group.Flags().Changed("version") {
		return nil
	}
	return fmt.Errorf("unknown command %q for %q", args[0], group.CommandPath())
}

const noFlag = "the default, so omit the flag"

// flagEquivalents maps the flags of flock(1) to their equivalents in dlm.
var flagEquivalents = map[string]string{
	"-n": "--try", "--nb": "--try", "--nonblock": "--try", "--nonblocking": "--try",
	"--timeout": "--wait, with a unit: --wait 10s", "-w": "--wait, with a unit: --wait 10s",
	"-s": "--shared", "-x": noFlag, "-e": noFlag,
	"-c": "-- sh -c 'COMMAND'", "--command": "-- sh -c 'COMMAND'",
	"-u": "'dlm release'", "--unlock": "'dlm release'",
}

// hintApplies reports whether a hint from flagEquivalents is valid for the command.
func hintApplies(cmd *cobra.Command, hint string) bool {
	flag, _, _ := strings.Cut(strings.ReplaceAll(hint, ",", " "), " ")
	switch {
	case hint == "":
		return false
	case flag == "--": // before a command line
		return cmd.Name() == "lock"
	case strings.HasPrefix(flag, "--"):
		return cmd.Flags().Lookup(flag[2:]) != nil
	}
	return cmd.Name() == "lock" || cmd.Name() == "acquire" // the remaining hints are about acquiring
}

// flagError rewords a flag parser's error for users.
func flagError(cmd *cobra.Command, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return unknownFlagError(cmd, unknown)
	}
	invalid, ok := errors.AsType[*pflag.InvalidValueError](err)
	if !ok {
		return err
	}
	expected := expectedValue(invalid.GetFlag(), invalid.GetValue())
	if expected == "" {
		return err
	}
	return fmt.Errorf("invalid argument %q for %q flag: %s", invalid.GetValue(), flagNames(invalid.GetFlag()), expected)
}

func flagNames(f *pflag.Flag) string {
	if f.Shorthand != "" {
		return "-" + f.Shorthand + ", --" + f.Name
	}
	return "--" + f.Name
}

func unknownFlagError(cmd *cobra.Command, err *pflag.NotExistError) error {
	name := "--" + err.GetSpecifiedName()
	if letters := err.GetSpecifiedShortnames(); letters != "" {
		name = "-" + err.GetSpecifiedName()
		if '0' <= letters[0] && letters[0] <= '9' {
			return negativeNumberError(cmd, "-"+letters)
		}
	}
	if same := flagEquivalents[name]; hintApplies(cmd, same) {
		return fmt.Errorf("unknown flag %s for dlm %s; the equivalent is %s", name, subcommandName(cmd), same)
	}
	return err
}

// negativeNumberError explains an argument that the parser has taken for a flag.
func negativeNumberError(cmd *cobra.Command, word string) error {
	if subcommandName(cmd) == "limits set" {
		return fmt.Errorf("%s: a limit must not be negative", word)
	}
	if strings.HasPrefix(subcommandName(cmd), "pools ") {
		return fmt.Errorf("%s: a slot or size must not be negative", word)
	}
	example := append(strings.Fields(subcommandName(cmd)), "--", word)
	if cmd.Name() == "lock" {
		example = append(example, "--", "COMMAND")
	}
	text := word + " looks like a flag; put a name that starts with - after --"
	if Parses(example) {
		text += fmt.Sprintf(", as in 'dlm %s'", strings.Join(example, " "))
	}
	return errors.New(text)
}

// Parses reports whether dlm accepts the subcommand, the flags and the number of arguments.
func Parses(args []string) bool {
	cmd, rest, err := Commands("").Find(args)
	if err != nil {
		return false
	}
	cmd.InitDefaultHelpFlag()
	if cmd.ParseFlags(rest) != nil {
		return false
	}
	return cmd.Flags().Changed("help") || cmd.ValidateArgs(cmd.Flags().Args()) == nil
}

// expectedValue says why a flag has rejected a value, or returns "" if the flag's own error says enough.
func expectedValue(f *pflag.Flag, value string) string {
	switch f.Value.Type() {
	case "bool":
		if f.Name == "watch" {
			return "takes no value; set the period with --interval, as in '--watch --interval 2s'"
		}
		return fmt.Sprintf("takes no value; write just --%s", f.Name)
	case "uint8":
		return "must be a whole number from 0 to 255"
	case "int", "intSlice", "uint", "uint16", "uint64":
		if value != "" && strings.Trim(value, "0123456789") == "" && value[0] != '0' {
			return "the number is too large"
		}
		return "must be a whole number, 0 or more"
	}
	return ""
}

func subcommandName(cmd *cobra.Command) string { return cmdline.SubcommandName(cmd) }
