package complete

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"dlm/cmd/internal/human"
	"dlm/internal/shell"
)

// offers collects completions. Other clients have chosen these names, so they may contain shell code.
// That is dangerous, because bash inserts the common prefix of several completions unquoted, and
// evaluates the line at the next Tab.
type offers struct {
	lines []string
	words map[string]bool
}

// add takes a line of the form WORD or WORD<tab>DESCRIPTION. It skips a word that a shell would not take
// literally. It also skips a duplicate word, because the descriptions would then enter the common prefix.
func (o *offers) add(line string) {
	word, description, described := strings.Cut(line, "\t")
	if !isLiteral(word) || o.words[word] {
		return
	}
	if o.words == nil {
		o.words = map[string]bool{}
	}
	o.words[word] = true
	if described {
		word += "\t" + strings.NewReplacer("\n", `\n`, "\t", `\t`).Replace(human.Inert(description))
	}
	o.lines = append(o.lines, word)
}

func isLiteral(word string) bool {
	if word == "" || word[0] == '-' || word[0] == '=' { // -x is a flag, and zsh expands =x to a path
		return false
	}
	return !strings.ContainsFunc(word, func(r rune) bool {
		if r < utf8.RuneSelf {
			return shell.Quote(string(r)) != string(r)
		}
		return r == utf8.RuneError || !unicode.IsPrint(r)
	})
}
