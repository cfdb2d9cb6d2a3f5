package main

import (
	"slices"
	"strings"
	"testing"

	"dlm/cmd/internal/help/helptest"
)

func TestHelpScreens(t *testing.T) {
	root := newCommand(nil)
	root.InitDefaultHelpCmd()
	for _, cmd := range helptest.Commands(root) {
		t.Run(cmd.CommandPath(), func(t *testing.T) {
			path := strings.Fields(cmd.CommandPath())[1:]
			_, short, _ := command(nil, slices.Concat(path, []string{"--help"})...)
			_, full, _ := command(nil, slices.Concat([]string{"help"}, path)...)
			helptest.Check(t, cmd, short, full)
		})
	}
	if code, _, stderr := command(nil, "help", "nothing"); code != exitUsage {
		t.Errorf("help for an unknown command: exit code %d, %s", code, stderr)
	}
}

func TestEveryFlagHasAGroup(t *testing.T) {
	_, screen, _ := command(nil, "--help")
	_, rest, _ := strings.Cut(screen, "Other flags:\n")
	if others, _, _ := strings.Cut(rest, "\n\n"); strings.Count(others, "--") != len([]string{"help", "version"}) {
		t.Errorf("add the new flag to flagGroups:\n%s", others)
	}
}
