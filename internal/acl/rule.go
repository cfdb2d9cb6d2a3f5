package acl

import (
	"slices"
	"strconv"
	"strings"

	"dlm/internal/shell"
)

// AnyName stands in a command for a name that its reader has to fill in.
const AnyName = "NAME"

// AddCommand returns the shell command that adds a rule. Clients choose these words and operators paste
// the command, so a word that could hide something, or that would stand for other clients, is left out.
func AddCommand(who, permissions string, names ...string) string {
	if !isPlain(who) || strings.HasSuffix(who, "*") || strings.HasPrefix(who, "@") && !IsWorkload(who) {
		who = "WHO"
	}
	words := []string{shell.Quote(who), permissions}
	for _, name := range names {
		if !isPlain(name) {
			name = AnyName
		}
		words = append(words, shell.Quote(name))
	}
	looksLikeFlag := func(word string) bool { return strings.HasPrefix(strings.TrimPrefix(word, "'"), "-") }
	if slices.ContainsFunc(words, looksLikeFlag) {
		words = slices.Insert(words, 0, "--")
	}
	return "dlm rights add " + strings.Join(words, " ")
}

// isPlain reports whether a word shows as it is, and means the same in quotes in every common shell.
func isPlain(word string) bool {
	risky := func(r rune) bool { return !strconv.IsPrint(r) || r == '\'' || r == '\\' }
	return word != "" && !strings.ContainsFunc(word, risky)
}

// Rule returns the line that gives a client some permissions on names.
func Rule(who, permissions string, names ...string) string {
	return Line{Words: append([]string{who, permissions}, names...)}.String()
}

// Add returns a text with a rule at its end, unless it has that line already.
func Add(text, rule string) string {
	if statements(text)[rule] {
		return text
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + rule + "\n"
}

// TokenOwners returns the client of each token that is not withdrawn.
func TokenOwners(text string) (owners []string) {
	for _, l := range Lines(text) {
		if t, ok := l.token(); ok && !t.Withdrawn {
			owners = append(owners, t.Who)
		}
	}
	return owners
}
