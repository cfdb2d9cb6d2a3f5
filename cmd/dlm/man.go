//go:build man

package main

import (
	"fmt"
	"os"
	"regexp"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"dlm/cmd/dlm/internal/program"
	"dlm/cmd/internal/origin"
	"dlm/internal/lazy"
)

// With the build tag man, the program only writes the man pages to the directory in its argument. The
// tag keeps the generator and its dependencies out of the shipped binary.
func init() {
	version = origin.Version(version)
	root := program.Manual(version)
	root.DisableAutoGenTag = true
	forMarkdown(root)
	header := &doc.GenManHeader{Section: "1", Source: "dlm " + version, Manual: "Distributed lock manager"}
	if err := doc.GenManTree(root, header, os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "man pages:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

var indented = lazy.Regexp(`(?m)(?:^ {2,}\S.*\n?)+`)

// forMarkdown turns indented help lines into code blocks, so that man pages keep their layout.
func forMarkdown(cmd *cobra.Command) {
	cmd.Long = indented().ReplaceAllStringFunc(cmd.Long, func(lines string) string {
		return "\n" + regexp.MustCompile(`(?m)^ `).ReplaceAllString(lines, "     ") + "\n"
	})
	for _, c := range cmd.Commands() {
		forMarkdown(c)
	}
}
