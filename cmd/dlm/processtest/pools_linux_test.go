package processtest

import (
	"path/filepath"
	"strings"
	"testing"
)

// withPool starts a script: it defines a pool of four slots, and functions to use it.
const withPool = `set -e
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
hold() { local file=$1; shift; dlm acquire gpus --ttl 10m --export "$@" >$file; }
free() { (. ./$1; dlm release); }
queued() { until dlm locks gpus | grep waiting; do kill -0 $!; sleep 0.05; done; }
printed() { until grep "$1" $2; do kill -0 $!; sleep 0.05; done; }
dlm pools set gpus --size 4
`

func TestPools(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		script string
		says   []string
	}{
		"from definition to removal": {`
			dlm pools disable gpus 0 --why "$(printf 'fan\033[2J\nx')"
			dlm pools disable gpus 4
			dlm lock gpus --pool --weight 2 -- sh -c 'echo got $DLM_SLOTS; dlm pools gpus; dlm pools rm gpus; echo rm: $?'
			dlm __complete pools enable gpus ''
			dlm pools enable gpus 0 -o json
			dlm pools rm gpus; dlm pools rm gpus
			exits 73 dlm pools gpus
			exits 73 dlm lock gpus --pool -- true`, []string{
			"defined with size 4", `fan\x1b[2J\nx`, "slot 4 is out of service anyway", "got 1,2", "2     held", "3     free",
			"rm: 71", "\n0\n4\n", `"in_service": 4`, "gpus: removed", "nothing was removed",
		}},
		"several slots": {`
			dlm pools disable gpus 3 0 1 2 1 --wait 1m
			dlm lock gpus --pool --weight 2 -- sh -c 'echo got $DLM_SLOTS' &
			until dlm locks gpus | grep -q waiting; do sleep 0.05; done
			dlm pools enable gpus 1
			dlm pools enable gpus 2 3
			wait $!`, []string{"drained slots 0,1,2,3", "1 in service, 0 taken, 0 draining, 1 waiting", "got 1,2"}},
		"a blocked pool": {`
			dlm pools disable gpus 0 1 2 3
			dlm lock gpus --pool --weight 4 --label heavy -q -- true & queued
			dlm pools enable gpus 0 1 2 2>warning
			sed 's/^/stderr: /' warning; dlm pools
			$(grep -o 'dlm revoke --session [0-9]*' warning)
			dlm lock gpus --pool --try -- true`, []string{
			"shared 4, the pool is paused", "stderr: dlm: warning: the pool is blocked", "1 more slot in service: heavy",
			"gpus  blocked",
		}},
		"a blocked pool rejects its waiter if a slot is disabled again": {`
			dlm pools disable gpus 0 1 2 3
			dlm lock gpus --pool --weight 4 -q -- true & queued
			dlm pools enable gpus 0 1 2; dlm locks gpus
			dlm pools disable gpus 3 --why "still broken"
			exits 2 wait $!`, []string{"one more reason", "shared 4, the pool has 3 free", "rejected 1 waiter"}},
		"a lock-delay is listed": {`
			hold a --pool --lock-delay 10m
			dlm revoke gpus --all --now
			dlm pools | grep 'lock-delay ends, in'
			dlm pools gpus | grep 'lock-delay ends, in'
			dlm pools -o json`, []string{`"state": "available"`, `"delayed": true`, `"delay_seconds"`}},
		"mistakes": {`
			for line in 'set gpus' 'set gpus --size=' 'set gpus --size 1001' 'set gpus --size 1 --wait 5' \
				'disable gpus' 'disable gpus 1 x' 'disable gpus x' 'disable gpus -1'; do exits 2 dlm pools $line; done
			for flags in --shared '--pool --permits 4' '--pool --weight 5'; do exits 2 dlm lock gpus $flags -- true; done
			dlm pools -o json`, []string{"missing --size", "With --pool, a command", `"in_service": 4`}},
		"a pause and a rejection": {`
			dlm pools set gpus --size 0
			exits 71 dlm lock gpus --pool --try -- true
			dlm lock gpus --pool --weight 3 -- true 2>log & queued
			printed 'so far.*the pool is paused)' log
			dlm pools set gpus --size 2
			exits 2 wait $!`, []string{"not free: too few of the slots", ", the pool is paused", "rejected 1 waiter "}},
		"draining": {`
			hold a --pool --weight 3
			dlm pools disable gpus --wait 3
			exits 71 answered dlm pools set --wait 10ms gpus --size 2
			dlm locks
			(. ./a; exits 1 dlm pools disable gpus 0 --wait)
			dlm pools disable gpus 1 --wait >one & printed disabled one
			dlm pools enable gpus 1
			exits 1 wait $!
			dlm pools set gpus --size 2 --wait >two & printed size two
			free a; wait $!`, []string{"drained slot 3", "holds slots 0,1,2", "), draining", "this job itself", "granted again"}},
		"draining waits for a lock-delay": {`
			hold a --pool --lock-delay 10m
			dlm revoke gpus --all --now
			exits 71 answered dlm pools disable gpus 0 --wait=0 -o json`, []string{"a lock-delay ends", `"rejected_waiters": 0`}},
		"an exclusive hold": {`
			hold a
			exits 71 answered dlm pools disable gpus 0 --wait 0
			. ./a
			dlm pools disable gpus 0 --wait
			exits 1 dlm change --pool --weight 4
			eval "$(dlm change --pool --weight 2 --export)"
			echo got $DLM_SLOTS`, []string{"holds the whole pool", "still exclusive", "got 1,2"}},
		"nested commands": {`
			dlm pools disable gpus 0
			for outer in --pool --permits=4; do
				for inner in --pool --permits=2; do
					test "$(dlm lock gpus $outer --weight 2 -- dlm lock gpus $inner -- printenv DLM_SLOTS)" = 1
				done
				exits 2 dlm lock gpus $outer -- dlm lock gpus --permits 1 -- true
				exits 71 dlm lock gpus $outer -- dlm lock gpus --pool --weight 2 -- true
				exits 2 dlm lock gpus -- dlm lock gpus $outer -- true
			done
			exits 73 dlm lock other --permits 2 -- dlm lock other --pool -- true
			test "$(dlm lock other -- dlm lock other --permits 2 -- printenv DLM_SLOTS)" = 0
			mkfifo in out
			dlm lock gpus --pool --weight 2 -- sh -c '
				dlm lock gpus --pool -- sh -c "echo >in; cat out" & cat in
				echo sibling: $(dlm lock gpus --pool -- printenv DLM_SLOTS)
				dlm lock gpus --pool --weight 2 --try -- true; echo both: $?
				echo >out; wait'`, []string{"holds no slots of the pool", "sibling: 2", "both: 71"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, withPool+c.script, c.says...)
		})
	}
}

