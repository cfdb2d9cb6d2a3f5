package compat

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"testing"

	"dlm/test/kit/rig"
)

// roundTrip moves three members from one build to another and back, one by one. Unless release is
// empty, they get it as --compatible-with. Each build's dlm holds a lock throughout, and the other's
// waits for it.
func roundTrip(t *testing.T, release, first, second string) {
	c := newMigration(t, release, first)
	c.contend("first", first, second)
	c.contend("second", second, first)
	c.moveTo(second)
	c.moveTo(first)
	for _, lock := range c.locks {
		lock.holder.finish(t)
		c.requireHigher(lock.waiter.token(t))
		lock.waiter.finish(t)
	}
}

// snapshotBytes is large enough that the jobs' few entries cause no snapshot.
const snapshotBytes = 512 << 10

// migration is a cluster of three with running jobs, and what these have been told.
type migration struct {
	*changingCluster
	dlm       string // the build that runs the operator's commands
	release   string
	admins    [3]string
	locks     []*contendedLock
	lastToken uint64
}

// contendedLock has a holder that appends to the file of the same name.
type contendedLock struct {
	name           string
	holder, waiter *job
	token          uint64
	appended       string
}

func newMigration(t *testing.T, release, programs string) *migration {
	c := &migration{changingCluster: prepareChangingCluster(t, 3, programs), dlm: programs, release: release}
	for member := range c.admins {
		c.admins[member] = freeAddress(t)
		c.start(member)
	}
	c.awaitHealthy()
	return c
}

func (c *migration) start(member int) rig.Serving {
	c.flags = []string{"--admin", c.admins[member], "--snapshot-bytes", strconv.Itoa(snapshotBytes)}
	if c.release != "" {
		c.flags = append(c.flags, "--compatible-with", c.release)
	}
	c.ok(c.Start(member))
	serving, err := c.Server(member).Ready(c.t.Context())
	c.ok(err)
	return serving
}

func (c *migration) awaitHealthy() { c.run(c.dlm, "dlm members --wait 2m --voters 3") }

func (c *migration) contend(name, holder, waiter string) {
	const appendToOwnFile = `while read -r line; do
		"$DLM" --connect-timeout 1m append "$DLM_LOCK" "$DLM_LOCK" --data "$line" >/dev/null || exit
		echo "$DLM_TOKEN"
	done`
	lock := &contendedLock{name: name, appended: "start"}
	lock.holder = startJobOn(c.t, name, holder, c.servers(), appendToOwnFile)
	lock.token = lock.holder.step(c.t, lock.appended)
	c.requireHigher(lock.token)
	lock.waiter = startJobOn(c.t, name, waiter, c.servers(), `echo "$DLM_TOKEN"`)
	c.await("the waiter", func() bool { return c.prints("dlm locks "+name, "waiting") })
	c.locks = append(c.locks, lock)
}

func (c *migration) prints(command, pattern string) bool {
	return regexp.MustCompile(pattern).MatchString(c.run(c.dlm, command))
}

// moveTo gives the next build the state in three ways: over the network, in the directory of a
// crashed leader, and in that of a leader that has shut down.
func (c *migration) moveTo(programs string) {
	c.programs = programs
	c.replaceFollower(2, 0)
	c.restartLeader(1, c.Kill)
	c.restartLeader(0, c.Stop)
}

func (c *migration) replaceFollower(member, leader int) {
	c.workUnder(leader)
	c.snapshot()
	c.snapshot() // a leader keeps the log since its previous snapshot

	// Only a snapshot that the member has not saved itself proves a download. A slow download can
	// cause a further checkpoint, which hides that evidence.
	for range 3 {
		c.wipe(member)
		c.workUnder(leader)
		if c.metric(member, "dlm_snapshot_index") > 0 && c.metric(member, "dlm_snapshots_total") == 0 {
			c.workUnder(member)
			return
		}
	}
	c.t.Fatal("the new member has downloaded no snapshot")
}

// wipe restarts a member with an empty directory.
func (c *migration) wipe(member int) {
	c.ok(c.Kill(member))
	silent := regexp.QuoteMeta(c.Addresses[member]) + " .*silent"
	c.await("a silent member", func() bool { return c.prints("dlm members", silent) })
	c.ok(os.RemoveAll(rig.MemberDir(c.dir, member)))
	c.start(member)
}

func (c *migration) restartLeader(member int, end func(member int) error) {
	c.workUnder(member)
	c.snapshot()
	index := c.metric(member, "dlm_snapshot_index")
	c.work()
	c.ok(end(member))
	c.work()
	if found := c.start(member); found.SnapshotIndex < index || found.Entries == 0 {
		c.t.Fatalf("want the other build's snapshot %d and its log entries, got %+v", index, found)
	}
	c.workUnder(member)
}

// snapshot makes every member save one.
func (c *migration) snapshot() {
	var before uint64
	for member := range c.admins {
		before = max(before, c.metric(member, "dlm_log_index"))
	}
	c.run(c.dlm, fmt.Sprintf(`head -c %d /dev/zero >"$SCRATCH/filler"
		dlm append filler filler <"$SCRATCH/filler"`, snapshotBytes))
	for member := range c.admins {
		c.await("a snapshot", func() bool { return c.metric(member, "dlm_snapshot_index") > before })
	}
}

func (c *migration) metric(member int, name string) uint64 {
	_, page := get(c.t, c.admins[member], "/metrics")
	match := regexp.MustCompile(`(?m)^` + name + ` (.*)`).FindSubmatch(page)
	if match == nil {
		c.t.Fatalf("member %d does not export %s", member, name)
	}
	value, err := strconv.ParseFloat(string(match[1]), 64)
	c.ok(err)
	return uint64(value)
}

// workUnder checks a member's copy of the state, which clients see only while it leads.
func (c *migration) workUnder(leader int) {
	c.awaitHealthy()
	c.run(c.dlm, "dlm members transfer "+c.Addresses[leader])
	c.work()
}

// work has each holder append, which the cluster refuses after a loss, and takes one more token.
func (c *migration) work() {
	for _, lock := range c.locks {
		text := fmt.Sprint(",", c.lastToken)
		lock.holder.step(c.t, text)
		lock.appended += text
		if got := c.run(c.dlm, "dlm cat "+lock.name); got != lock.appended {
			c.t.Fatalf("the file %s is %q, want %q", lock.name, got, lock.appended)
		}
		c.run(c.dlm, fmt.Sprintf("dlm check %s %d", lock.name, lock.token))
	}
	token, err := strconv.ParseUint(c.run(c.dlm, `dlm lock next -- sh -c 'printf %s "$DLM_TOKEN"'`), 10, 64)
	c.ok(err)
	c.requireHigher(token)
}

func (c *migration) requireHigher(token uint64) {
	c.t.Helper()
	if token <= c.lastToken {
		c.t.Fatalf("got token %d, want one above %d", token, c.lastToken)
	}
	c.lastToken = token
}
