package processtest

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dlm/test/kit/postgres"
	"dlm/test/kit/testsize"
)

// escapes start a process that ignores SIGTERM, outside the command's process group. Each is a line
// of bash, in which $stay is a script that creates the file "ready" and runs for five minutes.
var escapes = map[string]string{
	"new session":       `setsid sh -c "$stay" &`,
	"new group":         `set -m; sh -c "$stay" & set +m`,
	"daemon":            `(env -i "$(command -v setsid)" sh -c "$stay" &)`,
	"started on TERM":   `trap '(setsid sh -c "$stay" &); exit' TERM; touch ready`,
	"forks and exits":   `echo 'trap "" TERM; : >ready; $pause; test -e ready -a $1 -lt 99999 && setsid sh hop $(($1+1)) &' >hop; sh hop 0`,
	"resets its limits": `setsid bash -c "ulimit -Sx hard; $stay" &`,
}

// However the lock is lost, no descendant is left when the next holder gets it. All descendants
// inherit an flock, which is therefore free only when the last of them has exited.
func TestDescendantsEndBeforeTheNextHolder(t *testing.T) {
	t.Parallel()
	revoke := func(t *testing.T, addr string, _ *process) { start(t, addr, "revoke", "a").end(0, "revoked") }
	send := func(sig syscall.Signal) func(*testing.T, string, *process) {
		return func(_ *testing.T, _ string, p *process) { _ = p.Process.Signal(sig) }
	}
	for _, loss := range []struct {
		name  string
		ttl   time.Duration
		cause func(*testing.T, string, *process)
		// expires means that the lock does not wait for the processes, so a slow machine can be late.
		expires bool
	}{
		{"revoked", time.Hour, revoke, false},
		{"dlm killed", 6 * time.Second, send(syscall.SIGKILL), true},
		{"dlm stopped", 6 * time.Second, send(syscall.SIGSTOP), true},
	} {
		t.Run(loss.name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			script := `stay='trap "" TERM; : >ready; sleep 300'`
			if loss.expires { // at full speed, the orphans of a stopped dlm could use up the machine's process IDs
				script += "\nexport pause='sleep 0.01'"
			}
			for name, escape := range escapes {
				script += "\n(mkdir '" + name + "'; cd '" + name + "'; exec 9>flock; flock 9\n" + escape + "\nsleep 300 & wait) &"
			}
			p, dir := startEscapes(t, addr, loss.ttl, script)
			loss.cause(t, addr, p)
			start(t, addr, "lock", "a", "--", "true").end(0, "")
			for name := range escapes {
				gone := func() bool { return flockIsFree(t, filepath.Join(dir, name, "flock")) }
				if loss.expires {
					waitFor(t, "the end of: "+name, gone)
				}
				if !gone() {
					t.Errorf("%s: it runs beside the next holder\n%s", name, p.text())
				}
			}
		})
	}
}

// startEscapes runs a script under a lock, and returns when all escapes are ready. If the lease ends
// before that, it starts over with a longer TTL.
func startEscapes(t *testing.T, addr string, ttl time.Duration, script string) (p *process, dir string) {
	t.Helper()
	for range lossTries {
		dir = t.TempDir()
		p = start(t, addr, "lock", "a", "--ttl", ttl.String(), "--kill-after", "2s", "--", "bash", "-c", "cd "+dir+"; "+script+"\nwait")
		for name := range escapes {
			ready := exists(filepath.Join(dir, name, "ready"))
			waitFor(t, name, func() bool { return ready() || p.exited() })
		}
		if !p.exited() {
			return p, dir
		}
		ttl *= 2
	}
	t.Fatalf("the command ends before it is ready:\n%s", p.text())
	return nil, ""
}

func flockIsFree(t *testing.T, path string) bool {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	return unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil
}

