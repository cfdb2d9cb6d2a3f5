package processtest

import (
	"os"
	"os/exec"
	"testing"
)

// withDetach has what the scripts of these tests share. Each calls `take` from its own shell.
const withDetach = `
cat >lib <<'END'
take() { e=$(dlm lock --detach --ttl 1h "$@") || exit; eval "$e"; }
await() { until "$@"; do sleep 0.02; done; }
work='trap "touch termed; exit" TERM; touch ready; until test -e finish; do sleep 0.02; done; touch done'
END
. ./lib
script() { printf '. ./lib\n%s\n' "$1" >script.sh; }
next() { dlm lock a -q -- "$@"; }
busy() { exits 71 dlm lock a --try -q -- true; }
holder() { pgrep -f "^dlm-detached.* lock .*--label $PWD"; }
`

func runDetachCases(t *testing.T, cases map[string]labCase) {
	for name, c := range cases {
		c.script = withDetach + c.script
		cases[name] = c
	}
	runLabCases(t, cases)
}

func TestDetachedHold(t *testing.T) {
	runDetachCases(t, map[string]labCase{
		"it lasts until the release": {
			`
			take a; echo "held $DLM_LOCK"; dlm check -q; dlm renew >/dev/null; dlm append a file --data x
			dlm lock a -- true; (unset DLM_HELD DLM_HOLD DLM_SESSION; busy); dlm locks a | grep "/$$"
			dlm release; dlm lock a --try -- true; exits 70 dlm release; ulimit -x`,
			[]string{"held a", "reusing it", "released a (token", "has already ended", "unlimited"},
		},
		"or until the script and its work have ended": {
			`
			script 'take a; sh -c "$work" &'
			dash script.sh 2>said; await grep -q 'keeping the lock' said; busy; touch finish; next ls done; dlm history a`,
			[]string{"done", "script.sh"},
		},
		"a release waits for work, but not for filters or older processes": {`
			script 'sleep 600 >/dev/null 2>&1 & older=$!
				take a; exec > >(while read -r line; do echo "> $line"; done)
				sh -c "$work" & await test -e ready
				dlm release | cat; ls done; kill $older'
			bash script.sh >out 2>said & await grep -q 'keeping the lock' said; busy; touch finish; wait $!
			await grep -q done out; cat out`, []string{"> released a", "> done"}},
		"a loss stops the script and its orphans, and nothing older": {`
			script 'sleep 600 >/dev/null 2>&1 & echo $! >older
				take a; (setsid sh -c "$work" &); sleep 600; touch unlocked'
			sh script.sh & await test -e ready; dlm revoke a >/dev/null; next ls termed
			exits 143 wait $!; exits 1 test -e unlocked; kill $(cat older)`, []string{"terminating the script", "termed"}},
		"the watchdog replaces a killed dlm": {`
			script 'take a --label $PWD; sh -c "$work"; touch unlocked'
			sh script.sh & await test -e ready; kill -KILL $(holder); next ls termed
			exits 143 wait $!; exits 1 test -e unlocked`, []string{"dlm has exited: terminating the script", "termed"}},
		"a script that ends leaves the queue": {`
			hold whole --exclusive; script 'take phones --pool; touch ran'
			sh script.sh & queued 1; kill -KILL $!
			until test $(dlm locks phones | grep -c waiting) = 0; do sleep 0.05; done; free whole; exits 1 test -e ran`, []string{""}},
		"an unchecked failure ends the script": {`
			hold whole --exclusive
			for flags in '71 --try' '0 --try -E 0' '2 --no-such-flag' '2 --help' '2 -- true' '2 --disable-on-exit 1'; do
				script 'eval "$(dlm lock phones --pool --detach '"${flags#* }"')"; touch ran'
				exits ${flags%% *} dash script.sh 2>/dev/null
			done; exits 1 test -e ran`, []string{""}},
		"holds follow and overlap each other": {`
			for turn in 1 2 3; do take a; dlm release >/dev/null; done
			take phones --select name=pixel; take b --and c; test $(echo $DLM_HELD | wc -w) = 3
			dlm release phones --clean; dlm release b; dlm lock c --try -- true; dirty 0`, []string{"marked slot pixel as clean"}},
		"slots and marks": {`
			take phones --select name=moto; echo "$DLM_SLOT_NAME: $DLM_SLOT_HOST"; dlm release --disable --why broken; disabled moto
			take a; test -z "${DLM_SLOT_NAME+set}"; exits 2 dlm release --clean; dlm release
			script 'take phones --select name=pixel; dlm mark --clean; kill $$'
			exits 143 sh script.sh; dirty 1`, []string{"moto: rack3", "The lock is still held", "dirty despite"}},
		"a loss spares the dlm of another hold": {`
			script 'trap "dlm release a; dlm release b" EXIT; trap "exit 143" TERM; take a; take b; sh -c "$work"'
			sh script.sh & await test -e ready; dlm revoke a >/dev/null; wait $! || true; dlm lock b --try -- true`, []string{"released b"}},
		"a called script must name it": {`
			take a; script 'dlm release'; exits 2 sh script.sh; sh -c 'dlm release a; :'; chmod +x script.sh
			take a; exits 2 ./script.sh; (exits 2 dlm release); timeout 600 dlm release`, []string{"belongs to the caller of this script"}},
		"a release does not save a script from a loss": {`
			script 'take a --kill-after 1s; trap "dlm release" TERM; sh -c "$work"; sleep 600; touch unlocked'
			sh script.sh & await test -e ready; dlm revoke a >/dev/null; next true
			exits 137 wait $!; exits 1 test -e unlocked`, []string{"terminating the script"}},
		"nor on GitLab, where it frees the lock first": {`
			echo '(eval "$job") </dev/null' >runner
			job='. ./lib; take a; trap "dlm release" TERM; sh -c "$work"; touch unlocked' GITLAB_CI=true bash <runner &
			await test -e ready; dlm revoke a >/dev/null; exits 137 wait $!
			dlm lock a --try -- true; exits 1 test -e unlocked`, []string{"terminating the script"}},
		"a job of another cluster can have the same session": {`
			script 'take a; echo $DLM_SESSION >session; await test -e ready; dlm release'
			sh script.sh & script=$!; await test -s session
			DLM_HELD=1,$(cat session),@other,,0,other,b sh -c "$work" & wait $script; touch finish; wait $!`, []string{"released a"}},
		"a release waits for a coprocess": {`
			script 'take a; coproc sh -c "$work"; await test -e ready; dlm release; ls done'
			bash script.sh 2>said & await grep -q 'keeping the lock' said; busy; touch finish; wait $!`, []string{"done"}},
		"the script leaves the job with its release": {`
			take a 2>said; sh -c "$work" & await test -e ready
			dlm release & await grep -q 'keeping the lock' said; kill $!
			sleep 600 >/dev/null 2>&1 & touch finish; (unset ${!DLM_H@} DLM_SESSION; next true); kill $!`, []string{""}},
		"a release with a redirection does not wait for a filter": {`
			script 'take a; rest() { dlm release a >/dev/null; }; rest | cat; echo done'; dash script.sh`, []string{"done"}},
		"it keeps none of the script's descriptors": {`
			exec 9>file; flock 9; take a; exec 9>&-; flock -n file true; dlm release`, []string{"released a"}},
	})
}

