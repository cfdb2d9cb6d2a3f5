package processtest

import (
	"strings"
	"testing"
)

// A semaphore grants at most its permits. An acquire with a different --permits is told both numbers.
func TestPermits(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	dir := t.TempDir()
	code, out := shell(t, addr, dir, `
		dlm lock builds --permits 4 --weight 3 -- sh -c '
			dlm locks builds
			DLM_HELD= DLM_LOCK= dlm lock builds --permits 4 --weight 2 --try -q -E 99 -- echo never; echo two more: $?
			DLM_HELD= DLM_LOCK= dlm lock builds --permits 4 --try -- echo one more
			DLM_HELD= DLM_LOCK= dlm lock builds --permits 8 --try -- echo never; echo other number: $?
			dlm lock builds --permits 4 --weight 2 --try -- echo nested
			dlm lock builds --try -- echo never; echo alone: $?
			dlm locks builds -o json'`)
	for _, says := range []string{"shared 3/4", "\nnested\n", "alone: 71", "two more: 99", "\none more\n", `dlm: lock "builds": this acquire specifies 8 permits`, "specified 4 permits", "other number: 2", `"taken": 3`, `"weight": 3`} {
		if !strings.Contains(out, says) {
			t.Errorf("%q is not in what was printed", says)
		}
	}
	if code != 0 || strings.Contains(out, "never") || t.Failed() {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	start(t, addr, "lock", "a", "--weight", "2", "--", "true").end(2, "requires --permits")
	start(t, addr, "lock", "a", "--permits", "0", "--", "true").end(2, "must be a positive integer")
	start(t, addr, "lock", "a", "--permits", "2", "--weight", "3", "--", "true").end(2, "never be granted by a semaphore with 2 permits")
}

// A script hands its lock to a chosen waiter, ahead of an earlier one, and a watcher sees the change.
func TestHandOver(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		set -e
		trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
		eval "$(dlm acquire lead --ttl 1m --export)"
		dlm renew --value "10.0.0.1:80" >renewed
		dlm locks lead -o json | grep '"value": "10.0.0.1:80"'
		waits() { for i in $(seq 300); do dlm locks lead -o json | grep -c timeout_seconds | grep -qx $1 && return; sleep 0.1; done; return 1; }
		env -u DLM_SESSION -u DLM_LOCK -u DLM_TOKEN dlm lock lead --wait 1m -q -- echo longer >>order & one=$!; waits 1
		env -u DLM_SESSION -u DLM_LOCK -u DLM_TOKEN dlm lock lead --wait 1m -q -- sh -ec 'echo chosen; dlm renew --value new >renewed; dlm locks lead -o json | grep "value.*new"' >>order & two=$!; waits 2
		dlm locks --watch lead --interval 1h -o json >seen & watch=$!
		for i in $(seq 300); do test -s seen && break; sleep 0.1; done; test -s seen
		chosen=$(dlm locks lead -o json | grep -B1 -A9 '"waiters"' -A40 | grep '"session"' | tail -1 | tr -dc 0-9)
		dlm release --to $chosen
		wait $one; wait $two
		for i in $(seq 300); do test $(wc -l <seen) -gt 1 && break; sleep 0.1; done; test $(wc -l <seen) -gt 1
		kill $watch
		echo "lists: $(wc -l <seen)"
		cat order`)
	for _, says := range []string{"now holds it (token", "chosen", "longer"} {
		if !strings.Contains(out, says) {
			t.Errorf("%q is not in what was printed", says)
		}
	}
	if code != 0 || strings.Index(out, "\nchosen") > strings.Index(out, "\nlonger") || strings.Contains(out, "lists: 1\n") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// Two commands that name the same locks in opposite orders run one after the other.
func TestMultiLockInOppositeOrders(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
		both='mkdir busy && dlm locks -o json | grep -c "\"token\"" && sleep 0.2 && rmdir busy'
		dlm lock a --and b --wait 1m -q -- sh -c "$both" & one=$!
		dlm lock b --and a --wait 1m -q -- sh -c "$both" & two=$!
		wait $one && wait $two && dlm lock b --and a --and c -- sh -c 'dlm lock a -q -- sh -c "exit 6"; test $? = 6 || exit 1; dlm lock b -- sh -c "exit 7"'`)
	if code != 7 || strings.Count(out, "2\n") != 2 {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// A command gets all its locks or none, each with its own token. Losing any of them terminates it.
func TestMultiLockIsAtomic(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
		dlm lock b -q -- sh -c 'touch has; while test -e has; do sleep 0.05; done' & one=$!
		for i in $(seq 300); do test -e has && break; sleep 0.1; done; test -e has || exit
		dlm lock a --and b --and c --try -q -E 33 -- echo never; echo try: $?
		dlm lock c --and b --and a --wait 1m -q -- sh -c 'date | dlm append a file-a; date | dlm append b file-b; dlm revoke a --why enough; sleep 30; echo never' & two=$!
		for i in $(seq 300); do dlm locks a | grep 'with 2 more' && break; sleep 0.1; done
		dlm locks -o json | grep -c '"token"'
		rm has; wait $one; wait $two; echo "ended: $?"
		dlm cat file-a | wc -l; dlm cat file-b | wc -l; dlm locks a`)
	for _, says := range []string{"try: 33\n", "with 2 more", "\n1\n", "ended: 70\n1\n1\n"} {
		if !strings.Contains(out, says) {
			t.Errorf("%q is not in what was printed", says)
		}
	}
	if code != 0 || strings.Contains(out, "never\n") || t.Failed() {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// --deadlock finds two scripts that acquire two locks in opposite orders.
func TestDeadlock(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		dlm locks --deadlock && echo none
		trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
		session() { dlm acquire $1 --ttl 2m -o json | grep '"session"' | tr -dc 0-9; }
		first=$(session a) second=$(session b)
		dlm acquire b -q --session $first & one=$!
		dlm acquire a -q --session $second & two=$!
		for i in $(seq 300); do dlm locks --deadlock >found 2>&1 || break; sleep 0.1; done
		cat found
		kill $one $two; wait`)
	if !strings.HasPrefix(out, "none\n") || !strings.Contains(out, "deadlock:") || !strings.Contains(out, `waits for "a"`) {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// A script downgrades and upgrades its hold, while other commands use its session and a second reader
// also tries to upgrade.
func TestChange(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
		e=$(dlm acquire book --ttl 10m --export) || exit; eval "$e"; first=$DLM_TOKEN
		other() { env -u DLM_SESSION -u DLM_LOCK -u DLM_TOKEN dlm "$@"; }
		e=$(dlm change --shared --export) || exit; eval "$e"
		test "$DLM_TOKEN" -gt "$first" && dlm check || echo "no new token"
		dlm check book $first; echo "old token: $?"
		e=$(other acquire book --shared --ttl 10m --export) && reader=$e
		dlm change --exclusive --try -q; echo "try: $?"
		answered dlm change --exclusive --wait 100ms; echo "wait: $?"
		dlm check || echo "lost by trying"
		dlm change --exclusive -o json >changed 2>said & upgrade=$!
		until dlm locks book | grep -q waiting; do sleep 0.05; done
		(eval "$reader"; dlm change --exclusive; echo "second: $?")
		for i in 1 2 3; do dlm renew >/dev/null || echo "renew $?"; done
		until grep -q "dlm: waiting" said; do sleep 0.05; done; cat said
		(eval "$reader"; dlm release)
		wait $upgrade && cat changed && dlm locks book || exit
		dlm change --shared; echo "old variables: $?"
		unset DLM_TOKEN; dlm change --exclusive && dlm change --permits 4 && dlm locks book || exit
		dlm lock under -- dlm change --shared; echo "under dlm lock: $?"`)
	for _, says := range []string{
		"old token: 70", "try: 71", "wait: 71", "second: 71", "a second upgrade would deadlock", "while other clients hold it", `"mode": "exclusive"`, "old variables: 70",
		"shared 1/4", "cannot change the mode", "under dlm lock: 2",
	} {
		if !strings.Contains(out, says) {
			t.Errorf("%q is not in what was printed", says)
		}
	}
	if code != 0 || strings.Contains(out, "renew ") || strings.Contains(out, "(exit") || strings.Contains(out, "lost by trying") || strings.Contains(out, "no new token") || t.Failed() {
		t.Errorf("exit code %d:\n%s", code, out)
	}
	start(t, addr, "change", "a").end(2, "pass --shared or --exclusive")
	start(t, addr, "change", "a", "--exclusive", "--permits", "2").end(2, "cannot be combined with --shared or --permits")
	start(t, addr, "change", "a", "--shared", "--session", "7").end(70, "")
}

// Nested commands take turns with the one permit of the enclosing command, and a script gets its
// permits back with a downgrade.
func TestPermitsCompose(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		set -e
		dlm lock pool --permits 2 -- sh -c '
			for i in 1 2 3; do dlm lock pool -q --permits 2 -- sh -c "mkdir inside || echo both; until test -e go; do sleep 0.02; done; rmdir inside; echo one" & done
			until test -d inside; do sleep 0.02; done
			dlm lock pool --permits 2 --try -- echo both || echo "try $?"
			touch go; wait'
		eval "$(dlm acquire pool --permits 3 --weight 2 --ttl 1m --export)"
		eval "$(dlm change --exclusive --export)"
		eval "$(dlm change --shared --export)"
		dlm locks pool`)
	for _, says := range []string{"try 71", "one\none\none\n", "shared 2/3"} {
		if code != 0 || !strings.Contains(out, says) || strings.Contains(out, "both") {
			t.Fatalf("exit code %d, want 0 and %q:\n%s", code, says, out)
		}
	}
}
