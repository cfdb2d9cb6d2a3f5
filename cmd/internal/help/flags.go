package help

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"dlm/cmd/internal/wrap"
)

// FlagGroup is a title, and the names of the flags to list under it. A command may lack any of them.
type FlagGroup struct {
	Title string
	Flags []string
}

// fewFlags is the largest number of flags that are easier to read as one list than in groups.
const fewFlags = 7

// maxFlagColumn keeps one long name from narrowing the descriptions of all flags.
const maxFlagColumn = 29

func firstClause(text string) string {
	clause, _, _ := strings.Cut(text, ";")
	return clause
}

func wholeText(text string) string { return text }

// splitFlags separates the command's own flags from those that every command has.
func (p Page) splitFlags() (own, global []*pflag.Flag) {
	cmd := p.Command
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	var builtIn []*pflag.Flag
	shared := cmd.Root().PersistentFlags()
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		switch {
		case f.Hidden:
		case f.Name == "help" || f.Name == "version":
			builtIn = append(builtIn, f)
		case shared.Lookup(f.Name) == f:
			global = append(global, f)
		default:
			own = append(own, f)
		}
	})
	if len(global) == 0 {
		return append(own, builtIn...), nil
	}
	return own, append(global, builtIn...)
}

// ownFlags lists the command's own flags, with the part of each description that cut returns.
func (p Page) ownFlags(cut func(string) string) string {
	flags, _ := p.splitFlags()
	column := flagColumn(flags)
	if len(flags) <= fewFlags {
		return section("Flags", flagRows(flags, column, cut))
	}
	var sections []string
	for _, group := range p.FlagGroups {
		var members []*pflag.Flag
		for _, name := range group.Flags {
			if i := slices.IndexFunc(flags, func(f *pflag.Flag) bool { return f.Name == name }); i >= 0 {
				members = append(members, flags[i])
				flags = slices.Delete(flags, i, i+1)
			}
		}
		sections = append(sections, section(group.Title, flagRows(members, column, cut)))
	}
	sections = append(sections, section("Other flags", flagRows(flags, column, cut)))
	return strings.TrimSuffix(join(sections...), "\n")
}

func (p Page) globalFlags() string {
	_, flags := p.splitFlags()
	return section("Global flags", flagRows(flags, flagColumn(flags), wholeText))
}

func (p Page) globalFlagNames() string {
	_, flags := p.splitFlags()
	if len(flags) == 0 {
		return ""
	}
	var names []string
	for _, f := range flags {
		name := "--" + f.Name
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + "/" + name
		}
		names = append(names, name)
	}
	return wrap.List("Global flags: ", 2, Width, names) + "\n"
}

func flagColumn(flags []*pflag.Flag) (column int) {
	for _, f := range flags {
		column = max(column, len(synopsis(f)+gap))
	}
	return min(column, maxFlagColumn)
}

func flagRows(flags []*pflag.Flag, column int, cut func(string) string) (rows []string) {
	for _, f := range flags {
		_, text := pflag.UnquoteUsage(f)
		rows = append(rows, row(synopsis(f), column, append(strings.Fields(cut(text)), defaultNote(f)...)))
	}
	return rows
}

// synopsis returns a flag's names and the kind of its value.
func synopsis(f *pflag.Flag) string {
	short := ""
	if f.Shorthand != "" {
		short = "-" + f.Shorthand + ", "
	}
	return "  " + short + "--" + f.Name + placeholder(f)
}

// placeholder returns what follows a flag's name.
func placeholder(f *pflag.Flag) string {
	kind, _ := pflag.UnquoteUsage(f)
	switch {
	case kind == "":
		return ""
	case f.NoOptDefVal != "":
		return " " + kind + "[=" + f.NoOptDefVal + "]"
	}
	return " " + kind
}

// defaultNote returns the default as one word, so that it stays on one line, or nothing for a zero value.
func defaultNote(f *pflag.Flag) []string {
	switch {
	case slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue):
		return nil
	case f.Value.Type() == "string":
		return []string{fmt.Sprintf("(default %q)", f.DefValue)}
	}
	return []string{"(default " + f.DefValue + ")"}
}
