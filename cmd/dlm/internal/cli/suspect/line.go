package suspect

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cli/cmdline"
)

// line is a command line, with the role of each word before the first "--".
type line struct {
	words     []string
	end       int                 // index of the first "--", or the number of words
	arguments []int               // indexes of the subcommand's arguments
	valueOf   map[int]*pflag.Flag // for each word that is a flag's separate value: that flag
}

func readLine(cmd *cobra.Command, words []string) line {
	l := line{words: words, valueOf: map[int]*pflag.Flag{}}
	subcommands := strings.Count(cmd.CommandPath(), " ")
	for ; l.end < len(words) && words[l.end] != "--"; l.end++ {
		flag := cmdline.LastFlag(cmd.Flags(), words[l.end])
		switch {
		case flag != nil && flag.NoOptDefVal == "" && l.end+1 < len(words):
			l.end++
			l.valueOf[l.end] = flag
		case strings.HasPrefix(words[l.end], "-") && words[l.end] != "-":
		case subcommands > 0:
			subcommands--
		default:
			l.arguments = append(l.arguments, l.end)
		}
	}
	return l
}

// isText reports whether a word is, or includes, the value of --value or --data, which take any text.
func (l line) isText(i int) bool {
	name, _, attached := strings.Cut(strings.TrimPrefix(l.words[i], "--"), "=")
	if flag := l.valueOf[i]; flag != nil {
		name = flag.Name
	} else if !attached {
		return false
	}
	return name == "value" || name == "data"
}

// FurtherWords corrects a `dlm lock` with several arguments before "--" in two ways. In asCommand, the
// extra arguments begin the command. In asLocks, they name further locks with --and.
func FurtherWords(cmd *cobra.Command, words []string) (asCommand, asLocks []string) {
	l := readLine(cmd, words)
	if len(l.arguments) < 2 {
		return nil, nil
	}
	asLocks = slices.Clone(words)
	for _, i := range slices.Backward(l.arguments[1:]) {
		asLocks = slices.Insert(asLocks, i, "--and")
	}
	return slices.Insert(slices.Clone(words), l.arguments[1], "--"), asLocks
}

// AsSlot corrects a `dlm lock` with two arguments before "--", so that the second names a slot. It
// returns nil for any other number of arguments.
func AsSlot(cmd *cobra.Command, words []string) []string {
	l := readLine(cmd, words)
	if len(l.arguments) != 2 {
		return nil
	}
	return slices.Insert(slices.Clone(words), l.arguments[1], "--slot")
}
