package docs

import (
	"regexp"
	"strings"
	"testing"
)

var (
	// A revocation with an argument ends at a quote, a comment or the end of its line.
	revocation = regexp.MustCompile("dlm revoke [^`'#\n]+")
	exactHold  = regexp.MustCompile(`--token|--session|^dlm revoke (NAME( \||$)|--now$)`)
	// The member that leaves must be an ID, a variable or a placeholder.
	removal     = regexp.MustCompile("dlm members (?:remove|replace) ([^`' \n]+)")
	exactMember = regexp.MustCompile(`^([0-9a-f]{16}|"\$old"|ID|OLD|MEMBER)$`)
)

// inexactCommands returns the commands that could hit a later hold or a rebuilt member.
func inexactCommands(text string) (found []string) {
	for _, command := range revocation.FindAllString(text, -1) {
		if !exactHold.MatchString(strings.TrimSpace(command)) {
			found = append(found, command)
		}
	}
	for _, m := range removal.FindAllStringSubmatch(text, -1) {
		if !exactMember.MatchString(m[1]) {
			found = append(found, m[0])
		}
	}
	return found
}

func TestAdvisedCommandsNameTheirTarget(t *testing.T) {
	for _, file := range sources(t, "*.md", "deploy") {
		for _, command := range inexactCommands(readSource(t, file)) {
			t.Errorf("%s: run late or twice, this can hit another target; give a token or an ID: %s", file, command)
		}
	}
}

func TestInexactCommandsAreFound(t *testing.T) {
	for text, want := range map[string]int{
		`$ dlm revoke deploy --now --why "host is dead"`:         1,
		"run `dlm revoke --now shop/jobs/report`, not `--token`": 1,
		"dlm members replace c.example:50051 d.example:50051":    1,
		`$ dlm revoke deploy --token "$token" --now`:             0,
		"dlm members replace 5f0c8a1be2d94c77 d.example:50051":   0,
		"`dlm revoke --now` does not wait":                       0,
	} {
		if got := inexactCommands(text); len(got) != want {
			t.Errorf("%s: found %q, want %d", text, got, want)
		}
	}
}
