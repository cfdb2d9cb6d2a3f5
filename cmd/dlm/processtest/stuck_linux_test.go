package processtest

import "testing"

// The script holds a and b, and another one holds busy. The leases outlast the test, so only a
// notification can end a wait.
const withTwoLocks = `set -e
trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
dlm acquire busy --ttl 1h --export >other
eval "$(dlm acquire a --ttl 1h --export)"
more() { dlm acquire --session $DLM_SESSION "$@"; }
lists() { dlm locks $1 | grep "$2"; }
queued() { until test "$(lists busy waiting | wc -l)" = 2; do kill -0 $!; sleep 0.05; done; }
more b
# On a slow machine, a limit can expire during the command that sets it.
limit() { dlm renew b --hold-limit $1s || { more b; limit $(($1 * 2)); }; }
`

func TestScriptIsToldOfRevocations(t *testing.T) {
	t.Parallel()
	const revoked = "an operator revoked it: stuck"
	const expired = `warning: lock "b" is no longer held`
	for name, c := range map[string]struct {
		script string
		says   []string
	}{
		"before an acquire": {`
			dlm revoke b --why stuck
			for lock in free a b; do exits 70 more $lock --try; done
			exits 70 more busy 2>said
			exits 1 lists free held; exits 1 lists busy waiting
			lists a held; lists b revoked
			exits 70 $(grep -o 'dlm release b --token .*' said)
			more free`, []string{`lock "b" (token`, revoked, "The revocation is acknowledged"}},
		"during a wait that a renewal has restarted": {`
			more busy & queued
			lists busy placeholder
			dlm renew; queued
			dlm revoke b --why stuck
			exits 70 wait $!
			exits 1 lists busy waiting; lists b revoked`, []string{revoked}},
		"together with the grant": {`
			dlm acquire busy --session $DLM_SESSION & queued
			kill -STOP $!
			(. ./other; dlm release)
			dlm revoke a --all --now --why stuck
			kill -CONT $!
			exits 70 wait $!
			exits 1 lists busy 'held\|waiting'`, []string{revoked}},
		"before a renewal": {`
			dlm revoke b --why stuck
			exits 70 dlm renew --hold-limit 30m
			lists a '(limit)'; lists b revoked
			dlm renew a; dlm check
			exits 70 dlm release b
			dlm renew`, []string{`lock "b" (token`, revoked}},
		"of several locks": {`
			dlm revoke a; dlm revoke b --all --now --why stuck
			exits 70 dlm renew`, []string{`lock "a" (token`, `lock "b" (token`, revoked, "for each"}},
		"but only warned of a hold limit during a wait": {`
			limit 3
			more busy & queued
			while lists b '^b  *held'; do sleep 0.1; done
			(. ./other; dlm release)
			wait $!`, []string{expired}},
		"but only warned of an earlier hold limit": {`
			limit 1
			while lists b '^b  *held'; do sleep 0.1; done
			dlm renew 2>said; grep warning said
			more free 2>said; cat said
			more b 2>said; exits 1 grep warning said`, []string{expired}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, withTwoLocks+c.script, c.says...)
		})
	}
}

func TestDeadlockWithADistantDeadline(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, `
		both() { exec dlm lock $1 -- sh -c "touch $1; until test -e $2; do sleep 0.02; done; dlm lock $2 --wait 2h -q -- true"; }
		both a b & first=$!
		both b a & second=$!
		until test "$(dlm locks | grep -c waiting)" = 2; do sleep 0.05; done
		dlm locks --deadlock -o json 2>said; echo "exit $?"
		cat said; eval "$(grep -o "dlm revoke [ab] --token [0-9]*" said || echo kill $first $second)"
		wait $first; one=$?; wait $second; echo "together $((one + $?))"`,
		`"deadlock": false`, `"ends_in_seconds": `, "exit 0\n", "expires in 1h5", "together 70\n")
}
