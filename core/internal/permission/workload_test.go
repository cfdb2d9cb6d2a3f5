package permission

import (
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "dlm/test/kit/seeded"
)

// The first line that covers a workload decides, and no such line covers a certificate of that name.
func TestWorkloadPatterns(t *testing.T) {
	names := rapid.StringMatching(`@oidc:aa?:[ab:/]{1,4}`)
	patterns := rapid.OneOf(names, rapid.StringMatching(`@oidc:aa?:([ab:/]{0,2}[:/])?\*`), rapid.Just("*"))
	rapid.Check(t, func(t *rapid.T) {
		all := rapid.SliceOfN(patterns, 1, 12).Draw(t, "patterns")
		var text, roles string
		for n, who := range all {
			if who != "*" && rapid.Bool().Draw(t, "role") {
				roles += fmt.Sprintf("@r%d = %s\n", n, who)
				who = fmt.Sprint("@r", n)
			}
			text += fmt.Sprintf("%s read x\n%s quota locks=1\n", who, who)
		}
		table, problem := Parse(text + roles)
		if problem != "" {
			t.Fatal(problem)
		}
		for _, name := range append(rapid.SliceOfN(names, 10, 10).Draw(t, "names"), strings.TrimSuffix(all[0], "*")+"a") {
			var rule, quota, star int
			for n := len(all) - 1; n >= 0; n-- {
				prefix, isPrefix := strings.CutSuffix(all[n], "*")
				switch {
				case all[n] == "*":
					star, quota = 2*n+1, 2*n+2
				case name == all[n], isPrefix && strings.HasPrefix(name, prefix):
					rule, quota = 2*n+1, 2*n+2
				}
			}
			read, caller := Need{Verb: Read, Name: "x"}, name+CallerSeparator+JWTIDPrefix
			got := [3]int{table.AllowingLine(caller, read), table.QuotaOf(caller).Locks.Line, table.AllowingLine(name, read)}
			if want := [3]int{rule, quota, star}; got != want {
				t.Fatalf("%s: the lines of its rule, its quota and a certificate's rule are %v, want %v", name, got, want)
			}
		}
	})
}