// A descendant gets SIGTERM once, and time to clean up, even if the command exits at once. dlm finds
// it although it has no parent and no mark, and spares a child that dlm had before the command.
func TestDescendantGetsTimeToStop(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		echo 'ulimit -Sx hard; trap "echo TERM >>log" TERM; touch ready
			until test -s log || ! test -e daemon; do sleep 0.02; done; sleep 0.3; echo stopped >>log' >daemon
		(sleep 300 >/dev/null 2>&1 & echo $! >older
			exec dlm lock a --ttl 1h --kill-after 10m -- sh -c '(setsid bash daemon &); sleep 300' 2>/dev/null) &
		until test -e ready; do sleep 0.02; done
		dlm revoke a >/dev/null 2>&1
		dlm lock a -q -- cat log
		wait $!; echo "exit code $?"
		while grep -q 'State:.[RD]' /proc/$(cat older)/status; do sleep 0.02; done
		grep -c 'State:.S' /proc/$(cat older)/status; kill $(cat older)`)
	if want := "TERM\nstopped\nexit code 70\n1\n"; code != 0 || out != want {
		t.Errorf("%d, %q, want %q", code, out, want)
	}
}

// A later command's loss of the lock does not kill the daemon that an earlier command started.
func TestDaemonOutlivesFinishedCommand(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		dlm lock a -- sh -c 'setsid sh -c "echo \$\$ >pid; exec sleep 300" >/dev/null 2>&1 &
			until test -s pid; do sleep 0.02; done'
		echo "exit code $?"
		dlm lock a -- sh -c 'dlm revoke a; sleep 300' >/dev/null 2>&1
		echo "exit code $?"
		while grep -q 'State:.[RD]' /proc/$(cat pid)/status; do sleep 0.02; done
		grep -c 'State:.S' /proc/$(cat pid)/status; kill $(cat pid)`)
	if want := "exit code 0\nexit code 70\n1\n"; code != 0 || out != want {
		t.Errorf("%d, %q, want %q", code, out, want)
	}
}

// Each PostgreSQL backend has a session of its own, and a busy one does not notice that the server's
// first process was killed.
func TestPostgreSQLCommitsNothingAfterRevocation(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	db := postgres.New(t)
	addr, _ := startServer(t)
	holder := start(t, addr, append([]string{"lock", "a", "--ttl", "1h", "--kill-after", "1s", "--"}, db.Server()...)...)
	writer, observer := db.Connect(), db.Connect()
	writer.Run("CREATE TABLE t (n int)")
	writer.Run("SET statement_timeout = '5min'")
	gate := filepath.Join("/tmp", "dlm-gate-"+filepath.Base(filepath.Dir(t.TempDir()))) // where the server can see it
	defer os.Remove(gate)
	writer.Send(`DO $$ BEGIN
		WHILE pg_stat_file('` + gate + `', true) IS NULL LOOP END LOOP;
		INSERT INTO t VALUES (1);
	END $$`)
	for observer.Run("SELECT 1 FROM pg_stat_activity WHERE query LIKE 'DO%'").Rows == 0 {
		time.Sleep(5 * time.Millisecond)
	}
	start(t, addr, "revoke", "a").end(0, "revoked")
	start(t, addr, "lock", "a", "--", "touch", gate).end(0, "")
	if got := writer.Receive(); !got.Failed || !strings.Contains(got.Output, "connection") {
		t.Errorf("after the next holder got the lock, the transaction ended with %+v", got)
	}
	holder.end(exitLost, "the command was terminated")
}

// These jobs each wait for a signal, or for a process that a wrong signal would end. No deadline is near.
func TestJobsThatLeaveTheGroup(t *testing.T) {
	t.Parallel()
	const files = `echo 'trap "touch $1.termed" TERM; touch $1.ready; until test -e $2; do sleep 0.02; done' >worker
		await() { for f; do until test -e $f; do sleep 0.02; done; done; }
		lock='dlm lock a --ttl 1h --kill-after 10m'
		`
	for name, script := range map[string]string{
		"a nested command does not hide the rest from the watchdog": `
			$lock -- sh -c 'dlm lock -q a -- setsid sh worker nested main.termed & exec sh worker main main.termed' &
			await nested.ready main.ready; kill -9 $!; await main.termed`,
		"the command is no daemon": `
			$lock --spare-daemons -- setsid sh worker main main.termed &
			await main.ready; dlm revoke a; exits 70 wait $!`,
		"nor is it for the watchdog": `
			$lock --spare-daemons -- setsid sh -c 'dlm lock -q a -- true; exec sh worker main main.termed' &
			await main.ready; kill -9 $!; await main.termed`,
		"a cancellation spares the daemon of a nested command": `
			$lock -- dlm lock -q a -- sh -c 'setsid sh -c "sh worker daemon stop; touch stopped" & sleep 600' &
			await daemon.ready; kill $!; exits 143 wait $!; touch stop; await stopped; test ! -e daemon.termed`,
		"a filter under timeout finishes": `
			$lock -- timeout 600 bash -c 'exec > >(sleep 0.6; cat >out); echo text'; test -s out`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, files+"set -e; "+strings.TrimSpace(script)+"; dlm lock a -- echo free", "free")
		})
	}
}
