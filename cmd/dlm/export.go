package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// dialect is a language in which a script takes what 'acquire --export' prints.
type dialect struct {
	// set gives an environment variable a value, unset takes it away; neither may fail.
	set   func(name, value string) string
	unset func(name string) string
	// fail is code that fails with an exit code and changes nothing: an exit trap still needs the variables of an earlier
	// acquire.
	fail func(code int) string
}

var dialects = map[string]dialect{
	"sh": {
		set: func(name, value string) string {
			return "export " + name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'"
		},
		unset: func(name string) string { return "unset " + name },
		fail:  func(code int) string { return fmt.Sprintf("(exit %d)", code) },
	},
	"fish": {
		set: func(name, value string) string {
			return "set -gx " + name + " '" + strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(value) + "'"
		},
		unset: func(name string) string { return "set -e " + name + "; true" },
		fail:  func(code int) string { return fmt.Sprintf("sh -c 'exit %d'", code) },
	},
}

// export is one line: fish's eval puts the lines that it is given into one.
func (s dialect) export(v holdView, given []variable) string {
	code := []string{
		s.set("DLM_LOCK", v.Lock),
		s.set("DLM_TOKEN", fmt.Sprint(v.Token)),
		s.set("DLM_SESSION", fmt.Sprint(v.Session)),
	}
	if len(v.Slots) > 0 {
		code = append(code, s.set(envSlots, joinSlots(v.Slots)))
	} else {
		code = append(code, s.unset(envSlots))
	}
	for _, o := range given {
		code = append(code, s.set(o.name, o.value))
	}
	return strings.Join(append(code, s.unset(envControl)), "; ")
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

func (f *exportFlag) add(cmd *cobra.Command) {
	cmd.Flags().Var(f, "export", "print shell commands that set DLM_LOCK, DLM_TOKEN and DLM_SESSION, or that fail if dlm does")
	cmd.Flags().Lookup("export").NoOptDefVal = "sh"
	_ = cmd.RegisterFlagCompletionFunc("export", cobra.FixedCompletions([]string{"sh", "fish"}, cobra.ShellCompDirectiveNoFileComp))
}

// shellFor is the shell that evaluates what we print, "" if none does. It goes by the bare arguments, because they may be wrong: a
// misspelt flag must not let the script go on either. Of the other flags only --exclusive begins with --e.
func shellFor(args []string) string {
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
