//go:build man

package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra/doc"

	"dlm/cmd/internal/origin"
)

// With the build tag man, the program does not serve. It writes its man pages, under its installed
// name, to the directory in its first argument.
func init() {
	version = origin.Version(version)
	program = "dlm-server"
	cmd := newCommand(nil)
	for _, c := range append(cmd.Commands(), cmd) {
		c.Long = pageOf(c).Prose()
	}
	cmd.DisableAutoGenTag = true
	header := &doc.GenManHeader{Section: "8", Source: "dlm " + version, Manual: "Distributed lock manager"}
	if err := doc.GenManTree(cmd, header, os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "man pages:", err)
		os.Exit(1)
	}
	os.Exit(0)
}
