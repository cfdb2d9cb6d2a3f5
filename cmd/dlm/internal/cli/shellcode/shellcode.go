// Package shellcode generates the code that dlm prints for a shell to evaluate.
package shellcode

import (
	"fmt"
	"strings"
)

// Dialect generates code for one kind of shell.
type Dialect struct {
	// Set and Unset return code that changes an environment variable. That code must never fail.
	Set   func(name, value string) string
	Unset func(name string) string
	// Fail returns code that fails with an exit code. It changes no variable, because an exit trap may
	// still need the variables of an earlier acquire.
	Fail func(code int) string
	// endScript returns code that exits, unless the shell is interactive.
	endScript func(code int) string
}

// Dialects has the dialects by the names that flags use.
var Dialects = map[string]Dialect{
	"sh": {
		Set: func(name, value string) string {
			return "export " + name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'"
		},
		Unset:     func(name string) string { return "unset " + name },
		Fail:      func(code int) string { return fmt.Sprintf("(exit %d)", code) },
		endScript: func(code int) string { return fmt.Sprintf(`test "${-#*i}" != "$-" || exit %d`, code) },
	},
	"fish": {
		Set: func(name, value string) string {
			return "set -gx " + name + " '" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(value) + "'"
		},
		Unset: func(name string) string { return "set -e " + name + "; true" },
		Fail:  func(code int) string { return fmt.Sprintf("sh -c 'exit %d'", code) },
		endScript: func(code int) string { // under "| source", exit would only end the input
			const format = "if not status is-interactive; " +
				"test (status filename) = -; and exec sh -c 'exit %d'; exit %[1]d; end"
			return fmt.Sprintf(format, code)
		},
	},
}

// End returns code that exits a script with the given exit code, even if the script does not check the
// result. In an interactive shell the code only fails.
func (d Dialect) End(code int) string { return d.endScript(code) + "; " + d.Fail(code) }

// Reader is the shell that will evaluate dlm's output. The zero value means that none will.
type Reader struct {
	Shell string // a key of Dialects
	// EndsOnFailure: every failure ends the script, and not only a mistake that could weaken a lock.
	EndsOnFailure bool
}

// ReaderOf finds --export or --detach. It reads the unparsed arguments, because the script must also stop
// if they do not parse, or if the flag is misspelled.
func ReaderOf(args []string) Reader {
	for _, a := range args {
		flag, value, _ := strings.Cut(a, "=")
		shell := "sh"
		if value == "fish" {
			shell = value
		}
		switch {
		case a == "--":
			return Reader{}
		case a == "--export=false", a == "--detach=github", flag == "--exclusive", flag == "--even-disabled":
		case strings.HasPrefix(a, "--e"):
			return Reader{Shell: shell}
		case strings.HasPrefix(a, "--det"):
			return Reader{Shell: shell, EndsOnFailure: true}
		}
	}
	return Reader{}
}
