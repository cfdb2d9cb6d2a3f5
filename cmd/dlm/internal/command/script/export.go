package script

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/config"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/slotenv"
	"dlm/cmd/dlm/internal/view/lockview"
)

// dialect generates the code that --export prints for one kind of shell.
type dialect struct {
	// set and unset return code that changes an environment variable. That code must never fail.
	set   func(name, value string) string
	unset func(name string) string
	// fail returns code that fails with an exit code. It changes no variable, because an exit trap may
	// still need the variables of an earlier acquire.
	fail func(code int) string
	// endScript returns code that exits, unless the shell is interactive.
	endScript func(code int) string
}

var dialects = map[string]dialect{
	"sh": {
		set: func(name, value string) string {
			return "export " + name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'"
		},
		unset:     func(name string) string { return "unset " + name },
		fail:      func(code int) string { return fmt.Sprintf("(exit %d)", code) },
		endScript: func(code int) string { return fmt.Sprintf(`test "${-#*i}" != "$-" || exit %d`, code) },
	},
	"fish": {
		set: func(name, value string) string {
			return "set -gx " + name + " '" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(value) + "'"
		},
		unset: func(name string) string { return "set -e " + name + "; true" },
		fail:  func(code int) string { return fmt.Sprintf("sh -c 'exit %d'", code) },
		endScript: func(code int) string { // under "| source", exit would only end the input
			const format = "if not status is-interactive; " +
				"test (status filename) = -; and exec sh -c 'exit %d'; exit %[1]d; end"
			return fmt.Sprintf(format, code)
		},
	},
}

// export returns the code that sets a hold's variables. It is a single line, because fish's eval joins
// lines.
func (s dialect) export(v HoldView, given []config.Variable) string {
	code := []string{
		s.set("DLM_LOCK", v.Lock),
		s.set("DLM_TOKEN", fmt.Sprint(v.Token)),
		s.set("DLM_SESSION", fmt.Sprint(v.Session)),
	}
	if len(v.Slots) > 0 {
		code = append(code, s.set(enclosing.EnvSlots, lockview.JoinSlots(v.Slots)))
	} else {
		code = append(code, s.unset(enclosing.EnvSlots))
	}
	for _, name := range slotenv.Inherited() {
		code = append(code, s.unset(name))
	}
	for _, variable := range slotenv.Of(v.named) {
		code = append(code, s.set(variable.Name, variable.Value))
	}
	code = append(code, s.change(given)...)
	return strings.Join(append(code, s.unset(enclosing.EnvControl)), "; ")
}

// change returns the commands that set or unset the variables.
func (s dialect) change(given []config.Variable) (code []string) {
	for _, o := range given {
		if o.Value == "" {
			code = append(code, s.unset(o.Name))
		} else {
			code = append(code, s.set(o.Name, o.Value))
		}
	}
	return code
}

// exportFlag is the shell for which --export prints; "" without the flag.
type exportFlag string

func (f *exportFlag) String() string { return string(*f) }
func (f *exportFlag) Type() string   { return "sh|fish" }

func (f *exportFlag) Set(s string) error {
	switch s {
	case "true":
		s = "sh"
	case "false":
		s = ""
	case "sh", "fish":
	default:
		return errors.New("must be sh (for dash, bash, zsh and other POSIX shells) or fish")
	}
	*f = exportFlag(s)
	return nil
}

const exportHoldUsage = "print shell commands that set DLM_LOCK, DLM_TOKEN and DLM_SESSION, or that fail if dlm does"

func (f *exportFlag) add(cmd *cobra.Command, usage string) {
	cmd.Flags().Var(f, "export", usage)
	cmd.Flags().Lookup("export").NoOptDefVal = "sh"
	_ = cmd.RegisterFlagCompletionFunc("export",
		cobra.FixedCompletions([]string{"sh", "fish"}, cobra.ShellCompDirectiveNoFileComp))
}

// ShellFor returns the shell that will evaluate our output, or "". It reads the unparsed arguments,
// because the script must also stop if they do not parse, or if --export is misspelled. The only other
// flag that begins with --e is --exclusive.
func ShellFor(args []string) string {
	for _, a := range args {
		switch {
		case a == "--":
			return ""
		case a == "--export=fish":
			return "fish"
		case a == "--export=false", a == "--exclusive", strings.HasPrefix(a, "--exclusive="):
		case strings.HasPrefix(a, "--e"):
			return "sh"
		}
	}
	return ""
}

// FailingCode returns shell code that fails with the given exit code. shell is a result of ShellFor.
func FailingCode(shell string, code int) string { return dialects[shell].fail(code) }

// EndingCode returns shell code that exits a script with the given exit code, even if the script does
// not check the result. In an interactive shell the code only fails.
func EndingCode(shell string, code int) string {
	return dialects[shell].endScript(code) + "; " + FailingCode(shell, code)
}
