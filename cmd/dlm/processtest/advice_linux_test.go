package processtest

import (
	"strings"
	"testing"
)

// Each script gets advice, lets the lock pass to a healthy holder, and then follows the advice.
func TestLateAdviceSparesOtherHolds(t *testing.T) {
	t.Parallel()
	// The reads behind a revocation's advice give up on a slow machine, so the test tries again.
	const preamble = `set -e
		take() { eval "$(dlm acquire --ttl 1h --export "$@")"; }
		follow() { eval "$(grep '^  dlm ' said)"; }
		advised() { until "$@" >said 2>&1; grep '^  dlm ' said; do dlm revoke --all --now -- "$name" || true; take -- "$name"; done; }
	`
	for name, c := range map[string]struct{ script, says string }{
		"revoke": {`
			name=a; take a; advised dlm revoke a; dlm release || true
			take a; exits 73 follow; dlm check`, "dlm revoke a --token "},
		"revoke, in time and twice": {`
			name="-it's \$(odd)"; take -- "$name"; advised dlm revoke -- "$name"
			follow; take --try -- "$name"; exits 73 follow; dlm check`, "--now -- '-it'"},
		"revoke a session": {`
			revoke() { dlm revoke --session $DLM_SESSION; }
			name=a; take a; advised revoke
			follow; take a --try; follow || true; dlm check`, "dlm revoke --session "},
		"release after a renewal": {`
			take a; dlm revoke a --token $DLM_TOKEN; exits 70 dlm renew 2>said; cat said
			exits 70 follow; take a --try; exits 70 follow; dlm check`, "dlm release a --token "},
		"release after an append under a second lock": {`
			take a; token=$(dlm acquire b --session $DLM_SESSION | awk '/^token/ { print $2 }')
			dlm revoke b --token $token
			exits 70 dlm append b log --session $DLM_SESSION --token $token --data x 2>said; cat said
			exits 70 follow; dlm lock b --try -- true; dlm check`, "dlm release b --token "},
		"release of a revoked second lock by its name": {`
			take a; dlm acquire b --session $DLM_SESSION; dlm revoke b --why stuck
			exits 70 dlm release b; dlm lock b --try -- true; dlm check`, "revoked it: stuck\nThe revocation is acknowledged"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, preamble+c.script, c.says, "yes: token")
		})
	}
}

// A script that waits in dlm lock never learns of a revocation, so the advice names its waiting process.
func TestAdviceEndsADeadlockOfScripts(t *testing.T) {
	t.Parallel()
	for wait, waiters := range map[string]string{
		"dlm lock $2 -q -- true":                "2",
		"dlm acquire $2 --session $DLM_SESSION": "4", // with the placeholders
	} {
		t.Run(wait, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			code, out := shell(t, addr, t.TempDir(), `
				cat >script <<-'END'
					eval "$(dlm acquire $1 --ttl 1h --export)"; trap 'dlm release' EXIT
					touch $1; until test -e $2; do sleep 0.02; done
					`+wait+` && touch done
				END
				bash script a b >/dev/null 2>&1 & bash script b a >/dev/null 2>&1 &
				until test "$(dlm locks | grep -c waiting)" = `+waiters+`; do sleep 0.05; done
				dlm locks --deadlock 2>said; cat said
				eval "$(grep -o "dlm revoke [ab] --token [0-9]*" said)"
				for pid in $(sed -n 's|^Then also stop .*/||p' said); do kill $pid; done
				wait; test -e done`)
			if code != 0 || !strings.Contains(out, `waits for "a", held by dlm acquire `) {
				t.Errorf("exit code %d:\n%s", code, out)
			}
			if strings.Contains(out, "also stop") != strings.HasPrefix(wait, "dlm lock") {
				t.Errorf("the advice must name a process to stop only if the revocation is not enough:\n%s", out)
			}
			if strings.Contains(out, "placeholder") || strings.Contains(out, "under session") {
				t.Errorf("the report shows how dlm keeps track of scripts:\n%s", out)
			}
		})
	}
}

func TestOnlyATerminalHearsOfNoDeadlock(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	if got := atTerminal(t, addr, "dlm locks --deadlock"); got.code != 0 || !strings.Contains(got.terminal, "found no deadlock") {
		t.Errorf("exit code %d:\n%s", got.code, got.terminal)
	}
	if code, out := shell(t, addr, t.TempDir(), "dlm locks --deadlock"); code != 0 || out != "" {
		t.Errorf("exit code %d, and cron would mail:\n%s", code, out)
	}
}
