package permission

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"dlm/core/internal/container"
	"dlm/internal/acl"
)

// FuzzParse compares the parser with itself in other batch versions, with package acl, and with a
// search through the lines.
func FuzzParse(f *testing.F) {
	hash := strings.Repeat("ab", 32)
	f.Add(sampleText, "ci", "deploy/web")
	f.Add("\ufeff@a = \"b\\tc\"\r\n@a pools,read x*\r\n* quota locks=1 requests=2", "b\tc", "xy")
	f.Add("@jobs = @oidc:ci:repo:a/*\n@jobs share *\n@oidc:ci:* quota sessions=3", "ci", "a")
	f.Add("ci token "+hash+" withdrawn \"a leak\"\nci operate", "ci", "a")
	f.Add("ci token "+hash+" # @expires=2030-01-01T00:00:00Z", "ci", "a")
	f.Fuzz(func(t *testing.T, text, client, name string) {
		table, problem := Parse(text)
		for version := range uint64(version7) {
			if _, old := ParseIn(version, text); old == "" && problem != "" {
				t.Fatalf("a text that version %d may have stored no longer loads: %s", version, problem)
			}
		}
		if problem != "" {
			if !strings.HasPrefix(problem, "line ") {
				t.Fatalf("the problem names no line: %s", problem)
			}
			return
		}
		if table.Restricts != acl.Restricts(text) {
			t.Fatalf("the table restricts: %t, and package acl disagrees", table.Restricts)
		}
		lines := acl.Lines(text)
		for _, l := range lines {
			if again := acl.Lines(l.String())[0]; !slices.Equal(again.Words, l.Words) {
				t.Fatalf("the words %q are printed as %q", l.Words, again.Words)
			}
		}
		if isPlainClient(client) {
			checkDecisions(t, &table, lines, client, name)
		}
	})
}

func isPlainClient(name string) bool { return name != "" && ClientName(name) == name && !isRole(name) }

func checkDecisions(t *testing.T, table *Table, lines []acl.Line, client, name string) {
	validName := utf8.ValidString(name) && !strings.Contains(name, "\x00")
	for verb := Acquire; verb <= Operate; verb++ {
		need := Need{Verb: verb, Name: name}
		want := searchLines(lines, client, need)
		if got := table.AllowingLine(client, need); got != want {
			t.Fatalf("%v is allowed by line %d, want %d", verb, got, want)
		}
		listed := slices.ContainsFunc(table.Ranges(client, verb), func(r container.NameRange) bool {
			return r.From <= name && name < r.To
		})
		if validName && listed != (want != 0) {
			t.Fatalf("%v is allowed by line %d, but in the client's ranges: %t", verb, want, listed)
		}
	}
}

// searchLines returns the first line of a valid text that gives a client what it needs, or 0.
func searchLines(lines []acl.Line, client string, need Need) int {
	applies := map[string]bool{client: true, "*": true}
	for _, l := range lines {
		if len(l.Words) > 2 && l.Words[1] == "=" && slices.Contains(l.Words[2:], client) {
			applies[l.Words[0]] = true
		}
	}
	for _, l := range lines {
		if len(l.Words) == 0 || !applies[l.Words[0]] {
			continue
		}
		for verb := range strings.SplitSeq(l.Words[1], ",") {
			if r := (rule{verb: Verbs[verb], patterns: l.Words[2:]}); r.allows(need) {
				return l.Number
			}
		}
	}
	return 0
}
