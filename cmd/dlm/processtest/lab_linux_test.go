package processtest

import (
	"testing"

	"dlm/grpcserver"
)

// withLab is withPhones with more phones, and with versions and hosts.
const withLab = withPhones + `
cat >file <<'END'
pool: phones
slots:
  - {name: pixel, os: android, version: 14, host: rack1, nfc: yes}
  - {name: moto, os: android, version: 9, host: rack3}
  - {name: iphone, os: ios, version: 17.10, host: rack3}
  - {name: ipad, os: ipados, version: 17.5, host: rack3}
END
dlm pools apply file >/dev/null
ios() { dlm lock phones --select os=ios "$@"; }
disabled() { test "$(dlm pools phones | awk '$5 ~ /disabled|draining/ { print $2 }' | xargs)" = "$*"; }
dirt() { test "$(dlm pools phones | awk '$4 == "yes" { print $2 }' | xargs)" = "$*"; }
idle() { until test $(dlm locks phones | grep -c held) = 0; do sleep 0.05; done; }
`

type labCase struct {
	script string
	says   []string
}

func runLabCases(t *testing.T, cases map[string]labCase) {
	t.Parallel()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, withLab+c.script, c.says...)
		})
	}
}

func TestOperatorsSelect(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"a listing": {
			`
			dlm pools disable phones moto ipad >/dev/null
			dlm pools phones --select host=rack3 --select os!=android >out
			dlm pools phones --select host=rack3,os!=android -o json >>out
			exits 1 grep -E 'pixel|moto' out; tr -s ' ' <out`,
			[]string{"phones available 4 2", "\n2 iphone", "\n3 ipad", "phones ipad", `"name": "ipad"`},
		},
		"a broken phone stays out after a drain": {`
			dlm pools disable phones moto --why 'swollen battery'
			for twice in 1 2; do dlm pools disable phones --select host=rack3 --why 'new hub' --wait; done
			disabled moto iphone ipad; dlm pools | tr -s ' ' | grep -c 'phones moto' | grep -x 2
			exits 2 dlm pools enable phones --select host=rack3; exits 2 dlm pools enable phones
			exits 2 dlm pools enable phones iphone moto
			dlm pools enable phones --select host=rack3 --why=; disabled moto iphone ipad
			for twice in 1 2; do dlm pools enable phones --select host=rack3 --why 'new hub'; done
			disabled moto
			dlm pools enable phones --select host=rack3 --all; disabled`, []string{
			"disabled slots moto,iphone,ipad (1 in service", "disabled no slots (1 in service", "drained slots moto,iphone,ipad",
			"say which reason is over", `several reasons for slot moto, such as "swollen battery", "new hub"`,
			"enabled slots iphone,ipad (3 in service", "skipped slot moto, still disabled: swollen battery\n",
			"enabled no slots (3 in service", "enabled slot moto",
		}},
		"a drain without a reason returns no broken phone": {`
			dlm pools disable phones moto
			exits 2 dlm pools disable phones --select host=rack3; disabled moto
			dlm pools disable phones iphone ipad
			exits 2 dlm pools enable phones --why=; disabled moto iphone ipad
			dlm pools enable phones iphone ipad; disabled moto
			dlm pools disable phones --select host=rack3 --why 'new hub '
			dlm pools enable phones --why 'new hub'; disabled moto`, []string{
			"give this drain a reason, or its end would also return slot moto", "first slot moto, and then slots iphone, ipad",
		}},
		"drains overlap, and a phone breaks in them": {`
			hold a --select name=moto
			dlm pools disable phones --select host=rack3 --why hub; dlm pools disable phones --select 'version>=14' --why update
			free a; dlm pools disable phones moto
			dlm pools phones -o json | tr -d ' \n'
			dlm pools enable phones --why hub; disabled pixel moto iphone ipad
			dlm pools enable phones pixel ipad --why update -o json | tr -d ' \n'; disabled moto iphone
			dlm pools enable phones iphone; dlm pools enable phones --all; disabled`, []string{
			`"why":"hub;update"`, `"reasons":[{"why":"hub"`, "enabled no slots", "skipped slot moto, still disabled without a reason",
			"skipped slots pixel,iphone,ipad, still disabled: update", `"changed":["pixel","ipad"],"skipped":[]`, "enabled slot moto",
		}},
		"a pool without names": {`
			dlm pools set gpus --size 2
			for why in fan freeze 3 4; do dlm pools disable gpus 0 1 --why $why; done
			if dlm pools disable gpus 1 --why 5; then false; fi
			exits 71 dlm lock gpus --pool --try -- true
			for why in 3 4; do dlm pools enable gpus --why $why; done
			exits 71 dlm lock gpus --pool --try -- true
			dlm lock gpus --pool -- true 2>log & until test -s log; do sleep 0.1; done; cat log; dlm locks gpus
			dlm pools enable gpus 1 --why fan; dlm pools enable gpus --why freeze; wait $!`, []string{
			`"fan", "freeze", "3" and other reasons`,
			"too many reasons for slot 1", `can use are in service; disabled for "fan", "freeze"`, `disabled for "fan", "freeze")`,
			`more slot in service; disabled for "fan", "freeze"`, "enabled slot 1 (", "skipped slot 0, still disabled: fan",
		}},
		"nothing to do leaves slot 0 alone": {
			`
			for twice in 1 2; do dlm pools disable phones --select os=ios --why update -o json | tr -d ' \n'; done; disabled iphone
			dlm pools disable phones pixel; dlm pools enable phones --select os=ipados --all; disabled pixel iphone`,
			[]string{`"changed":["iphone"],"skipped":[]`, `"changed":[],"skipped":[{"slot":2,"name":"iphone"`},
		},
		"the wait covers skipped slots": {
			`
			hold a --select name=moto; dlm pools disable phones moto --why hub
			exits 71 answered dlm pools disable phones --wait 0 --select host=rack3 --why hub
			dlm pools disable --wait 5m phones --select host=rack3 --why hub & free a; wait $!`,
			[]string{"holds slot moto", "drained slots moto,iphone,ipad"},
		},
		"all names are printed": {`
			seq -f '  - {name: tab-%g, os: tab}' 200 >>file; dlm pools apply file >/dev/null
			names=$(seq -s, -f tab-%g 200)
			dlm pools disable phones --select os=tab | grep -F "disabled slots $names ("
			dlm pools enable phones --select os=tab --all | grep -F "enabled slots $names ("`, []string{"204 in service"}},
		"mistakes": {
			`
			dlm pools set plain --size 2
			for verb in '' disable 'enable --all'; do
				exits 73 dlm pools $verb phones --select os=beos
				exits 2 dlm pools $verb plain --select os=ios
				exits 2 dlm pools $verb phones --select ''
				exits 2 dlm pools $verb --select os=ios
			done
			exits 2 dlm pools disable phones pixel --select os=ios
			exits 2 dlm pools enable phones pixel --why x --all
			exits 2 dlm pools phones --select os=ios --inventory
			exits 2 dlm pools phones --select os=android,version>=13; disabled`,
			[]string{`no slot of the pool "phones" matches "os=beos"`, "needs named slots", "the selector is empty", "redirection"},
		},
	})
}

