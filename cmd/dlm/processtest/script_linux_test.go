package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/test/kit/testsize"
)

// Each script runs in a shell with dlm, in a directory and on a server of its own. It must exit with the code and print
// every one of the texts.
func TestScripts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, script string
		code         int
		says         []string
	}{
		{
			"acquire, use, release", `
			set -e
			eval "$(dlm acquire "it's mine" --ttl 1m --export)"
			dlm check
			dlm renew
			echo one | dlm append "it's mine" log
			dlm append "it's mine" log --data two -o json
			dlm cat log
			dlm rm log
			dlm release
			dlm locks; dlm sessions`,
			0,
			[]string{"yes: token ", "ends in", `"offset": 4`, "one\ntwo", "released it's mine", "closed session"},
		},
		{
			"the lock is kept between the commands", `
			eval "$(dlm acquire a --ttl 1m --export)"
			dlm acquire a --ttl 30s --try`,
			71,
			[]string{`the lock is not free: held by "dlm acquire`},
		},
		{
			"two locks in one session", `
			set -e
			eval "$(dlm acquire a --ttl 1m --export)"
			dlm acquire b --session "$DLM_SESSION" -o json
			dlm sessions
			dlm renew c || echo "renew $?"
			dlm release b
			dlm check
			dlm release`,
			0,
			[]string{`"lock": "b"`, "open   2 ", "does not hold \"c\"\nTo find out why", "renew 70", "released b", "yes: token", "and closed session"},
		},
		{
			"a released lock is lost", `
			eval "$(dlm acquire a --ttl 1m --export)"
			dlm release
			dlm check; echo "check $?"
			dlm renew; echo "renew $?"
			dlm append a f --data x; echo "append $?"
			dlm files
			dlm release`,
			70,
			[]string{"nobody holds a", "check 70", "the session was closed", "renew 70", "append 70"},
		},
		{
			"the TTL ends it", `
			for ttl in 2s 4s 8s 16s 32s; do # until one outlasts the acquire
				e=$(dlm acquire a --ttl $ttl --export 2>/dev/null) && break
			done
			eval "$e" || exit 1
			env -u DLM_SESSION dlm lock a -- true || exit 1
			dlm renew; echo "renew $?"
			dlm append a f --data x`,
			70,
			[]string{"the session expired", "renew 70"},
		},
		{
			"renewing keeps it", `
			set -e
			eval "$(dlm acquire a --ttl 20s --export)"
			for i in 1 2 3; do sleep 7; dlm renew -o json >/dev/null; done
			dlm check`,
			0,
			[]string{"yes: token"},
		},
		{
			"a hold limit", `
			eval "$(dlm acquire a --ttl 1h --hold-limit 10m --export)"
			dlm renew
			dlm renew --hold-limit 1s
			env -u DLM_SESSION dlm lock a -- true || exit 1
			dlm renew`,
			70,
			[]string{"(hold limit)", "its hold limit expired"},
		},
		{
			"a lock-delay follows a hold limit", `
			for limit in 2s 4s 8s 16s 32s; do # until one outlasts the command's start
				dlm lock a$limit --try --hold-limit $limit --lock-delay 10m -- sh -c '>ran; exec sleep 600'; code=$?
				test -e ran && break
			done
			echo "first $code"
			dlm lock a$limit --try -- true`,
			71,
			[]string{"first 70", "lock-delay"},
		},
		{
			"revoked: the next holder waits for the release", `
			eval "$(dlm acquire a --ttl 1m --export)"
			dlm revoke a --why "call Ann"
			dlm renew; echo "renew $?"
			dlm append a f --data x; echo "append $?"
			dlm check; echo "check $?"
			(env -u DLM_TOKEN dlm acquire a --ttl 30s --try) ; echo "try $?"
			dlm release; echo "release $?"
			env -u DLM_SESSION dlm lock a --wait 20s -- echo next`,
			0,
			[]string{"waits up to", "revoked it: call Ann", "then run:\n  dlm release a --token ", "renew 70", "append 70", "check 70", "(revoked, but not yet released)", "try 71", "release 70", "the next holder can proceed", "next\n"},
		},
		{
			"revoked now", `
			eval "$(dlm acquire a --ttl 1m --export)"
			dlm revoke a --token "$DLM_TOKEN" --now -o json
			dlm acquire a --ttl 30s --try -o json || exit 1
			dlm renew`,
			70,
			[]string{`"blocked_seconds": 0`, `"token"`, "revoked it"},
		},
		{
			"a session is revoked", `
			eval "$(dlm acquire a --ttl 1m --export)"
			dlm revoke --session "$DLM_SESSION" --why replaced
			dlm renew; echo "renew $?"
			dlm release; echo "release $?"
			dlm sessions`,
			0,
			[]string{"revoked session", "revoked the session: replaced", "renew 70", "release 70"},
		},
		{
			"under dlm lock", `
			dlm lock a --hold-limit 1m -- sh -c '
				set -e
				echo one | dlm append a log
				dlm append a log --data two
				dlm append other log2 --data three
				dlm renew
				dlm renew --hold-limit 5m -o json
				dlm check
				dlm cat log; echo
				dlm rm log
				dlm release || echo "release $?"
				dlm acquire b --session "$DLM_SESSION" || echo "acquire $?"
				DLM_TOKEN=1 dlm append a log --data no || echo "append $?"'`,
			0,
			[]string{"4 bytes at offset 0 of log", "ends in  ", `"lease_seconds": `, "yes: token", "one\ntwo\n", "belongs to the enclosing 'dlm lock'", "release 2", "acquire 2", "append 70"},
		},
		{
			"nested locks", `
			dlm lock a -- sh -c '
				eval "$(dlm acquire b --ttl 1m --export)"
				dlm append b log --data x && dlm release'
			dlm lock a -- dlm acquire a --ttl 30s; echo "acquire $?"
			dlm lock a -- dlm lock a --wait 1m -- dlm lock a -- sh -c 'dlm append a log --data y; test $? = 1 || exit 9; dlm cat log2 || dlm lock b -- dlm append a log2 --data z'`,
			0,
			[]string{"released b", "already held by the enclosing 'dlm lock'", "acquire 71", "held by the enclosing 'dlm lock'; reusing it", "1 bytes at offset 0 of log2"},
		},
		{
			"nested locks side by side exclude each other", `
			dlm lock a -- sh -c '
				for i in 1 2 3; do dlm lock a -q -- sh -c "mkdir inside || touch overlap; until test -e go; do sleep 0.02; done; rmdir inside; echo one" & done
				until test -d inside; do sleep 0.02; done
				dlm lock a --try -- echo both || echo "try $?"
				dlm lock a --wait 10ms -q -- echo both || echo "wait $?"
				touch go; wait'
				test ! -e overlap || exit
			dlm lock s --shared -- dlm lock s --shared -q -- echo together
			dlm lock s --shared -- dlm lock s -- echo both; echo "alone $?"`,
			0,
			[]string{"try 71", "wait 71", "one\none\none\n", "together\n", "alone 71"},
		},
		{
			"what a dlm lock has left behind takes locks of its own", `
			dlm lock a -- env | grep ^DLM_ >e
			env $(cat e) dlm lock a -- echo later
			env $(cat e) dlm acquire a --ttl 30s -o json`,
			0,
			[]string{"later\n", `"lock": "a"`},
		},
		{
			"the other lock of a session", `
			set -e -o pipefail
			eval "$(dlm acquire one --ttl 1m --export)"; first=$DLM_TOKEN
			eval "$(dlm acquire two --session "$DLM_SESSION" --export)"
			dlm append one f --data x -o json | grep "\"token\": $first"
			dlm append two g --data x -o json | grep "\"token\": $DLM_TOKEN"
			dlm rm f
			dlm release one
			dlm append one f --data x -o json >appended
			exits 1 grep "\"token\": $first" appended
			dlm acquire two --session "$DLM_SESSION" || echo "again $?"
			answered dlm acquire two --ttl 1m --wait 100ms || echo "itself $?"
			until grep -qs "this script" notice; do # it asks once, and a starved server may answer too late
				: >notice; dlm acquire two --ttl 1m 2>>notice &
				until [ -s notice ]; do sleep 0.05; done; kill $!; wait
			done; cat notice`,
			0,
			[]string{"already holds \"two\"", "again 71", "this script already holds", "itself 71"},
		},
		{
			"a job that is skipped is silent, with an exit code of its own", `
			dlm acquire a --ttl 1m >/dev/null
			dlm lock a --try -q -E 0 -- echo no; echo "cron $?"
			dlm lock a --try -E 99 -- echo no; echo "told $?"
			answered dlm lock a --wait 100ms -- true; echo "log $?"
			dlm acquire a --ttl 30s --try -q; echo "quiet $?"
			dlm lock b -E 99 -- sh -c 'exit 71'; echo "own $?"
			: >notice; dlm lock a -- true 2>>notice &
			until [ -s notice ]; do sleep 0.05; done; kill $!; wait; cat notice`,
			0,
			[]string{"cron 0\n", "the lock is not free", "told 99", "dlm: waiting ", "log 71\nquiet 71\nown 71"},
		},
		{
			"a release acknowledges only the lock that it names", `
			eval "$(dlm acquire a --ttl 10m --export)"
			for l in b c; do dlm acquire $l --session $DLM_SESSION >/dev/null; done
			for l in b c; do dlm revoke $l >/dev/null; done
			free() { for l in a b c; do env -u DLM_LOCK -u DLM_SESSION dlm lock $l --try -q -- printf $l; done; echo " free"; }
			exits 0 dlm release a >/dev/null 2>&1; free
			for l in b c; do exits 70 dlm release $l >/dev/null 2>&1; free; done
			dlm sessions -o json`,
			0,
			[]string{"a free\nab free\nabc free\n[]"},
		},
		{
			"a short job runs once", `
			dlm lock a --try --at-least 1h -- sh -c 'echo ran; exit 3'; echo "first $?"
			dlm lock a --try --at-least 1h -- echo again; echo "second $?"
			dlm locks a
			for ttl in 3 6 12 24; do # until one outlasts the command
				dlm lock b --ttl ${ttl}s --at-least $((ttl + 2))s -- true; code=$?
				test $code = 70 -o $code = 72 || break
			done
			test $code = 0 || exit $code
			dlm lock b -- echo "the next period"
			dlm lock c --at-least 1ms -- true || exit
			dlm lock c --try -- echo free`,
			0,
			[]string{"ran\nfirst 3", "second 71", "finished, exit 3", "(minimum)", "the next period\nfree\n"},
		},
		{
			"a change whose token the script does not take over", `
			eval "$(dlm acquire k --ttl 1m --export)"
			dlm change --shared >/dev/null
			for verb in release renew "append k f --data x" "change --exclusive"; do dlm $verb; echo "${verb%% *} $?"; done
			$(dlm renew 2>&1 | grep -o "export DLM_TOKEN=[0-9]*") && dlm release`,
			0,
			[]string{"DLM_TOKEN still has the old token, so the next command would fail. Run 'export DLM_TOKEN=", "or 'export DLM_TOKEN=", "release 70", "renew 70", "append 70", "change 70", "released k"},
		},
		{
			"one entry of each variable", `
			env="env | grep -e ^DLM_LOCK= -e ^DLM_TOKEN= -e ^DLM_SESSION= -e ^DLM_SERVER= -e ^DLM_HOLD= | cut -d= -f1 | sort | tr '\n' ' '"
			dlm lock a -- dlm lock b -- sh -c "$env"
			dlm lock a -- dlm lock b -- printenv DLM_LOCK
			eval "$(dlm acquire one --ttl 30s --export)"
			DLM_SERVER=127.0.0.1:1 dlm lock two --server "$DLM_SERVER" -- printenv DLM_LOCK DLM_SERVER >got || exit
			cat got; grep -qxF "$DLM_SERVER" got`,
			0,
			[]string{"DLM_HOLD DLM_LOCK DLM_SERVER DLM_SESSION DLM_TOKEN b\ntwo\n127.0.0.1:"},
		},
		{
			"what cannot be told is given back", `
			dlm acquire a --ttl 1m >/dev/full; echo "full $?"
			dlm acquire a --ttl 30s --try -o json`,
			0,
			[]string{"released the lock again", "full 1", `"token"`},
		},
		{
			"shared", `
			set -e
			dlm acquire a --shared --ttl 1m
			dlm acquire a --shared --ttl 1m
			dlm locks
			dlm acquire a --ttl 30s --try || exit 5`,
			5,
			[]string{"mode     shared", ", 1 other holder"},
		},
		{
			"the server's address is passed on", `
			server=$DLM_SERVER; unset DLM_SERVER
			eval "$(dlm acquire a --ttl 1m --export --server $server)"
			dlm check`,
			0,
			[]string{"yes: token"},
		},
		{
			"a bad environment", `
			DLM_LOCK=a DLM_SESSION=x dlm renew; echo "renew $?"
			DLM_LOCK=a DLM_HOLD=@gone dlm append a f --data x`,
			70,
			[]string{"invalid DLM_SESSION \"x\": must be a number", "renew 2", "the enclosing 'dlm lock' has exited, or"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			code, out := shell(t, addr, t.TempDir(), c.script)
			for _, want := range c.says {
				if !strings.Contains(strings.ToLower(out), strings.ToLower(want)) {
					t.Errorf("does not say %q", want)
				}
			}
			if code != c.code || t.Failed() {
				t.Errorf("exit code %d, want %d:\n%s", code, c.code, out)
			}
		})
	}
}

