package processtest

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"dlm/grpcserver"
	"dlm/test/kit/ports"
)

// withMarks has the functions of the tests of `dlm mark`, also for their jobs. The pixel starts clean.
const withMarks = `
echo '{pool: watches, slots: [{name: watch}]}' | dlm pools apply - >/dev/null
job() { pixel "${@:2}" -- bash -ec "$1"; }
await() { until test -e $1; do sleep 0.05; done; }
declare -f exits await ios pixel >functions; export BASH_ENV=$PWD/functions
dirty 1
`

func runMarkCases(t *testing.T, cases map[string]labCase) {
	for name, c := range cases {
		cases[name] = labCase{withMarks + c.script, c.says}
	}
	runLabCases(t, cases)
}

func TestMarkStatesTheSlots(t *testing.T) {
	runMarkCases(t, map[string]labCase{
		"whatever the exit code": {`
			job true; dirty 1
			exits 3 job 'dlm mark --clean; exit 3'; dirty 0
			job 'dlm mark --clean; dlm mark --dirty'; dirty 1
			job 'dlm mark --dirty; dlm mark --clean' >out 2>&1; dirty 0; test ! -s out
			job 'DLM_SERVER=no-port dlm mark --clean'; dirty 0
			dlm lock phones --select host=rack3 --weight 3 -- dlm mark --clean; dirt; echo ok`, []string{"ok"}},
		"disabling": {`
			job 'dlm mark --disable --why battery; dlm mark --clean'; disabled pixel; dirt pixel moto iphone ipad
			exits 99 ios --disable-on-exit 99 -- sh -c 'dlm mark --disable --why screen; exit 99'
			dlm lock phones --select name=moto -- dlm mark --disable
			dlm lock watches --pool -- dlm mark --disable --why "x$(printf 'é%.0s' $(seq 200))"
			dlm pools; dlm pools watches -o json | grep -F "\"x$(printf 'é%.0s' $(seq 127))\""`, []string{
			`disabled slot pixel of "phones" as the job has asked`, "  battery\n", "  screen\n", "  the job disabled it\n",
			"--why has 401 bytes; keeping the first 256",
		}},
		"a cancelled job still disables": {`
			exits 143 job 'dlm mark --disable; kill $PPID; exec sleep 600'; disabled pixel`, []string{"disabled slot pixel"}},
		"two kinds of device": {`
			job 'ios --separate -- dlm mark --clean'; dirt pixel moto ipad
			job 'ios --separate -- true; dlm mark --clean'; dirt moto iphone ipad
			job 'dlm lock watches --pool -- dlm mark --clean'; dirty 1
			job 'exits 2 dlm lock watches --pool -- dlm mark phones --clean'; dirty 1
			job 'dlm mark --clean; dlm lock watches --pool -- dlm mark phones --dirty'; dirty 1
			job 'dlm lock watches --pool -- dlm mark phones --disable'; disabled pixel`, []string{"under a further 'dlm lock'"}},
		"several locks": {
			`
			echo '{pool: bands, slots: [{name: band}]}' | dlm pools apply -
			both() { dlm lock bands --and watches --pool -- sh -c "$1"; }
			marks() { for pool in bands watches; do dlm lock $pool --pool -- printenv DLM_SLOT_DIRTY; done | xargs; }
			both 'dlm mark --clean'; test "$(marks)" = '1 0'
			both 'dlm mark bands --clean'; test "$(marks)" = '0 1'
			both 'dlm __complete mark b; dlm mark bands --disable'; dlm lock watches --pool --try -- true`,
			[]string{"\nbands\n:4", `disabled slot band of "bands"`},
		},
	})
}

func TestMarkDisablesAtOnce(t *testing.T) {
	const forever = "while :; do sleep 0.05; done"
	runMarkCases(t, map[string]labCase{
		"before a revocation or a kill": {`
			exits 70 job 'dlm mark --disable --why battery; dlm revoke phones; ` + forever + `' 2>out
			exits 1 grep 'in service' out
			exits 137 ios -- sh -c 'dlm mark --disable; kill -9 $PPID'
			idle; disabled pixel iphone; cat out`, []string{`disabled slot pixel of "phones"`}},
		"for the first reason": {`
			job 'dlm mark --disable --why battery; dlm mark --disable --why screen; dlm mark --disable'
			dlm pools enable phones pixel --why battery; disabled; dirty 1`, []string{"enabled slot pixel"}},
		"and not again after an operator has enabled the slot": {`
			job 'dlm mark --disable; dlm mark --clean; dlm pools enable phones pixel'; disabled; dirty 1`, []string{"enabled slot"}},
	})
}