func TestPoolsInTheLog(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	addr, _ := startServerOn(t, data)
	wantOutput(t, addr, withPool+`dlm pools disable gpus 1 --why fan; dlm lock gpus --pool -- true
		cp -r `+data+` copy; dlm debug wal copy --records`,
		`set the size of pool "gpus" to 4`, `disable slots ["1"] of pool "gpus": "fan"`, "1 of the pool's slots")
}

func TestPoolsOfATeam(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const issue = "set -e; dlm certs ca; dlm certs issue server --host a.example; dlm certs issue alice; dlm certs issue bob"
	if code, out := shell(t, "", dir, issue); code != 0 {
		t.Fatal(out)
	}
	addr, _ := startSecuredServerOn(t, t.TempDir(), filepath.Join(dir, "certs"), "alice")
	code, out := shell(t, addr, dir, `set -e
		as() { export DLM_CA=certs/ca.crt DLM_CERT=certs/$1.crt DLM_KEY=certs/$1.key; }
		as alice
		printf 'alice operate\nbob pools ml/*\n' | dlm rights set - --yes
		dlm pools set hidden --size 1 >/dev/null
		as bob
		dlm rights test - pools ml/gpus
		dlm pools set ml/gpus --size 2 --wait
		dlm pools disable ml/gpus 1 --wait
		dlm pools; dlm pools ml/gpus
		dlm pools enable ml/gpus 1
		exits 76 dlm lock ml/gpus --pool -- true
		dlm pools rm ml/gpus
		exits 76 dlm pools set web/rigs --size 1`)
	if code != 0 || !strings.Contains(out, "bob: ") || strings.Contains(out, "hidden") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
