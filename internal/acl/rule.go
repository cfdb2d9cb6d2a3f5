package acl

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"dlm/internal/shell"
)

// These are placeholders in a suggested command, for the words that the user has to fill in.
const (
	AnyName   = "NAME"
	anyClient = "WHO"
)

// AddCommand returns the shell command that adds a rule. The names come from clients, and an operator
// will paste the command. So a name that could hide something, or that would cover other clients, is
// replaced by a placeholder.
func AddCommand(who, permissions string, names ...string) string {
	isGroup := strings.Contains(who, "*") || strings.HasPrefix(who, "@") && !IsWorkload(who)
	if isGroup || !isPlain(who) {
		who = anyClient
	}
	words := []string{argument(who, false), permissions}
	for _, name := range names {
		if !isPlain(name) {
			name = AnyName
		}
		words = append(words, argument(name, true))
	}
	looksLikeFlag := func(word string) bool { return strings.HasPrefix(strings.TrimPrefix(word, "'"), "-") }
	if slices.ContainsFunc(words, looksLikeFlag) {
		words = slices.Insert(words, 0, "--")
	}
	return "dlm rights add " + strings.Join(words, " ")
}

// isPlain reports whether a word is printable, and means the same in quotes in every common shell.
func isPlain(word string) bool {
	risky := func(r rune) bool { return !strconv.IsPrint(r) || r == '\'' || r == '\\' }
	return word != "" && !strings.ContainsFunc(word, risky)
}

// argument quotes a word for the shell. If [Rule] would reject the word as a likely typo, it first adds
// double quotes, which make Rule take it literally.
func argument(word string, isLock bool) string {
	if typoIn(word, isLock) != "" {
		word = strconv.Quote(word)
	}
	return shell.Quote(word)
}

// Rule returns the line for the arguments of a command: a client, its permissions, and names. As in a
// file, a word in double quotes is taken literally, and any other is checked for mistakes.
func Rule(args ...string) (string, error) {
	words := make([]string, len(args))
	for i, arg := range args {
		if arg == AnyName || arg == anyClient {
			return "", fmt.Errorf("replace %s by a real name; for a lock, that may be a prefix such as 'deploy/*'", arg)
		}
		words[i] = Quote(arg)
		if literal, err := strconv.Unquote(arg); err == nil && arg[0] == '"' {
			words[i] = strconv.Quote(literal)
		}
	}
	rule := strings.Join(words, " ")
	if what := Lines(rule)[0].problem(); what != "" {
		return "", errors.New(what)
	}
	return rule, nil
}

// Add appends to text each line of rules that it does not contain yet.
func Add(text, rules string) string {
	present := statements(text)
	for _, l := range Lines(rules) {
		if len(l.Words) == 0 || present[l.String()] {
			continue
		}
		if text != "" && !strings.HasSuffix(text, "\n") {
			text += "\n"
		}
		text += l.Text + "\n"
	}
	return text
}

// FirstRules returns the rules of a client that may operate, lock and append.
func FirstRules(who string) string {
	return fmt.Sprintf("%s operate\n%[1]s acquire,append *\n", Quote(who))
}

// TokenOwners returns the client of each access token that is not withdrawn.
func TokenOwners(text string) (owners []string) {
	for _, l := range Lines(text) {
		if t, ok := l.token(); ok && !t.Withdrawn {
			owners = append(owners, t.Who)
		}
	}
	return owners
}