func TestMarkDisablesAfterAnOutage(t *testing.T) {
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	addr, stop := startServerOn(t, data)
	responsive.Delete(addr)
	var job sync.WaitGroup
	defer job.Wait()
	job.Go(func() {
		code, out := shell(t, addr, dir, withLab+withMarks+`
			job 'touch held; await down; dlm mark --disable; dlm mark --disable; touch marked; await end' --ttl 10m &
			await up; until disabled pixel; do sleep 0.05; done; touch end; wait $!`)
		if code != 0 || !strings.Contains(out, "not disabled yet; no server has answered") {
			t.Errorf("exit code %d:\n%s", code, out)
		}
	})
	touch := func(name string) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Error(err)
		}
	}
	waitFor(t, "the grant", exists(filepath.Join(dir, "held")))
	stop()
	touch("down")
	waitFor(t, "the mark", exists(filepath.Join(dir, "marked")))
	ln, err := ports.ListenAgain(addr)
	if err != nil {
		t.Fatal(err)
	}
	startServerOn(t, data, func(o *grpcserver.Options) {
		_ = o.Listener.Close()
		o.Listener = ln
	})
	touch("up")
	job.Wait()
}

func TestMarkIsVoidedBySignals(t *testing.T) {
	const forever = "while :; do sleep 0.05; done"
	runMarkCases(t, map[string]labCase{
		"to dlm": {`
			job 'trap "exit 0" TERM; dlm mark --clean; kill $PPID; ` + forever + `'; dirty 1`, []string{"a signal afterwards"}},
		"to dlm, which has no time to forward it": {`
			job 'dlm mark --clean; kill -HUP $PPID; sleep 0.1' || true; dirty 1`, []string{"a signal afterwards"}},
		"to the group": {`
			job 'trap "exit 0" HUP; dlm mark --clean; kill -HUP 0' || test $? = 129; dirty 1`, []string{"a signal afterwards"}},
		"to the command alone": {`
			ulimit -c 0
			exits 143 job 'dlm mark --clean; kill $$'; dirty 1
			exits 139 job 'dlm mark --clean; kill -SEGV $$'; dirty 1`, []string{"a signal afterwards"}},
		"that kill dlm": {`
			exits 137 job 'dlm mark --clean; kill -9 $PPID'; dirty 1; echo ok`, []string{"ok"}},
		// On a busy machine, dlm may learn of the signal only after the mark, and then has to void it.
		"but not by earlier ones": {`
			for pause in 0.2 1 5 30; do
				job 'trap "sleep '$pause'; dlm mark --clean; exit 0" TERM; kill $PPID; ` + forever + `'
				if dirty 0; then echo "counts"; break; fi
			done`, []string{"counts"}},
	})
}

func TestMarkIsVoidedByALoss(t *testing.T) {
	runMarkCases(t, map[string]labCase{
		"before and after it": {`
			exits 70 job 'trap "exit 0" TERM; dlm mark --clean; dlm revoke phones; while :; do sleep 0.05; done'; dirty 1
			exits 70 job 'trap "exits 70 dlm mark --disable; echo refused; exit" TERM; dlm revoke phones || :; while :; do sleep 0.05 || :; done'
			disabled; dirty 1`, []string{"--clean': the lock was lost", "the mark has no effect", "refused\n", "may still be in service"}},
	})
}

func TestMarkIsVoidedByLeftovers(t *testing.T) {
	const outlives = `while test -e /proc/$$; do sleep 0.05; done`
	runMarkCases(t, map[string]labCase{
		"that dlm stops": {`
			job 'dlm mark --clean; sleep 600 &' --linger 1ms; dirty 1
			exits 1 job 'dlm mark --clean; sleep 600 & exit 1'; dirty 1`, []string{") outlived the command"}},
		"that dlm spares": {`
			job 'dlm mark --clean; sleep 600 >/dev/null 2>&1 & echo $! >pid' --leave-running; kill $(cat pid); dirty 1
			job 'setsid sh -c "echo \$\$ >pid; touch up; exec sleep 600" >/dev/null 2>&1 & await up; dlm mark --clean'
			kill $(cat pid); dirty 1`, []string{"outlived the command"}},
		"that end by themselves, and even say --clean": {`
			job '(` + outlives + `; sleep 3; dlm mark --clean) &'; dirty 1`, []string{"outlived the command"}},
		"but not by work that the command has awaited": {`
			job 'sleep 0.1 & wait; dlm mark --clean'; dirty 0; echo ok`, []string{"ok"}},
	})
}