func TestDetachRefuses(t *testing.T) {
	const refused = `refused() { exits 2 "$@" 2>out; grep -e '-- SCRIPT' out; cat out; dlm lock a --try -- true; }` + "\n"
	runDetachCases(t, map[string]labCase{
		"a subshell": {refused + `
			script 'set -o pipefail; take a | cat'; refused bash script.sh
			script '(take a)'; refused bash script.sh
			script 'echo | while read -r line; do take a; done'; export GITLAB_CI=true
			for form in ': | eval "$job"' '(eval "$job") </dev/null'; do
				echo "set -o pipefail; $form; exit" >runner
				job='. ./lib; take a; dlm release' bash <runner
				job='bash script.sh; exit' refused bash <runner; job='. ./script.sh; exit' refused bash <runner
				job='exec bash script.sh' refused bash <runner
			done`, []string{"end with this subshell", "released a"}},
		"a step, but not the script that it calls": {refused + `
			script 'take a; dlm release'; mkdir -p ws@tmp/durable-0a1b; cp script.sh ws@tmp/durable-0a1b
			refused sh -e ws@tmp/durable-0a1b/script.sh
			refused env GITHUB_ACTIONS=true bash script.sh
			GITHUB_ACTIONS=true bash -c 'bash script.sh; true'`, []string{"end with this step", "released a"}},
		"another reader": {
			refused + `
			refused sh -c 'dlm lock a --detach >code'; refused dlm lock a --detach=github
			refused bash -c 'e=$(dlm lock a --detach 2>&1) || { code=$?; echo "$e" >&2; exit $code; }'`,
			[]string{"a shell must read", "unknown runner", "remove 2>&1"},
		},
		"a lock that the script has": {refused + `
			script 'take a'; refused dlm lock a -- sh script.sh`, []string{"already runs under"}},
	})
}

// su and runuser reset the mark. The script exits before dlm has looked at its children.
func TestDetachedHoldKeepsWorkUnderSu(t *testing.T) {
	if _, err := exec.LookPath("runuser"); err != nil || os.Getuid() != 0 {
		t.Skip("skipped: needs root and runuser")
	}
	cases := map[string]labCase{}
	for _, su := range []string{"su root -c", "runuser -u root -- sh -c"} {
		cases[su] = labCase{`
			script 'take a; ` + su + ` "$work" & until test -e ready; do :; done'
			sh script.sh 2>said; await grep -q 'keeping the lock' said; busy
			dlm revoke a >/dev/null; next ls termed`, []string{"termed"}}
	}
	const likeSudo = `env -i SUDO_COMMAND=sh bash -c "ulimit -x hard; exec \"\$@\"" -`
	for name, start := range map[string]string{"runuser": "runuser -u root --", "sudo": likeSudo} {
		// In a process group of its own, because other tests' holds would take sudo's orphan for theirs.
		cases["the orphan of "+name] = labCase{`
			script 'take a; ` + start + ` sh -c "($work) &"; await test -e ready; dlm release; ls done'
			setsid -w sh script.sh 2>said & await grep -q 'keeping the lock' said; touch finish; wait $!`, []string{"done"}}
	}
	cases["an orphan that is newer than the release"] = labCase{`
		echo "until grep -q 'keeping the lock' said; do sleep 0.02; done; ($work) &" >late
		script 'take a; runuser -u root -- sh late & dlm release; ls done'
		sh script.sh 2>said & await test -e ready; sleep 1; busy; touch finish; wait $!`, []string{"done"}}
	runDetachCases(t, cases)
}

// A runner that goes on with further steps after a loss is killed.
func TestLossKillsARunnerThatGoesOn(t *testing.T) {
	runDetachCases(t, map[string]labCase{"": {`
		cp "$(command -v dash)" Runner.Worker
		script 'sh -c "dlm lock a --detach=github --ttl 1h --kill-after 2s; :" >env; sh -c "$work"; sleep 600; touch unlocked'
		./Runner.Worker script.sh & await test -e ready; dlm revoke a >/dev/null; next true
		exits 137 wait $!; exits 1 test -e unlocked; cat env`, []string{"terminating the build", "DLM_LOCK<<"}}})
}