func TestOlderClusterKeepsOneReason(t *testing.T) {
	t.Parallel()
	addr, _ := startServerOn(t, t.TempDir(), func(o *grpcserver.Options) { o.CompatibleWith = "0.11" })
	wantOutput(t, addr, withLab+`
		dlm pools disable phones moto --why battery
		dlm pools disable phones --select host=rack3 --why hub
		exits 2 dlm pools enable phones --select host=rack3
		if dlm pools enable phones --why hub || dlm pools enable phones moto --why hub; then false; fi
		disabled moto iphone ipad
		dlm pools enable phones iphone; dlm pools enable phones --select host=rack3 --why hub; disabled moto
		dlm pools enable phones --select host=rack3 --all; disabled
		ios -- sh -c 'dlm pools disable phones iphone --why hub; dlm mark --disable --why screen' 2>out
		exits 1 grep 'as the job has asked' out; cat out`,
		"or return to it. Unless the fault is gone, run: dlm pools disable --why screen -- phones iphone",
		"disabled slots iphone,ipad (", "skipped slot moto, still disabled: battery", "until all servers run 0.12",
		"enabled slot iphone", "enabled slot ipad", "enabled slot moto")
}

func TestShortageIsReported(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"while other slots are free": {`
			dlm pools disable phones iphone ipad
			apple() { dlm lock phones --select 'version>=17' "$@" -- true; }
			apple 2>log & queued 1; apple -q & queued 2
			until test -s log; do sleep 0.1; done
			{ dlm pools; dlm pools phones; dlm locks; dlm locks phones; exits 71 apple --try; dlm pools disable phones moto; } >>log 2>&1
			exits 1 grep revoke log; tr -s ' ' <log; dlm pools -o json | tr -d ' \n'
			pixel --try -- true; dlm pools enable phones ipad; wait; dlm pools | tr -s ' '`, []string{
			"phones blocked 4 2", "phones 2 1 slot with version>=17 0 slots iphone,ipad\n",
			"more slot in service; disabled: slots iphone,ipad)\n", "too few of the slots that it can use are in service\n",
			"selects version>=17, too few in service", "it needs 1 slot with version>=17 (0 in service); disabled: slots iphone,ipad",
			"2 waiters for 1 slot with version>=17", `"disabled":[2,3],"disabled_names":["iphone","ipad"]`, "phones available",
		}},
		"with the reasons, also beyond the listed shortages": {`
			dlm pools disable phones iphone --why 'new hub'; dlm pools disable phones moto --why battery
			for n in $(seq 8); do dlm lock phones --select os=ios,x!=$n -q -- true & queued $n; done
			ios -- true 2>log & until test -s log; do sleep 0.1; done
			cat log; dlm locks phones | grep 'os=ios (0'; exits 71 ios --try -- true
			dlm pools enable phones --why 'new hub'; wait`, []string{
			`disabled: slot iphone for "new hub")`, `(0 in service); disabled: slot iphone for "new hub"`,
			`that it can use are in service; disabled for "new hub"` + "\n",
		}},
		"in a full or paused pool": {`
			dlm pools disable phones moto iphone ipad; hold a --pool; ios -q -- true & queued 1
			dlm pools | tr -s ' ' >full; dlm pools disable phones pixel; dlm pools | tr -s ' ' >paused
			for state in full paused; do grep "^phones $state" $state; grep 'os=ios 0 slot iphone' $state; done
			dlm pools enable phones iphone; wait`, []string{"phones paused"}},
	})
}

