package acl

import (
	"fmt"
	"strings"
	"testing"
)

func TestLint(t *testing.T) {
	for line, want := range map[string]string{
		`@deploy = ci "Bob, Jr." spiffe://example.org/ci o'neil # a, b; 'c' *d*`:    "",
		"@deploy\tacquire,append deploy/* \"read\" com.example.* * # no\u00a0break": "",
		"ci quota locks=1 waiters=2":              "",
		`ci token 0a withdrawn "lost, sorry"`:     "",
		"@deploy = ci, bob":                       "separate names with spaces",
		"ci,bob acquire deploy/*":                 "several clients need a role",
		"ci: acquire deploy/*":                    "separate names",
		"ci acquire deploy/*, build/*":            "separate names with spaces",
		"ci acquire deploy/*;":                    "separate names with spaces",
		"ci append acquire deploy/*":              "separate permissions with commas",
		"ci acquire deploy/*/prod":                "only one * at the end",
		`ci acquire "deploy/**"`:                  "only one * at the end",
		"ci acquire deploy/.*":                    "the only wildcard",
		"spiffe://example.org/* acquire x":        "cannot have a wildcard",
		"ci acquire 'deploy/*'":                   "straight double quotes",
		"ci acquire “deploy”":                     "straight double quotes",
		"ci acquire deploy/＊":                     "full-width",
		"ci acquire deploy/*\u00a0":               "U+00A0",
		"# title\u2028alice operate":              "U+2028",
		"# \x1b[2J":                               "U+001B",
		"ci acquire deploy/* // was: *":           "comments start with #",
		"ci acquire web#old":                      "space before its #",
		"ci acquire caf\xe9":                      "not UTF-8",
		`ci acquire "open`:                        "unterminated quote",
		"ci token dlm_" + strings.Repeat("s", 43): "must stay secret",
	} {
		got := Lint("\n"+line, "")
		if want == "" && got != nil || want != "" && (len(got) != 1 || got[0].Line != 2 || got[0].InForce || !strings.Contains(got[0].What, want)) {
			t.Errorf("%q: %v, want %q", line, got, want)
		}
		if got := Lint(line, "# stored\n"+line+"\r\n"); want != "" && (!got[0].InForce || strings.Contains(got[0].What, "ssss")) {
			t.Errorf("%q, when it is in force: %+v", line, got)
		}
	}
	if got := LineFeeds("# a\ralice operate\r\n"); got != "# a\nalice operate\n" {
		t.Errorf("%q", got)
	}
}

func TestCompare(t *testing.T) {
	d := Compare(
		"a  operate # x\nb read *\nb quota locks=1\n* quota locks=2\n"+
			"c token 01\nc token 02\nc token 03 withdrawn\nc token 04 withdrawn\nc token 0A\nc token 06",
		"\"a\" operate\n* quota locks=2\nb quota locks=1\nb read \"x\\x1b\"\n"+
			"c token 02 withdrawn\nc token 03\nc token 0a\nd token 06\nd token 07")
	const want = `{Removed:[b read *] Added:[b read "x\x1b"] NewTokens:[token 06 of d token 07 of d] Withdrawn:[token 02 of c] ` +
		`Dropped:[token 01 of c token 06 of c] Revived:[token 03 of c] Forgotten:[token 04 of c] Reordered:true}`
	if got := fmt.Sprintf("%+v", d); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Every spelling that the parser accepts is found: a token that was missed would stay valid.
func TestWithdraw(t *testing.T) {
	const text = "\ufeffci token 0123ABCD9  # made today\r\n\"ci\"\t\"token\" \"0b\"#\nci token 0c withdrawn\nbob token 0d\nci read token"
	got, n := Withdraw(text, "ci", "lost\n")
	const want = "ci token 0123ABCD9 withdrawn \"lost\\n\"  # made today\r\n\"ci\"\t\"token\" \"0b\" withdrawn \"lost\\n\"\nci token 0c withdrawn\nbob token 0d\nci read token"
	if got != want || n != 2 {
		t.Errorf("%d in %q", n, got)
	}
	for which, want := range map[string]int{"0123abcd": 1, "0123ABCD": 1, "0123abc": 0} {
		if _, n := Withdraw(text, which, ""); n != want {
			t.Errorf("%q names %d tokens, want %d", which, n, want)
		}
	}
	if got := KeepTokens("c token 01\na operate", "b read *\nc token 01 withdrawn # x"); got != "\na operate\nc token 01 withdrawn # x\n" {
		t.Errorf("%q", got)
	}
}