// Commands may use one session concurrently: renewals, appends, and an acquire that waits for another
// lock.
func TestConcurrentCommandsInOneSession(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		dlm lock taken -- sleep 600 & holder=$!
		until dlm locks taken | grep -q held; do sleep 0.05; done
		eval "$(dlm acquire a --ttl 1m --export)"
		dlm acquire taken --session "$DLM_SESSION" -q -o json & waiter=$!
		until dlm locks taken | grep -q waiting; do sleep 0.05; done
		for i in 1 2 3; do (for j in $(seq 10); do dlm renew >/dev/null || echo "renew $?"; done) & all="$all $!"; done
		for i in $(seq 20); do dlm append a f --data x >/dev/null || echo "append $?"; done
		wait $all
		dlm cat f; echo
		kill $holder; wait $waiter || exit
		dlm check && dlm release && dlm release taken`)
	if code != 0 || !strings.Contains(out, strings.Repeat("x", 20)+"\n") || !strings.Contains(out, `"lock": "taken"`) || strings.Contains(out, "renew") || strings.Contains(out, "append") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// A waiting session keeps its position in the queue while other commands attach to it.
func TestSessionKeepsQueuePosition(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		dlm lock taken -- sleep 600 & holder=$!
		until dlm locks taken | grep -q held; do sleep 0.05; done
		eval "$(dlm acquire a --ttl 10m --export)"
		dlm acquire taken --session "$DLM_SESSION" -q >/dev/null & waiter=$!
		until [ "$(dlm locks taken | grep -c waiting)" = 2 ]; do sleep 0.05; done
		dlm lock taken -q -- sh -c 'echo later >>order' & later=$!
		until [ "$(dlm locks taken | grep -c waiting)" = 3 ]; do sleep 0.05; done
		for i in 1 2 3 4 5; do dlm renew >/dev/null || echo "renew $?" >>order; done
		kill $holder; wait $waiter && echo first >>order
		dlm locks taken
		dlm release taken; wait $later
		dlm check && dlm release || exit; echo order:; cat order; dlm sessions -o json`)
	if code != 0 || !strings.HasSuffix(out, "order:\nfirst\nlater\n[]\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// Timeouts apply if the server stops or goes silent during a wait. Without them, each command would
// wait for an hour.
func TestTimeoutsWhenServerFailsDuringWait(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	for _, silent := range []bool{false, true} {
		for timeout := 10 * time.Second; !failDuringWait(t, silent, timeout); timeout *= 2 {
			if timeout > time.Minute {
				t.Fatalf("silent %v: the commands do not wait", silent)
			}
		}
	}
}

// failDuringWait returns false if a timeout may have expired before the server failed.
func failDuringWait(t *testing.T, silent bool, timeout time.Duration) bool {
	addr, stop := startServer(t)
	responsive.Delete(addr)
	w := newProxy(t, addr)
	start(t, w.addr, "acquire", "taken", "--ttl", "2h").end(0, "")
	began := time.Now()
	missed := func() bool { return time.Since(began) >= timeout }
	var all []*process
	for _, args := range []string{
		"lock taken --ttl 1h --wait %v -- true",
		"acquire taken --ttl 1h --wait %v",
		"append taken f --data x --ttl 1h --wait %v",
		"lock taken --ttl 1h --connect-timeout %v -- true",
	} {
		all = append(all, start(t, w.addr, strings.Fields(fmt.Sprintf(args, timeout))...))
	}
	waitFor(t, "all of them waiting", func() bool {
		p := start(t, w.addr, "locks")
		p.end(0, "")
		return strings.Count(p.text(), "waiting") == len(all) || missed()
	})
	if silent {
		w.cut.Store(true)
	} else {
		stop()
	}
	if missed() {
		return false
	}
	for _, p := range all {
		waitFor(t, "a timeout", p.exited)
		p.end(exitUnreachable, "no answer from")
	}
	return true
}

// A command in its own network namespace cannot reach abstract sockets, but can still use the hold.
func TestHoldReachesIntoANetworkNamespace(t *testing.T) {
	t.Parallel()
	if err := exec.Command("unshare", "-n", "true").Run(); err != nil {
		t.Skip("skipped: no network namespace can be made here")
	}
	addr, _ := startServer(t)
	dir := t.TempDir()
	code, out := shell(t, addr, dir, `TMPDIR=$PWD dlm lock a -- sh -c 'ls -ld dlm-*; unshare -n dlm append a f --data x'; ls; dlm cat f`)
	if code != 0 || !strings.Contains(out, "drwx------") || !strings.HasSuffix(out, ")\nx") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// A terminated acquire cancels its wait, so the session gets no lock that the script does not know of
// (G8).
func TestTerminatedAcquireLeavesQueue(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		dlm lock taken -- sleep 600 & holder=$!
		until dlm locks taken | grep -q held; do sleep 0.05; done
		eval "$(dlm acquire a --ttl 5m --export)"
		dlm acquire taken --session "$DLM_SESSION" & waiter=$!
		until dlm locks taken | grep -q waiting; do sleep 0.05; done
		kill $waiter; wait $waiter; echo "waiter $?"
		dlm locks taken >queue || echo "it waits on, or dlm locks failed"
		grep -q waiting queue && echo "it waits on"
		kill $holder; wait $holder
		dlm lock taken --try -- echo "free again"
		dlm check && dlm release`)
	if code != 0 || !strings.Contains(out, "waiter 143") || !strings.Contains(out, "free again") || strings.Contains(out, "waits on") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

func TestCatFollows(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	start(t, addr, "append", "a", "f", "--data", "one ").end(0, "")
	p := start(t, addr, "cat", "-f", "f")
	waitFor(t, "the first piece", func() bool { return p.text() == "one " })
	start(t, addr, "append", "a", "f", "--data", "two ").end(0, "")
	waitFor(t, "the second piece", func() bool { return p.text() == "one two " })
	start(t, addr, "rm", "f").end(0, "")
	p.end(exitAbsent, "there is no file")
}

func TestLocksWatched(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	p := start(t, addr, "locks", "--watch", "--interval", "100ms", "-o", "json")
	waitFor(t, "an empty list", func() bool { return strings.HasPrefix(p.text(), "[]\n") })
	start(t, addr, "acquire", "a", "--ttl", "1m").end(0, "")
	waitFor(t, "the lock, in one line", func() bool {
		return strings.Contains(p.text(), "\n[{\"lock\":\"a\",\"holders\":[{\"session\":")
	})
	_ = p.Process.Signal(os.Interrupt)
	p.end(exitSignal+2, "")
}

// Input that exceeds one append is split, and reads back unchanged.
func TestLargeAppend(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	dir := t.TempDir()
	data := strings.Repeat("0123456789abcdef", 50_000)
	if err := os.WriteFile(filepath.Join(dir, "in"), []byte(data), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, how := range []string{"dlm append a f <in", "dlm lock a -- dlm append a f <in"} {
		if code, out := shell(t, addr, dir, how+" && dlm cat f | cmp - in && dlm rm f"); code != 0 || !strings.HasPrefix(out, "800000 bytes at offset 0") {
			t.Errorf("%s: exit code %d:\n%s", how, code, out)
		}
	}
}

// A terminal shows the holder, the elapsed time and the queue position during a wait.
func TestWaitIsShown(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	start(t, addr, "acquire", "a", "--ttl", "2h", "--value", "the night shift").end(0, "")
	first := start(t, addr, "lock", "a", "--", "true")
	waitFor(t, "the first in the queue", func() bool {
		p := start(t, addr, "locks")
		p.end(0, "")
		return strings.Contains(p.text(), "waiting")
	})
	if _, err := os.Stat("/usr/bin/script"); err != nil {
		t.Skip("skipped: no 'script' program here to make a terminal")
	}
	began := time.Now()
	code, out := shell(t, addr, t.TempDir(), `exits 71 answered script -qec 'stty cols 250; dlm lock a --wait 8s -- true' typescript </dev/null; cat typescript`)
	for _, want := range []string{"dlm: waiting ", ` for "a": held `, "1 ahead in the queue", "(lease expires in 1h5", "by dlm acquire " + acquiring.Owner{Pid: os.Getpid()}.Value(), "the wait timed out"} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not shown after %v", want, time.Since(began))
		}
	}
	if code != 0 || t.Failed() {
		t.Errorf("exit code %d: %q", code, out)
	}
	start(t, addr, "revoke", "a", "--all", "--now").end(0, "")
	first.end(0, "")
}

// A terminal shows that no server responds, and that line is erased before the error.
func TestNoResponseIsShown(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/usr/bin/script"); err != nil {
		t.Skip("skipped: no 'script' program here to make a terminal")
	}
	shellDiagnosed(t, "127.0.0.1:1", 4*time.Second, `script -qec "dlm status --connect-timeout $timeout" typescript </dev/null`,
		"dlm: no response from 127.0.0.1:1 for ", "\r\x1b[Kdlm: no answer from 127.0.0.1:1: connection refused")
}