func TestComparisons(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"on the server, nested, and for operators": {`
			dlm lock phones --select 'os=android,version<13' -- printenv DLM_SLOT_NAME
			dlm lock phones --pool --weight 4 -- dlm lock phones -q --select 'version>=17.6' -- printenv DLM_SLOT_NAME
			exits 2 pixel -- dlm lock phones --select 'version>=15' -- true
			exits 2 pixel -- dlm lock phones --select 'version>=14.0' --separate -- true
			exits 2 dlm lock phones --select 'version<=13' -- true
			dlm pools disable phones --select 'version>=14,version<17.10'`, []string{"moto\niphone\n", "disabled slots pixel,ipad"}},
	})
}

func TestApplyUnderAnExclusiveHold(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"it waits for running jobs, and stops grants": {`
			dlm pools disable phones moto --why 'swollen battery'; hold a --select os=ios
			sed -i s/rack3/rack4/ file; exits 71 dlm pools apply file
			dlm lock phones --exclusive --wait 10m -- dlm pools apply file & queued 1
			exits 71 pixel --try -- true
			free a --clean; wait $!; disabled moto; dirt pixel moto iphone ipad
			sed -i /ipad/d file; exits 71 dlm lock phones --exclusive -- dlm pools apply file --prune
			dlm pools`, []string{"0 added, 3 changed", "swollen battery"}},
	})
}

