package help_test

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"dlm/cmd/internal/help"
	"dlm/cmd/internal/help/helptest"
)

func samplePage() help.Page {
	root := &cobra.Command{Use: "tool"}
	root.PersistentFlags().BoolP("verbose", "v", false, "log more")
	cmd := &cobra.Command{
		Use:     "copy FILE",
		Long:    "Copies FILE.\n\nThe details\nfollow.\n\n  a  table\n  b  stays",
		Example: "  tool copy a &&\n    tool copy b\n  tool copy c\n  tool copy last",
		Run:     func(*cobra.Command, []string) {},
	}
	cmd.Flags().String("to", "out", "target `directory`; it must exist")
	root.AddCommand(cmd)
	return help.Page{Command: cmd, ExitCodes: []help.ExitCode{{Code: "0", Meaning: "success"}}}
}

func TestShortScreen(t *testing.T) {
	const want = `Copies FILE.

Usage:
  tool copy FILE [flags]

Examples:
  tool copy a &&
    tool copy b
  tool copy c

Flags:
  --to directory  target directory (default "out")

Exit codes:
      0  success

Global flags: -v/--verbose, -h/--help
Run 'tool help copy' for the full text.
`
	if got := samplePage().Short(); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestFullTextKeepsTables(t *testing.T) {
	p := samplePage()
	helptest.Check(t, p.Command, p.Short(), p.Full())
	if want := "\n\nThe details follow.\n\n  a  table\n  b  stays\n\n"; !strings.Contains(p.Full(), want) {
		t.Errorf("no %q in:\n%s", want, p.Full())
	}
}