func TestMarkIsVoidedByNestedUse(t *testing.T) {
	runMarkCases(t, map[string]labCase{
		"that begins later": {`
			job 'dlm mark --clean; pixel -- true'; dirty 1`, []string{"a nested 'dlm lock' ran afterwards"}},
		"that still runs": {
			`
			job 'pixel -- bash -c "touch in; await out" & await in; exits 1 dlm mark --clean; touch out; wait'; dirty 1
			job 'pixel -- bash -c "await end &"; exits 1 dlm mark --clean; touch end; pixel -- true'; dirty 1`,
			[]string{"is still running"},
		},
		// The daemon keeps the connection open, so the gate finds the end only by polling.
		"but not by one that has ended": {`
			job 'for i in 1 2 3; do
				pixel -q -- sh -c "setsid sh -c \"echo \\\$\\\$ >pid; touch up$i; exec sleep 600\" & until test -e up$i; do sleep 0.05; done; sleep 0.4"
				dlm mark --clean; kill $(cat pid); while test -e /proc/$(cat pid); do sleep 0.05; done
			done; pixel -q -- true; dlm mark --clean'; dirty 0; echo ok`, []string{"ok"}},
		"which can only say --dirty": {`
			job 'exits 2 pixel -- dlm mark --clean; exits 2 pixel -- dlm mark --disable; pixel -- dlm mark --dirty'; dirty 1
			job 'dlm mark --dirty; pixel -q -- sh -c "echo nested: \$DLM_SLOT_DIRTY"'`, []string{"can only say --dirty", "nested: 1"}},
	})
}

func TestMarkRefusals(t *testing.T) {
	runMarkCases(t, map[string]labCase{
		"without slots to mark": {`
			exits 2 dlm mark --clean; exits 2 job 'dlm mark watches --clean'
			dlm pools set plain --size 1
			for hold in other 'plain --pool' 'phones --exclusive'; do exits 2 dlm lock $hold -- dlm mark --clean; done
			exits 2 job 'dlm lock other -- dlm mark --clean'
			hold a --select name=pixel; (. ./a; exits 2 dlm mark --clean); free a; dirty 1`, []string{
			"DLM_LOCK is not set", `no enclosing 'dlm lock' holds "watches"`, `holds no named slots of "plain"`, "'dlm release --clean'",
		}},
		"flags": {`
			job 'for line in "" "--clean --dirty" "--clean --disable" "--clean --why x" "--clean false" --clean=false "a b --clean"; do
				exits 2 dlm mark $line
			done'; dirty 1`, []string{"exactly one of", "--why requires --disable"}},
		"without the control socket": {`
			job 'DLM_HOLD=./none DLM_HELD= exits 70 dlm mark --clean'; dirty 1`, []string{"from this container", "Nothing was marked"}},
		"after the job": {`
			job 'export -p | grep " DLM_" >saved'; (. ./saved; exits 70 dlm mark --clean); dirty 1`, []string{"has exited"}},
	})
}

// A job needs no permission beyond its hold. The server ignores the marks of one that has lost even that.
func TestMarkUnderPermissions(t *testing.T) {
	t.Parallel()
	dir, data := t.TempDir(), t.TempDir()
	const certificates = `set -e; dlm certs ca; dlm certs issue server --host a.example; dlm certs issue ops; dlm certs issue ci`
	if code, out := shell(t, "", dir, certificates); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	_, stop := startServerOn(t, data) // a cluster that is older than its TLS has no permissions
	stop()
	addr, _ := startServerOn(t, data, func(o *grpcserver.Options) {
		o.TLS = serverTLS(filepath.Join(dir, "certs"))
		o.TLS.OperatorCert = filepath.Join(dir, "certs", "ops.crt")
	})
	wantOutput(t, addr, `export C=`+dir+`/certs; export DLM_CA=$C/ca.crt DLM_CERT=$C/ops.crt DLM_KEY=$C/ops.key
		`+withLab+withMarks+`
		printf 'ops operate\nci acquire phones\n' | dlm rights set - --yes
		ci() { DLM_CERT=$C/ci.crt DLM_KEY=$C/ci.key "$@"; }
		exits 76 ci dlm pools disable phones iphone
		ci ios -- dlm mark --disable; disabled iphone
		ci job 'dlm mark --clean; touch marked; await denied; dlm mark --disable' & await marked
		printf 'ops operate\nci acquire other\n' | dlm rights set - --yes; touch denied; wait $! || test $? = 70
		idle; disabled iphone; dirt pixel moto iphone ipad`,
		`disabled slot iphone`, "are not disabled yet", `slot pixel of "phones" may still be in service`)
}
