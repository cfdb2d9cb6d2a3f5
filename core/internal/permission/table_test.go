package permission

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

const sampleText = `# who may do what
@deploy = ci "Bob Smith"  spiffe://example.org/deployer
@deploy   acquire,append  deploy/* "a name"
alice     operate
carol     share,revoke    pool/*   # and nothing else
*         read            public/*
ci        acquire         public/ci
`

func TestRightsText(t *testing.T) {
	table, bad := Parse("\ufeff" + strings.ReplaceAll(sampleText, "\n", "\r\n"))
	if bad != "" {
		t.Fatal(bad)
	}
	all := func(prefix string) Need { return Need{Verb: Read, Name: prefix, Prefix: true} }
	for _, c := range []struct {
		who  string
		need Need
		line int
	}{
		{"ci", Need{Verb: Acquire, Name: "deploy/web"}, 3},
		{"Bob Smith", Need{Verb: Share, Name: "a name"}, 3},
		{"Bob Smith", Need{Verb: Share, Name: "a name/x"}, 0},
		{"spiffe://example.org/deployer", Need{Verb: Append, Name: "deploy/log"}, 3},
		{"ci", Need{Verb: Acquire, Name: "deploy"}, 0},
		{"ci", Need{Verb: Revoke, Name: "deploy/web"}, 0},
		{"ci", Need{Verb: Operate}, 0},
		{"ci", all("deploy/"), 3},
		{"ci", all("deploy/web"), 3},
		{"ci", all("dep"), 0},
		{"ci", all(""), 0},
		{"ci", all("a name"), 0},
		{"ci", Need{Verb: Read, Name: "public/x"}, 6},
		{"ci", Need{Verb: Acquire, Name: "public/ci"}, 7},
		{"alice", Need{Verb: Operate}, 4},
		{"alice", all(""), 4},
		{"alice", Need{Verb: Revoke, Prefix: true}, 4},
		{"alice", Need{Verb: Acquire, Name: "deploy/web"}, 0},
		{"carol", Need{Verb: Share, Name: "pool/1"}, 5},
		{"carol", Need{Verb: Acquire, Name: "pool/1"}, 0},
		{"carol", Need{Verb: Revoke, Prefix: true}, 0},
		{"stranger", Need{Verb: Read, Name: "public/x"}, 6},
		{"stranger", Need{Verb: Share, Name: "public/x"}, 0},
		{"@deploy", Need{Verb: Acquire, Name: "deploy/web"}, 0},
		{"", Need{Verb: Read, Name: "public/x"}, 0},
	} {
		if line := table.AllowingLine(c.who, c.need); line != c.line {
			t.Errorf("%q, %+v: line %d decides, want %d", c.who, c.need, line, c.line)
		}
	}
	for text, want := range map[string]string{
		"alice":                          "line 1: missing permission for alice",
		"\nalice fly *":                  `line 2: unknown permission "fly"`,
		"alice acquire":                  "list locks or files",
		"alice operate x":                "takes no names",
		"alice acquire, read *":          `unknown permission ""`,
		"@ops operate":                   "undefined role @ops",
		"ops = alice":                    "must start with @",
		"@a = @b":                        "not @b",
		"@a = *":                         "not *",
		`alice acquire "open`:            "unterminated quote",
		"@empty =\n@empty operate":       "",
		"# nothing but a comment\n\n \t": "",
	} {
		if _, bad := Parse(text); !strings.Contains(bad, want) || (want == "") != (bad == "") {
			t.Errorf("%q: %q, want %q", text, bad, want)
		}
	}
}

// Parsing allocates, and a decision visits, an amount linear in the text, whatever its shape.
func TestRightsCostIsLinear(t *testing.T) {
	repeat := func(n int, format string) string {
		var b strings.Builder
		for i := range n {
			b.WriteString(strings.ReplaceAll(format, "N", fmt.Sprint(i)))
		}
		return b.String()
	}
	const n = 1000
	for name, text := range map[string]string{
		"a large role with many lines":   "@r =" + repeat(n, " cN") + repeat(n, "\n@r acquire,append N/*"),
		"a large role with many quotas":  "@r =" + repeat(n, " cN") + repeat(n, "\n@r quota locks=1N"),
		"many clients, many lines for *": repeat(n, "cN read a\n* read N\n"),
		"a role defined line by line":    repeat(2*n, "@r = cN\n") + "@r read a",
		"one member again and again":     repeat(n, "@r = c0\n@s = c0\n@r read N\n"),
		"a client with many roles":       repeat(n, "@N = c0\n@N read N\n"),
		"one right again and again":      "c0 read" + repeat(n, ",read") + repeat(n, " N"),
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		table, bad := Parse(text)
		runtime.ReadMemStats(&after)
		if bad != "" {
			t.Fatal(name, bad)
		}
		if perByte := int(after.TotalAlloc-before.TotalAlloc) / len(text); perByte > 100 {
			t.Errorf("%s: parsing allocates %d bytes for each byte of text", name, perByte)
		}
		c0, patterns := table.clients["c0"], 0
		for _, s := range append(c0.roles, &c0.subject, &table.everybody) {
			for _, r := range s.rules {
				patterns += len(r.patterns)
			}
		}
		if patterns > len(text) {
			t.Errorf("%s: a decision may compare %d patterns, for %d bytes of text", name, patterns, len(text))
		}
	}
}

// The first line decides, whether it names the client, one of its roles or everybody.
func TestFirstLineDecides(t *testing.T) {
	for _, order := range [][3]string{{"ci", "@r", "*"}, {"ci", "*", "@r"}, {"@r", "ci", "*"}, {"@r", "*", "ci"}, {"*", "ci", "@r"}, {"*", "@r", "ci"}} {
		text := ""
		for _, who := range order {
			text += fmt.Sprintf("%s read a\n%[1]s quota locks=5\n", who)
		}
		table, bad := Parse(text + "@r = ci")
		if rule, quota := table.AllowingLine("ci", Need{Verb: Read, Name: "a"}), table.QuotaOf("ci").Locks.Line; rule != 1 || quota != 2 {
			t.Errorf("%v: lines %d and %d decide, want 1 and 2 %s", order, rule, quota, bad)
		}
	}
}
