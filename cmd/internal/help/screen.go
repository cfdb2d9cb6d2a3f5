package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"dlm/cmd/internal/wrap"
)

// Width is the width of the narrowest common terminal.
const Width = 80

// shortExamples is the number of examples on a short screen.
const shortExamples = 2

// Page is what the help says about a command.
type Page struct {
	Command    *cobra.Command
	FlagGroups []FlagGroup
	ExitCodes  []ExitCode
}

// ExitCode is a row in a table of exit codes. Code is text, so that it can be "128+N".
type ExitCode struct{ Code, Meaning string }

// Short returns the screen of --help.
func (p Page) Short() string {
	examples := Examples(p.Command)
	return join(
		p.summary(), p.usage(), exampleSection(examples[:min(len(examples), shortExamples)]), p.subcommands(),
		p.ownFlags(firstClause), ExitTable(p.ExitCodes), p.globalFlagNames()+p.footer(),
	)
}

// Full returns the text of the help command.
func (p Page) Full() string {
	_, details, _ := strings.Cut(p.description(), "\n\n")
	return join(
		p.summary(), p.usage(), exampleSection(Examples(p.Command)), p.subcommands(),
		p.ownFlags(wholeText), p.globalFlags(), details, ExitTable(p.ExitCodes),
	)
}

// Prose returns the description and the exit codes, for a manual page, which lists the flags itself.
func (p Page) Prose() string {
	return strings.TrimSuffix(join(p.description(), ExitTable(p.ExitCodes)), "\n")
}

// join separates the sections that are not empty by blank lines.
func join(sections ...string) string {
	sections = slices.DeleteFunc(sections, func(s string) bool { return s == "" })
	return strings.Join(sections, "\n\n") + "\n"
}

// section returns lines under a title, or "" if there are none.
func section(title string, lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return title + ":\n" + strings.Join(lines, "\n")
}

// description returns the command's long text, wrapped.
func (p Page) description() string {
	text := strings.TrimSpace(p.Command.Long)
	if text == "" && p.Command.Short != "" {
		text = p.Command.Short + "."
	}
	paragraphs := strings.Split(strings.ReplaceAll(text, "\n\t", "\n  "), "\n\n")
	for i, paragraph := range paragraphs {
		if !strings.Contains("\n"+paragraph, "\n ") { // an indented paragraph is a table
			paragraphs[i] = wrap.Fill("", 0, Width, strings.Fields(paragraph))
		}
	}
	return strings.Join(paragraphs, "\n\n")
}

func (p Page) summary() string {
	summary, _, _ := strings.Cut(p.description(), "\n\n")
	return summary
}

func (p Page) usage() string {
	cmd := p.Command
	var lines []string
	if cmd.Runnable() {
		lines = append(lines, "  "+cmd.UseLine())
	}
	if cmd.HasAvailableSubCommands() {
		lines = append(lines, "  "+cmd.CommandPath()+" COMMAND [flags]")
	}
	for _, alias := range cmd.Aliases {
		lines = append(lines, "  "+cmd.Parent().CommandPath()+" "+alias+" (an alias)")
	}
	return section("Usage", lines)
}

// Examples splits a command's examples into shell commands. Each begins on a line that is indented
// by exactly two spaces, and may continue on other lines.
func Examples(cmd *cobra.Command) (examples []string) {
	for line := range strings.SplitSeq(cmd.Example, "\n") {
		command, indented := strings.CutPrefix(line, "  ")
		switch {
		case indented && !strings.HasPrefix(command, " "):
			examples = append(examples, command)
		case len(examples) > 0:
			examples[len(examples)-1] += "\n" + line
		}
	}
	return examples
}

func exampleSection(examples []string) string {
	var lines []string
	for _, example := range examples {
		lines = append(lines, "  "+example)
	}
	return section("Examples", lines)
}

// subcommands lists the subcommands under the titles of their groups.
func (p Page) subcommands() string {
	listed := slices.DeleteFunc(slices.Clone(p.Command.Commands()), func(c *cobra.Command) bool {
		return !c.IsAvailableCommand()
	})
	column := 0
	for _, c := range listed {
		column = max(column, len("  "+c.Name()+gap))
	}
	var sections []string
	for _, group := range slices.Concat(p.Command.Groups(), []*cobra.Group{{Title: "Commands"}}) {
		var lines []string
		for _, c := range listed {
			if c.GroupID == group.ID {
				lines = append(lines, row("  "+c.Name(), column, strings.Fields(c.Short)))
			}
		}
		sections = append(sections, section(group.Title, lines))
	}
	return strings.TrimSuffix(join(sections...), "\n")
}

// ExitTable returns a section that lists exit codes.
func ExitTable(codes []ExitCode) string {
	var lines []string
	for _, c := range codes {
		code := fmt.Sprintf("  %5s", c.Code)
		lines = append(lines, row(code, len(code+gap), strings.Fields(c.Meaning)))
	}
	return section("Exit codes", lines)
}

// footer says where the rest of the text is.
func (p Page) footer() string {
	program := p.Command.Root().Name()
	topic := strings.TrimPrefix(p.Command.CommandPath(), program)
	if p.Command.HasAvailableSubCommands() {
		topic += " [COMMAND]"
	}
	return fmt.Sprintf("Run '%s help%s' for the full text.", program, topic)
}

// gap is the least space between a name and its description.
const gap = "  "

// row describes a name in words that start at a column, or after the name if that is longer.
func row(name string, column int, words []string) string {
	return wrap.Fill(fmt.Sprintf("%-*s", column, name+gap), column, Width, words)
}
