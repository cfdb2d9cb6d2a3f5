package docs

import (
	"regexp"
	"strings"
	"testing"
)

var (
	comment = regexp.MustCompile(`^\s*(//|#)`)
	// A command begins a line or a Go string, or follows a separator or a keyword.
	negated = regexp.MustCompile("(?:^|[;{`\"']|\\\\n|&&|\\|\\||\\b(?:then|else|do) )\\s*! +[\\w\"$./[({]")
	// The shell does use the status of a condition, and of a command with an alternative.
	statusUsed = regexp.MustCompile(`^[^;]*(?:\|\||; *(?:then|do)\b)`)
)

func hasBareNegation(line string) bool {
	if comment.MatchString(line) {
		return false
	}
	for _, at := range negated.FindAllStringIndex(line, -1) {
		isArgument := strings.HasPrefix(line[at[0]:], `" `) || strings.HasPrefix(line[at[0]:], `' `)
		if !isArgument && !statusUsed.MatchString(line[at[1]:]) {
			return true
		}
	}
	return false
}

// set -e ignores the status of a negated command, so such a check cannot fail. This test reads the
// manual, the scripts, and the scripts inside tests.
func TestNoBareNegatedCommand(t *testing.T) {
	for _, file := range sources(t, ":!*.gz", ":!*.png", ":!*.json", ":!test/docs/negation_test.go") {
		for i, line := range strings.Split(readSource(t, file), "\n") {
			if strings.Contains(line, "! ") && hasBareNegation(line) {
				t.Errorf("%s:%d: set -e ignores a negated command; compare its exit code, or add `|| exit 1`:\n%s",
					file, i+1, line)
			}
		}
	}
}

func TestBareNegationIsFound(t *testing.T) {
	for line, want := range map[string]bool{
		"\t! dlm check journal $(cat token)":           true,
		"run(`! dlm check a 1":                         true,
		`"set -e\n! grep -q a b\n"`:                    true,
		"true; ! ./check; false || true":               true,
		"test -e a && ! grep -q b a":                   true,
		"if true; then ! [ -e a ]; fi":                 true,
		"! dlm check a 1 || exit 1":                    false,
		"if ! dlm check a 1; then":                     false,
		"until test -s pid && ! kill -0 1; do :; done": false,
		`test ! -e a; find "$@" ! "$filter"`:           false,
	} {
		if got := hasBareNegation(line); got != want {
			t.Errorf("%s: got %v, want %v", line, got, want)
		}
	}
}
