package acl

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A pasted command adds a rule for exactly the client and the name that were denied.
func TestAddCommandNamesItsWords(t *testing.T) {
	for _, word := range []string{"db", "job[1]", "a,b", "x(y)", "read", "a b", `"a"`, "#1", "$(id)", "-x", "--yes", "ä"} {
		command := AddCommand(word, "read", word)
		out, err := exec.Command("sh", "-c", `dlm() { shift 2; [ "$1" != -- ] || shift; printf '%s\n' "$@"; }; `+command).Output()
		if err != nil {
			t.Fatal(command, err)
		}
		rule, err := Rule(strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")...)
		if err != nil || !slices.Equal(Lines(rule)[0].Words, []string{word, "read", word}) {
			t.Errorf("%s gives the rule %q: %v", command, rule, err)
		}
	}
}

func TestRuleRefusesMistakes(t *testing.T) {
	for _, args := range [][]string{{"bob", "read", AnyName}, {anyClient, "read", "a"}, {"ci,bob", "read", "a"}, {"bob", "acquire", "append", "a"}} {
		if rule, err := Rule(args...); err == nil {
			t.Errorf("%q gives the rule %q", args, rule)
		}
	}
}
