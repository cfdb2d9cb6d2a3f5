// Package helptest checks the help screens of a program.
package helptest

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/internal/help"
)

// Check judges what a command prints for --help, and what the help command prints for it.
func Check(t *testing.T, cmd *cobra.Command, short, full string) {
	t.Helper()
	for _, screen := range []string{short, full} {
		checkWidth(t, screen)
		checkOrder(t, cmd, screen)
		checkNames(t, cmd, screen)
	}
	checkComplete(t, cmd, full)
	program := cmd.Root().Name()
	pointer := "'" + program + " help" + strings.TrimPrefix(cmd.CommandPath(), program)
	if last := sections(short)[len(sections(short))-1]; !strings.Contains(last, pointer) {
		t.Errorf("the short screen does not end with %s':\n%s", pointer, short)
	}
}

func sections(screen string) []string { return strings.Split(strings.TrimSpace(screen), "\n\n") }

func checkWidth(t *testing.T, screen string) {
	t.Helper()
	for line := range strings.SplitSeq(screen, "\n") {
		if utf8.RuneCountInString(line) > help.Width || strings.Contains(line, "\t") {
			t.Errorf("a line is wider than %d columns, or has a tab:\n%s", help.Width, line)
		}
	}
}

func checkOrder(t *testing.T, cmd *cobra.Command, screen string) {
	t.Helper()
	parts := sections(screen)
	if len(parts) < 3 || !strings.HasPrefix(parts[1], "Usage:\n  "+cmd.CommandPath()) {
		t.Fatalf("the usage does not follow the first paragraph:\n%s", screen)
	}
	sentences := len(regexp.MustCompile(`\.(\s|$)`).FindAllString(parts[0], -1))
	if sentences < 1 || sentences > 2 || strings.Count(parts[0], "\n") > 2 {
		t.Errorf("the first paragraph is not one or two sentences in at most three lines:\n%s", parts[0])
	}
	if !strings.HasPrefix(parts[2], "Examples:\n") {
		t.Errorf("no examples follow the usage:\n%s", screen)
	}
	const longestGroup = 8
	for _, part := range parts[3:] {
		flags := regexp.MustCompile(`(?m)^  -`).FindAllString(part, -1)
		if len(flags) > longestGroup && !strings.HasPrefix(part, "Global flags:") {
			t.Errorf("over %d flags are in one group:\n%s", longestGroup, part)
		}
	}
}

// checkNames requires every flag and subcommand, outside the examples.
func checkNames(t *testing.T, cmd *cobra.Command, screen string) {
	t.Helper()
	lists := strings.Join(sections(screen)[3:], "\n")
	for _, f := range flagsOf(cmd) {
		if !regexp.MustCompile(`(?m)(^  |[,:] |/)--` + f.Name + `([ ,]|$)`).MatchString(lists) {
			t.Errorf("--%s is not listed:\n%s", f.Name, screen)
		}
	}
	for _, c := range cmd.Commands() {
		if c.IsAvailableCommand() && !strings.Contains(lists, "\n  "+c.Name()+"  ") {
			t.Errorf("the command %s is not listed:\n%s", c.Name(), screen)
		}
	}
}

// checkComplete requires all of the command's texts.
func checkComplete(t *testing.T, cmd *cobra.Command, full string) {
	t.Helper()
	texts := append(strings.Split(cmd.Long, "\n\n"), cmd.Example)
	for _, f := range flagsOf(cmd) {
		_, usage := pflag.UnquoteUsage(f)
		texts = append(texts, usage)
	}
	unwrapped := func(text string) string { return strings.Join(strings.Fields(text), " ") }
	for _, text := range texts {
		if !strings.Contains(unwrapped(full), unwrapped(text)) {
			t.Errorf("the full text lacks %q", text)
		}
	}
}

func flagsOf(cmd *cobra.Command) (flags []*pflag.Flag) {
	add := func(f *pflag.Flag) { flags = append(flags, f) }
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return slices.DeleteFunc(flags, func(f *pflag.Flag) bool { return f.Hidden })
}

// Commands returns a command and all below it that are not hidden.
func Commands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			all = append(all, Commands(c)...)
		}
	}
	return all
}
