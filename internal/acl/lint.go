package acl

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"dlm/internal/jwttext"
)

// The parser takes any word for a name, and must go on doing so for stored permissions. So it reads
// "ci,bob" as one client, and a would-be comment "// was: *" after a rule as three more lock names.
// Lint finds such lines before they are stored.

// Verbs are the permissions.
var Verbs = []string{"acquire", "share", "read", "append", "revoke", "pools", "operate"}

// LineFeeds converts every line ending to a line feed, because the parser would take a lone CR for a
// space.
func LineFeeds(text string) string {
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text)
}

// A Problem is a line that does not mean what it seems to.
type Problem struct {
	Line int
	What string
	// InForce is set if the current permissions have the same line.
	InForce bool
}

func (p Problem) String() string { return fmt.Sprintf("line %d: %s", p.Line, p.What) }

// Lint returns the first problem of each line of a text that is to replace the current one.
func Lint(text, current string) (all []Problem) {
	inForce := map[string]bool{}
	for _, l := range Lines(current) {
		inForce[strings.TrimSpace(l.Text)] = true
	}
	for _, l := range Lines(text) {
		if what := l.problem(); what != "" {
			all = append(all, Problem{l.Number, what, inForce[strings.TrimSpace(l.Text)]})
		}
	}
	return all
}

// hasSecret reports whether a text contains an access token, which no message may repeat.
func hasSecret(text string) bool {
	const prefix, length = "dlm_", 47
	words := strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) && r != '_' && r != '-' })
	return slices.ContainsFunc(words, func(w string) bool { return len(w) == length && strings.HasPrefix(w, prefix) })
}

func (l Line) problem() string {
	switch {
	case hasSecret(l.Text):
		return "this is an access token itself, which must stay secret; 'dlm rights token' stores its hash"
	case jwttext.Contains(l.Text):
		return "this is a JWT, which must stay secret; name its subject instead, as in @oidc:ISSUER:SUBJECT"
	case !utf8.ValidString(l.Text):
		return "the text is not UTF-8; save the file in that encoding"
	case l.Err != nil:
		return l.Err.Error()
	}
	for i, r := range l.Text {
		// In a comment, only control characters and line separators matter: they may look like the end
		// of the line, or act on a terminal.
		hidden := unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp) || i < l.wordEnd && !unicode.IsPrint(r)
		if hidden && r != '\t' && r != '\r' {
			return fmt.Sprintf(`invisible character %U; use plain spaces and line ends, or "\u%04x" in a quoted name`, r, r)
		}
	}
	for i, word := range l.Words {
		isClient, isLock := i == 0 || i > 1 && l.is("="), i > 1 && l.isPermission()
		what := ""
		if isClient && IsWorkload(word) {
			if what = l.workloadProblem(i); what != "" {
				return fmt.Sprintf("%q: %s", word, what)
			}
		} else if isClient && strings.HasPrefix("@"+word, WorkloadPrefix) && strings.HasSuffix(word, "*") {
			what = "a workload's name starts with " + WorkloadPrefix
		} else if isClient && word != "*" && strings.Contains(word, "*") {
			what = "a client's name cannot have a wildcard; list the clients in a role, or write * alone for all"
		} else if isLock && strings.Contains(strings.TrimSuffix(word, "*"), "*") {
			what = "only one * at the end is a wildcard, and it matches across slashes"
		}
		if (isClient || isLock) && !l.quoted[i] {
			if typo := typoIn(word, isLock); typo != "" {
				what = typo + ` (put the name in "double quotes" if you mean it literally)`
			}
		}
		if what != "" {
			return fmt.Sprintf("%q: %s", word, what)
		}
	}
	return ""
}

// workloadProblem checks the word i, which names a workload (a client with a JWT) or a prefix of such
// names.
func (l Line) workloadProblem(i int) string {
	if i == 0 && (l.is("=") || l.is("token")) {
		return "names that start with " + WorkloadPrefix + " are reserved for the subjects of JWTs"
	}
	if err := CheckWorkloadPattern(l.Words[i]); err != nil {
		return err.Error()
	}
	return ""
}

// typoIn says why an unquoted name is probably something else.
func typoIn(word string, isLock bool) string {
	first, _ := utf8.DecodeRuneInString(word)
	switch {
	case strings.HasPrefix(word, "//") || first == ';' || word == "--":
		return "comments start with #"
	case strings.Contains(word, "#"):
		return "a comment needs a space before its #"
	case strings.ContainsAny(word, ",;") || word == "|" || word == "and" || word == "=" || !isLock && strings.HasSuffix(word, ":"):
		return "separate names with spaces alone; several clients need a role, such as '@team = ci bob'"
	case strings.ContainsAny(word, `"“”„«»`) || strings.ContainsRune("'`‘’", first):
		return "only straight double quotes around a whole name are quotes"
	case strings.ContainsFunc(word, func(r rune) bool { return r >= '！' && r <= '～' }):
		return "it has a full-width character"
	case word == "pools": // files that predate this permission may name such a lock
	case isLock && (slices.Contains(Verbs, word) || word == "quota"):
		return "it would be the name of a lock; separate permissions with commas and no spaces, and give a quota its own line"
	case isLock && (strings.ContainsAny(word, "?[{(") || strings.HasSuffix(word, "/.*") || word == ".*"):
		return "the only wildcard is a * at the end"
	}
	return ""
}
