package compat

import (
	"fmt"
	"testing"
)

// firstWithNames is release 0.10.
const firstWithNames = "6b0cc53"

const labFile = `pool: phones
slots:
  - {name: pixel, os: android, version: 14}
  - {name: iphone, os: ios, version: 17}
  - {name: broken, os: android, version: 9}
  - {name: soiled, os: android, version: 12}
  - {name: spare, os: android, version: 13}
`

// checkEachLine prints the job's token for each line of its input, if the cluster confirms the hold.
const checkEachLine = `while read -r line; do
	"$DLM" --connect-timeout 1m check phones "$DLM_TOKEN" >/dev/null || exit
	echo "$DLM_TOKEN"
done`

// labThereAndBack takes a cluster with a named pool to today's code with --compatible-with, back to
// the release, and up for good. A job of each build holds a device throughout, and a third one waits.
func labThereAndBack(t *testing.T, release, old, today string) {
	const size = 3
	c := newChangingCluster(t, size, old)
	healthy := fmt.Sprint("dlm members --wait 2m --voters ", size)
	c.run(today, healthy)
	c.run(old, "dlm pools apply - <<'END'\n"+labFile+`END
		dlm lock phones --pool --weight 5 -- true
		dlm lock phones --select name=soiled -- false || true
		dlm pools disable phones broken --why cracked`)

	holders := []*job{
		startJobOn(t, "phones", old, c.servers(), checkEachLine, "--select", "name=pixel"),
		startJobOn(t, "phones", today, c.servers(), checkEachLine, "--select", "os=ios"),
	}
	tokens := []uint64{holders[0].step(t, ""), holders[1].step(t, "")}
	waiter := startJobOn(t, "phones", old, c.servers(), `echo "$DLM_TOKEN"`, "--select", "os=ios")
	c.run(old, awaitWaiter)

	restartAll := func(programs string, flags ...string) {
		c.programs, c.flags = programs, flags
		for member := range size {
			c.ok(c.Stop(member))
			c.ok(c.Start(member))
			c.run(today, healthy)
			for i, holder := range holders {
				if got := holder.step(t, ""); got != tokens[i] {
					t.Fatalf("holder %d has token %d, want %d", i, got, tokens[i])
				}
			}
			c.run(old, `dlm locks phones | grep waiting
				dlm pools phones | grep broken | grep cracked
				dlm pools phones | grep soiled | grep -w yes`)
		}
	}
	// A drain leaves its slot dirty only under today's rules.
	const drain = `dlm pools disable phones spare; dlm pools enable phones spare
		dirty=$(dlm lock phones --select name=spare -- printenv DLM_SLOT_DIRTY)
		`
	const compare = `dlm lock phones --select 'name=spare,version>=13' -- true`

	restartAll(today, "--compatible-with", release)
	c.run(today, drain+`[ "$dirty" = 0 ]; if `+compare+`; then exit 1; fi`)
	c.run(today, nextSnapshot)
	restartAll(old)
	restartAll(today)
	c.run(today, `for i in $(seq 600); do `+compare+` && exit; sleep 0.1; done; exit 1`)
	c.run(today, drain+`[ "$dirty" = 1 ]`)

	for _, holder := range holders {
		holder.finish(t)
	}
	if got := waiter.token(t); got <= tokens[1] {
		t.Errorf("the waiter got token %d, want one above %d", got, tokens[1])
	}
	waiter.finish(t)
}
