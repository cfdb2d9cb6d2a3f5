package script

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/shellcode"
	"dlm/cmd/dlm/internal/config"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/slotenv"
	"dlm/cmd/dlm/internal/view/lockview"
)

// exportCode returns the code that sets a hold's variables. It is a single line, because fish's eval joins
// lines.
func exportCode(s shellcode.Dialect, v HoldView, given []config.Variable) string {
	code := []string{
		s.Set("DLM_LOCK", v.Lock),
		s.Set("DLM_TOKEN", fmt.Sprint(v.Token)),
		s.Set("DLM_SESSION", fmt.Sprint(v.Session)),
	}
	if len(v.Slots) > 0 {
		code = append(code, s.Set(enclosing.EnvSlots, lockview.JoinSlots(v.Slots)))
	} else {
		code = append(code, s.Unset(enclosing.EnvSlots))
	}
	for _, name := range slotenv.Inherited() {
		code = append(code, s.Unset(name))
	}
	for _, variable := range slotenv.Of(v.named) {
		code = append(code, s.Set(variable.Name, variable.Value))
	}
	code = append(code, changeCode(s, given)...)
	return strings.Join(append(code, s.Unset(enclosing.EnvControl)), "; ")
}

// changeCode returns the commands that set or unset the variables.
func changeCode(s shellcode.Dialect, given []config.Variable) (code []string) {
	for _, o := range given {
		if o.Value == "" {
			code = append(code, s.Unset(o.Name))
		} else {
			code = append(code, s.Set(o.Name, o.Value))
		}
	}
	return code
}

// exportFlag is the shell for which --export prints; "" without the flag.
type exportFlag string

func (f exportFlag) dialect() shellcode.Dialect { return shellcode.Dialects[cmp.Or(string(f), "sh")] }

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