func TestSeparateHold(t *testing.T) {
	runLabCases(t, map[string]labCase{
		"its variables replace the outer ones": {`
			pixel -- bash -ec 'outer="$DLM_SESSION $DLM_TOKEN"
				dlm lock phones --select os=ios --separate -- sh -c "echo \$DLM_SLOT_NAME \$DLM_SLOTS \${DLM_SLOT_NFC-unset} \${DLM_SLOT_0_NFC-unset}
					echo $outer \$DLM_SESSION \$DLM_TOKEN | xargs -n1 | sort -u | wc -l; dlm renew >/dev/null"
				dlm locks phones | grep -c held' | xargs
			ios --separate -- echo without an enclosing hold`, []string{"iphone 2 unset unset 4 1", "without an"}},
		"three levels": {
			`
			third() { pixel -- dlm lock phones --select os=ios --separate -- dlm lock phones "$@"; }
			third --select os=ipados --separate -- dlm locks phones | grep -c held
			third --pool -- printenv DLM_SLOT_NAME
			exits 2 third --select os=android --separate -- true
			exits 2 third --select host=rack3 --separate -- true
			exits 2 pixel -- dlm lock other -- dlm lock phones --select nfc=yes --separate -- true`,
			[]string{"3\n", "\niphone\n", `has slot pixel, and "os=android" matches`, `has slot iphone, and "host=rack3" matches`},
		},
		"it never waits for its own job": {
			`
			exits 2 dlm lock phones --exclusive -- dlm lock phones --select os=ios --separate -- true
			exits 2 dlm lock phones --select os=android --weight 2 -- dlm lock phones --select name=pixel -- \
				dlm lock phones --select host=rack3 --separate -- true
			exits 2 pixel -- dlm lock phones --pool --separate -- true
			hold a --select os=ios; . ./a; exits 2 ios --separate -- true`,
			[]string{"has no named slots", "has slot moto", "requires a --select", "has slot iphone"},
		},
		"refusals name the flag": {`
			refused() { exits "$@" 2>out; grep -e --separate out; }
			refused 2 pixel -- dlm lock phones --select os=ios -- true
			refused 71 pixel -- dlm lock phones --select host=rack3 --weight 2 -- true
			refused 2 pixel -- dlm lock phones --select os=ios --disable-on-exit 1 -- true
			refused 71 pixel -- dlm acquire phones --ttl 30s --select os=ios; exits 1 grep 'no need' out`, []string{"a hold of its own"}},
		"it disables only its own slot": {`
			exits 99 pixel -- dlm lock phones --select os=ios --separate --disable-on-exit 99 -- sh -c 'exit 99'; disabled iphone
			exits 71 pixel -- dlm lock phones --select os=ios --separate --try -- true`, []string{`disabled slot iphone`}},
		"a deadlock with a waiter for the whole pool": {`
			pixel -- sh -c 'touch held; until test -e go; do sleep 0.05; done
				dlm lock phones --select os=ios --separate -- echo both' 2>log & job=$!
			until test -e held; do sleep 0.05; done
			dlm lock phones --exclusive -q --label whole -- true & queued 1; touch go
			until grep -q deadlock log && grep -q 'behind whole' log; do sleep 0.05; done
			cat log; exits 1 grep 'dlm release' log
			dlm locks --deadlock
			kill $!; wait $job`, []string{"may be a deadlock", ": behind whole", "queued behind whole", "both"}},
		"a loss or a signal": {`
			both() { pixel -- bash -c 'export OUTER=$DLM_TOKEN PID=$PPID; exec dlm lock phones --select os=ios --separate -- "$@"' - \
				sh -c "trap 'exit 0' TERM; dlm mark --clean; $1; while :; do sleep 0.05; done"; }
			clean() { idle; dirt pixel moto iphone ipad; pixel -- dlm mark --clean; ios -- dlm mark --clean; }
			pixel -- dlm mark --clean; ios -- dlm mark --clean
			exits 70 both 'dlm revoke phones --token $DLM_TOKEN'; clean
			exits 70 both 'dlm revoke phones --token $OUTER'; clean
			both 'kill $PID'; clean`, []string{"lost, the command was terminated"}},
	})
}

// A stopped watchdog keeps dlm between the end of its job and the release for a second. A round counts
// only if dlm was still there when it got the signal.
func TestLateSignalLeavesSlotDirty(t *testing.T) {
	cases := map[string]labCase{}
	for _, signal := range []string{"TERM", "INT", "HUP", "QUIT"} {
		cases[signal] = labCase{`
			state() { cut -d' ' -f3 /proc/$1/stat 2>/dev/null; }
			job='dlm mark --clean; read -r _ _ _ _ watchdog _ </proc/$$/stat; kill -STOP $watchdog; echo $$ $watchdog >new; mv new pids'
			for counts in $(yes no | head -20); do
				rm -f pids; env --default-signal dlm lock phones --select name=pixel -- sh -c "$job" &
				until test -e pids; do sleep 0.02; done; read -r child watchdog <pids
				while test -e /proc/$child; do sleep 0.02; done; sleep 0.2
				if kill -` + signal + ` $! && test "$(state $watchdog)" = T; then counts=yes; fi
				wait $! || test $counts = no
				if test $counts = yes; then dirty 1; echo counted; break; fi
			done`, []string{"counted"}}
	}
	runLabCases(t, cases)
}
