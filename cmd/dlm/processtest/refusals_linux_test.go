package processtest

import "testing"

// runScripts runs each script against a server of its own, and expects its text in the output.
func runScripts(t *testing.T, prelude string, cases map[string][2]string) {
	t.Parallel()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, "set -e\n"+prelude+c[0], c[1])
		})
	}
}

func TestOmittedWordChangesNothing(t *testing.T) {
	const prelude = `take() { eval "$(dlm acquire "$@" --ttl 1h --export)"; }
		`
	runScripts(t, prelude, map[string][2]string{
		"acquire without --ttl": {`exits 2 dlm acquire a; dlm lock a --try -- true`, "missing --ttl"},
		"a command before --": {
			`exits 2 dlm lock deploy --ttl 1m ssh host -- touch ran; test ! -e ran`,
			" lock deploy --ttl 1m -- ssh host -- touch ran\nIf it names a further lock, write:\n" +
				"  dlm --connect-timeout 1m lock deploy --ttl 1m --and ssh --and host -- touch ran\n",
		},
		"--and under an enclosing hold": {
			`dlm lock --ttl 1h -- -a -- dlm lock c --and -b --and -a --linger 0 -- sh -c 'dlm locks -o json | grep -c \"token\"'`, "3\n",
		},
		"revoke --now": {
			`take a; exits 2 dlm revoke a --now; dlm check; dlm revoke a --now --all; exits 70 dlm check`, "--token TOKEN",
		},
		"revoke with several holders": {`
			take a --shared; first=$DLM_TOKEN; take a --shared
			exits 2 dlm revoke a; dlm check a $first; dlm check
			dlm revoke a --token $first; exits 2 dlm revoke a; dlm check
			dlm revoke a --all; exits 70 dlm check`, "several holders"},
		"revoke with a sole holder": {`take a --permits 3; dlm revoke a; exits 70 dlm check`, "revoked a"},
		"--all with a token":        {`exits 2 dlm revoke a --all --token 7`, "cannot be combined"},
	})
}

func TestLockDoesNotWaitForItsOwnScript(t *testing.T) {
	const prelude = `take() { eval "$(dlm acquire "$@" --ttl 1h --export)"; }
		stranger() { env -u DLM_SESSION dlm lock "$@" >/dev/null 2>&1; }
		queued() { until dlm locks $1 | grep -q waiting; do kill -0 $!; sleep 0.05; done; }
		refused() { exits 2 dlm lock "$@" --wait 30s -q -- touch ran; test ! -e ran; dlm check; }
		echo '{pool: phones, slots: [{name: a}, {name: b}]}' | dlm pools apply - >/dev/null
		`
	const says = "would wait for its own script"
	runScripts(t, prelude, map[string][2]string{
		"an exclusive hold":    {`take a; refused a; refused a --shared; exits 71 dlm lock a --try -- true`, says},
		"without a time limit": {`take a; exits 2 timeout 2m dlm lock a -- true`, says},
		"one of several":       {`take b; refused a --and b`, says},
		"under another lock":   {`take a; refused b -- dlm lock c -- dlm lock a`, says},
		"an earlier hold":      {`take a; dlm acquire b --session $DLM_SESSION; refused b`, says},
		"a shared hold":        {`take a --shared; dlm lock a --shared -- true; refused a`, says},
		"behind a writer":      {`take a --shared; stranger a -- true & queued a; refused a --shared; dlm release; wait`, says},
		"a named slot":         {`take phones --select name=a; dlm lock phones --pool -- true; refused phones --select name=a`, says},
		"behind a claim": {`
			take phones --select name=a; stranger phones --pool --weight 2 -- true & queued phones
			refused phones --select name=b; dlm release; wait`, says},
		"others can make room": {`
			take a --permits 2; other=$DLM_SESSION; take a --permits 2; refused a --permits 2 --weight 2
			dlm lock a --permits 2 -- echo ran & queued a
			env -u DLM_TOKEN dlm release a --session $other; wait $!`, "ran\n"},
		"after the release": {`take a; dlm release; dlm lock a -- echo ran`, "ran\n"},
	})
}
