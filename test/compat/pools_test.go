package compat

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// lastWithoutPools is release 0.6.
const lastWithoutPools = "335eaa9"

func pools(t *testing.T, old, today string) {
	for name, test := range map[string]func(*poolTest){
		"resizing": resizeUnderJobs, "old jobs": oldJobsInPool, "old member": poolWithOldMember, "backup": poolInBackup,
	} {
		t.Run(name, func(t *testing.T) { test(&poolTest{T: t, old: old, today: today, dir: t.TempDir()}) })
	}
}

// poolTest runs scripts with both versions of dlm in one directory.
type poolTest struct {
	*testing.T
	old, today, dir string
	servers         string
}

const poolFunctions = `
old() { "$OLD" --connect-timeout 1m "$@"; }
new() { "$DLM" --connect-timeout 1m "$@"; }
exits() { local want=$1 code=0; shift; "$@" || code=$?; [ $code = $want ] || { echo "$*: exit code $code" >&2; exit 1; }; }
says() { tee -a /dev/stderr | grep -e "$1" >/dev/null; }
eventually() { for _ in $(seq 2400); do eval "$1" && return; sleep 0.05; done; echo "in vain: $1"; exit 1; }
`

// try runs a script, and may be called from any goroutine.
func (t *poolTest) try(text string) string {
	t.Helper()
	head := fmt.Sprintf("set -euo pipefail; cd %q; OLD=%q", t.dir, filepath.Join(t.old, "dlm"))
	return script(t.T, t.servers, t.today, head+poolFunctions+text)
}

func (t *poolTest) must(text string) string {
	t.Helper()
	out := t.try(text)
	if t.Failed() {
		t.FailNow()
	}
	return out
}

func (t *poolTest) check(err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// cluster starts a member for each directory of programs. A restart reads the slice again.
func (t *poolTest) cluster(programs []string) *rig.Cluster {
	addresses, err := rig.FreeAddresses(len(programs))
	t.check(err)
	data := t.TempDir()
	c := &rig.Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		args := rig.MemberArgs(rig.MemberDir(data, member), addresses, member)
		return exec.Command(filepath.Join(programs[member], "server"), args...)
	}}
	t.Cleanup(c.Close)
	t.check(c.StartAll())
	t.servers = strings.Join(addresses, ",")
	t.leader(c)
	return c
}

func (t *poolTest) leader(c *rig.Cluster) int {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	leader, err := c.WaitHealthy(ctx)
	t.check(err)
	return leader
}

// slotJob fails unless its slots are its own, below its bound $2, and below the number in the file
// "size". It keeps them while the file "stay" exists.
const slotJob = `set -eu
slots=${DLM_SLOTS//,/ }
for slot in ${slots:?}; do
	test $slot -lt $2
	test $slot -lt $(cat size)
	(set -C; echo $DLM_TOKEN >slot.$slot)
	echo $1 $slot >>ran
done
sleep 0.2
while test -e stay; do touch staying.$slot; sleep 0.05; done
for slot in $slots; do
	test $(cat slot.$slot) = $DLM_TOKEN
	rm slot.$slot
done
`

// resizeUnderJobs takes a pool from 4 to 8 to 2 slots, and kills the leader while it drains.
func resizeUnderJobs(t *poolTest) {
	c := t.cluster([]string{t.today, t.today, t.today})
	t.must("echo 4 >size; touch ran; cat >job <<'END'\n" + slotJob + "END")
	var running sync.WaitGroup
	defer running.Wait()
	defer t.try("touch stop; rm -f stay")
	workers := func(n int, version, flags string, bound int) {
		const loop = "until test -e stop; do %s lock gpus %s --ttl 1m --wait 2m -q -- bash job %[1]s %[3]d; done"
		for range n {
			running.Go(func() { t.try(fmt.Sprintf(loop, version, flags, bound)) })
		}
	}
	const bothRun = `from=$(($(wc -l <ran) + 1))
		for version in old new; do eventually '[ $(tail -n +$from ran | grep -c $version) -ge 6 ]'; done`

	workers(3, "old", "--permits 4", 4)
	t.must(`eventually 'test -s ran'; eventually 'new pools set gpus --size 4'`)
	workers(4, "new", "--pool", 8)
	workers(2, "new", "--pool --weight 2", 8)
	t.must(bothRun)

	t.must(`echo 8 >next; mv next size; new pools set gpus --size 8; eventually 'grep -q "new [4-7]" ran'; ` + bothRun)

	// The drain must outlast the leader, so a job has to stay in a slot beyond the new size.
	t.must(`touch stay; eventually 'compgen -G "staying.[2-7]"'`)
	running.Go(func() {
		t.try(`new pools set gpus --size 2 --wait 2m >shrunk
			exits 1 compgen -G 'slot.[2-7]'
			echo 2 >next; mv next size`)
	})
	t.must(`eventually 'test -s shrunk'`)
	t.check(c.Kill(t.leader(c)))
	t.must(`new pools gpus | says draining; grep -x 8 size; rm stay; eventually 'grep -x 2 size'; ` + bothRun)
	t.Logf("uses of each slot:\n%s", t.must("sort ran | uniq -c"))
}

func oldJobsInPool(t *poolTest) {
	t.servers = serve(t.T, t.today)
	t.must(`new pools set gpus --size 0
		old lock gpus --permits 4 --weight 3 --wait 2m -- touch ran >log 2>&1 &
		eventually 'old locks | says waiting'
		new pools set gpus --size 2 | says 'rejected 1 waiter'
		exits 2 wait $!
		says 'was changed: .* has 2 in service' <log
		test ! -e ran

		new pools disable gpus 0
		new lock gpus --pool -- "$OLD" lock gpus --permits 4 -- printenv DLM_SLOTS | says '^1$'
		exits 2 new lock gpus -- "$OLD" lock gpus --permits 4 -- true
		exits 1 old lock gpus --permits 4 -- "$DLM" lock gpus --pool -- true 2>&1 | says 'too old'`)
}

func poolWithOldMember(t *poolTest) {
	programs := []string{t.old, t.today, t.today}
	c := t.cluster(programs)
	const refused = `for line in 'pools set gpus --size 4' 'lock gpus --pool -- true' 'lock a b --pool -- true'; do
			exits 1 new $line 2>&1 | says 'until all servers are upgraded'
		done
		new lock gpus -- "$DLM" lock gpus --permits 4 -- printenv DLM_SLOTS | says '^0$'`
	for leader := range 2 {
		if t.leader(c) != leader {
			t.must("new members transfer " + c.Addresses[leader])
		}
		t.must(refused)
	}
	t.check(c.Stop(0))
	programs[0] = t.today
	t.check(c.Start(0))
	t.must(`eventually 'new pools set gpus --size 4'; new lock gpus --pool -- true`)
}

func poolInBackup(t *poolTest) {
	t.servers = serve(t.T, t.today)
	t.must(`new pools set gpus --size 4; new pools disable gpus 0 --why fan
		new pools -o json >before
		new lock gpus --pool -- "$DLM" backup backup
		new restore backup --data restored
		if old restore backup --data without-pools; then exit 1; fi`)
	s, err := rig.StartServer(filepath.Join(t.today, "server"), filepath.Join(t.dir, "restored"))
	t.check(err)
	defer s.Kill()
	serving, err := s.Ready(t.Context())
	t.check(err)
	t.servers = serving.Address
	t.must(`new pools -o json | diff before -; new lock gpus --pool -- printenv DLM_SLOTS | says '^1$'`)
}
