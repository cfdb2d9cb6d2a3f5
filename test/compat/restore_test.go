package compat

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"dlm/test/kit/rig"
)

// writeAfterUpgrade leaves one of each thing that the manual says a restore keeps or loses.
const writeAfterUpgrade = `dlm append journal journal.log --data after
	dlm limits set max-lock-delay 3h
	dlm rights add ci acquire 'reports/*'
	dlm pools set gpus --size 4
	dlm pools disable gpus 2 --why fan
	echo '{pool: phones, slots: [{name: spare, os: ios}]}' | dlm pools apply - --merge
	dlm pools disable phones --select host=rack3 --why "new hub"
	dlm lock phones --slot go -- "$DLM" mark --clean
	dlm lock daily --at-least 12h -- true`

// survivors are commands that print what a restore keeps, each with a part of what it must print.
var survivors = map[string]string{
	"dlm cat journal.log":          "before,after",
	"dlm limits":                   "3h",
	"dlm rights":                   "reports/*",
	"dlm pools phones --inventory": "ios",
	`dlm pools -o json | jq -c '.[] | [.pool, .size, .disabled]'`: "new hub",
}

// backThroughBackup follows the manual's steps from the newest log format back to the last release.
func backThroughBackup(t *testing.T, old, today string) {
	c := newLab(t, old)
	c.operate(old, "dlm append journal journal.log --data before,")
	c.stopAll()
	c.startAll(today)
	c.await("the newest log format", func() bool { return strings.Contains(c.Server(0).Log(), "log entries has risen") })
	c.operate(today, writeAfterUpgrade)

	// The release's dlm reads both clusters, so that equal contents print alike.
	before := map[string]string{}
	for command, part := range survivors {
		if before[command] = c.operate(old, command); !strings.Contains(before[command], part) {
			t.Fatalf("%s prints no %q before the backup:\n%s", command, part, before[command])
		}
	}
	const countClean = `dlm pools phones -o json | jq '[.[0].slots[] | select(.dirty | not)] | length'`
	c.requireOutput(old, countClean, "1\n")
	lastToken := c.nextToken(today)

	c.operate(today, "dlm backup last.backup")
	c.stopAll()
	for member := range c.Addresses {
		data := rig.MemberDir(c.dir, member)
		c.ok(os.Rename(data, data+".old"))
	}
	c.operate(old, "dlm restore last.backup --now --data "+rig.MemberDir(c.dir, 0))
	c.startAll(old)

	for command, want := range before {
		c.requireOutput(old, command, want)
	}
	c.requireOutput(old, countClean, "0\n")
	c.requireOutput(old, "dlm history daily -o json | jq length", "0\n")
	c.operate(old, "dlm lock daily --try -- true")
	c.operate(old, "(unset DLM_CERT DLM_KEY; dlm --token-file ci.token lock reports/a -- true); "+tokensAreLimited)
	if got := c.nextToken(old); got <= lastToken {
		t.Errorf("got token %d, want one above %d", got, lastToken)
	}

	// The broken phone has kept both its reasons apart, so it stays out when the drain ends.
	c.requireDisabled(old, "broken", "spare")
	c.operate(old, `dlm pools enable phones --select host=rack3 --why "new hub"`)
	c.requireDisabled(old, "broken")
}

func (c *lab) stopAll() {
	for member := range c.Addresses {
		c.ok(c.Stop(member))
	}
}

func (c *lab) startAll(programs string) {
	c.programs = programs
	c.ok(c.StartAll())
	c.operate(programs, "dlm members --wait 2m --voters 3")
}

func (c *lab) requireOutput(programs, command, want string) {
	c.t.Helper()
	if got := c.operate(programs, command); got != want {
		c.t.Errorf("%s prints\n%s\nwant\n%s", command, got, want)
	}
}

func (c *lab) nextToken(programs string) uint64 {
	token, err := strconv.ParseUint(strings.TrimSpace(c.operate(programs, "dlm lock next -- printenv DLM_TOKEN")), 10, 64)
	c.ok(err)
	return token
}
