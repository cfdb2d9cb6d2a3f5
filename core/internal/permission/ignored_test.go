package permission

import (
	"fmt"
	"strings"
	"testing"
)

func TestIgnoredQuotas(t *testing.T) {
	for _, c := range []struct{ text, current, want string }{
		{"ci quota locks=1; * quota locks=9", "", ""},
		{"* quota locks=9; ci quota locks=1", "", "2"},
		{"* quota locks=9; ci quota locks=9", "", ""},
		{"* quota locks=9; ci quota sessions=1", "", ""},
		{"* quota locks=9; ci quota sessions=1 locks=1", "", "2"},
		{"* quota locks=9; * quota locks=1", "", "2"},
		{"ci quota locks=9; ci quota locks=1", "", "2"},
		{"* quota locks=9; @t quota locks=1; @t = a b", "", "2"},
		{"@t = a b; @t quota locks=9; a quota locks=1", "", "3"},
		{"@t = a; @t = b; a quota locks=9; @t quota locks=1", "", ""},
		{"@t =; @t quota locks=1", "", ""},
		{"* quota locks=9; @oidc:ci:* quota locks=1", "", "2"},
		{"@oidc:ci:* quota locks=9; @oidc:ci:a/* quota locks=1; @oidc:ci:job quota locks=1", "", "2 3"},
		{"@oidc:ci:job quota locks=1; @oidc:ci:* quota locks=9", "", ""},
		{"@t = @oidc:ci:*; @t quota locks=9; @oidc:ci:job quota locks=1", "", "3"},
		{"* quota locks=9; ci quota locks=1", "ci quota locks=1", "2"},
		{"* quota locks=9; ci quota locks=1", "a operate; * quota locks=8; ci quota locks=1", "2(old)"},
		{"* quota locks=9; ci quota locks=2", "* quota locks=9; ci quota locks=1", "2"},
	} {
		lines := strings.NewReplacer("; ", "\n").Replace
		if _, problem := Parse(lines(c.text)); problem != "" {
			t.Fatalf("%s: %s", c.text, problem)
		}
		var got []string
		for _, p := range IgnoredQuotas(lines(c.text), lines(c.current)) {
			got = append(got, fmt.Sprint(p.Line, map[bool]string{true: "(old)"}[p.InForce]))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%q after %q: got lines %q, want %q", c.text, c.current, got, c.want)
		}
	}
}
