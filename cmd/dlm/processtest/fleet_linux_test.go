package processtest

import (
	"strings"
	"testing"
)

func TestLocksShowsAFleet(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `set -e
		work() (
			eval "$(dlm acquire orders/members --permits 4 --ttl 10m --label $1 --value "seen=9007199254740991 $2" --export)"
			dlm acquire orders/partitions --permits 4 --session $DLM_SESSION --value "$3" >/dev/null
		)
		work first "" hung
		work second unwell=failing ""
		dlm acquire orders/cleanup --ttl 10m >/dev/null
		dlm locks; dlm locks orders/; dlm locks orders/partitions
		dlm locks orders/ -o json | grep '"lock"'
		eval "$(dlm locks orders/ --partition 1 | sed -n 's/^To revoke it: //p')"
		dlm locks orders --partition 1
		exits 1 dlm locks orders/ --partition 3
		exits 1 dlm locks other/ --partition 0`)
	rest := strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		"orders/cleanup held", "orders 4 4 1 working, 1 unwell (failing)",
		"orders/cleanup held", "Fleet orders: 4 of 4 partitions without a healthy owner",
		"working 0 second", "unwell (failing) 1 (nobody) unowned 2-3", "0 hung",
		"orders/partitions held shared 1/4 (slot 0)", `"lock": "orders/members"`, "1 revoked",
		"partition 3 of orders is unowned", "other/ is not a fleet",
	} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found || code != 0 {
			t.Fatalf("exit code %d, and no %q in its place:\n%s", code, want, out)
		}
	}
}
