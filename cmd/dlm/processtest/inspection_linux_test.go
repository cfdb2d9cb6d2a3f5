package processtest

import (
	"strings"
	"testing"
)

func TestLabelNamesTheCommand(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -e
		dlm lock a -- /bin/sh -c 'dlm locks a -o json >json; dlm locks a >table; echo $(uname -n)/$PPID >id'
		grep -F "\"label\": \"sh $(cat id)\"" json
		grep -F "\"value\": \"$(cat id)\"" json
		grep "  sh $(cat id)\$" table
		dlm limits set text-bytes 1 >/dev/null
		dlm lock a -- echo ran`, "ran\n")
}

func TestSlotsOfCommands(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -e -o pipefail
		dlm acquire gpus --permits 4 --ttl 10m -o json | tr -d ' \n'; echo
		dlm lock gpus --permits 4 --weight 2 -- sh -c '
			echo "outer $DLM_SLOTS"
			dlm locks gpus
			dlm lock other -- sh -c "echo other \${DLM_SLOTS-unset}"
			dlm lock gpus -q --permits 4 -- sh -c "echo first \$DLM_SLOTS; touch in; until test -e go; do sleep 0.02; done" &
			until test -e in; do sleep 0.02; done
			dlm lock gpus -q --permits 4 -- sh -c "echo second \$DLM_SLOTS"
			touch go; wait'
		dlm history gpus; dlm history gpus -o json | tr -d ' \n'; echo
		eval "$(dlm acquire ids --permits 4 --weight 3 --ttl 10m --export)"; echo "script $DLM_SLOTS"
		dlm locks ids -o json | tr -d ' \n'; echo
		eval "$(dlm change --exclusive --export)"; echo "upgraded ${DLM_SLOTS-unset}"`,
		`"slots":[0]`, "outer 1,2\n", "shared 2/4 (slots 1,2)", "other unset\n", "first 1\nsecond 2\n",
		"shared (slots 1,2)", `"slots":[1,2]`, "script 0,1,2\n", `"slots":[0,1,2]`, "upgraded unset\n")
}

func TestDeadlockOfNestedCommands(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `
		both() { exec dlm lock $1 -- sh -c "touch $1; until test -e $2; do sleep 0.02; done; dlm lock $2 -q -- true"; }
		both a b & first=$!
		both b a & second=$!
		until test "$(dlm locks | grep -c waiting)" = 2; do sleep 0.05; done
		dlm locks --deadlock -o json 2>said; echo "exit $?"
		cat said; eval "$(grep -o "dlm revoke [ab] --token [0-9]*" said)"
		wait $first; one=$?; wait $second; echo "together $((one + $?))"
		dlm locks --deadlock -o json`,
		`"deadlock": true`, `"blocker_token": `, "exit 1\n", "deadlock:", `waits for "a"`, `waits for "b"`, "together 70\n", `"cycle": []`)
}

func TestHistoryIsLimited(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `
		for status in 3 4 5; do dlm lock job -- sh -c "exit $status"; done
		statuses() { dlm history job -o json "$@" >json || echo "exit $?"; grep exit_status json | tr -dc 0-9; }
		sleep 0.01; echo "last $(statuses -n 2), recent $(statuses --since 1h), none $(statuses --since 1ms)."
		exits 2 dlm history --nonblock; exits 2 dlm history -c x; exits 2 dlm lock -c x`,
		"last 54, recent 543, none .", "unknown flag: --nonblock", "unknown shorthand flag: 'c'", "the equivalent is -- sh -c")
}

func TestOwnerReadsExactlyItsLock(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `set -e
		dlm rights token admin --file admin; dlm rights token cron --file cron
		printf 'admin operate\nadmin acquire *\ncron acquire nightly\n' >rights
		dlm rights set rights --keep-tokens --yes; export DLM_TOKEN_FILE=admin
		dlm lock nightly-payroll -- true; dlm acquire nightly-payroll --ttl 5m >/dev/null
		export DLM_TOKEN_FILE=cron; dlm lock nightly -- true
		names() { dlm "$1" nightly -o json >json || echo "exit $?"; grep '"lock"' json | tr -d ' \n'; }
		echo "free: $(names locks);"; dlm acquire nightly --ttl 5m >/dev/null
		echo "held: $(names locks);"; echo "ended: $(names history);"
		dlm locks night || echo "denied $?"`,
		"free: ;", `held: "lock":"nightly",;`, `ended: "lock":"nightly",;`, "denied 76")
}

func TestLocksFitATerminal(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	got := atTerminal(t, addr, `stty cols 80 <&2; dlm acquire reports/nightly --ttl 1h >/dev/null; dlm locks; dlm locks >&2`)
	if !strings.HasPrefix(got.stdout, "LOCK  ") || strings.Count(got.stdout, "\n") != 2 {
		t.Errorf("a pipe gets no table:\n%s", got.stdout)
	}
	if !strings.HasPrefix(got.terminal, "reports/nightly\n  held ") {
		t.Errorf("a terminal gets no blocks:\n%s", got.terminal)
	}
}
