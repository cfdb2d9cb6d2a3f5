package processtest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

func TestNotAcquired(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	ready := filepath.Join(t.TempDir(), "ready")
	holder := start(t, addr, "lock", "a", "--value", "the holder", "--", "sh", "-c", "touch "+ready+"; sleep 300")
	waitFor(t, "the holder", exists(ready))
	start(t, addr, "lock", "a", "--try", "--", "true").end(exitNotAcquired, "not free")
	var timedOut *process
	waitFor(t, "a server that answers within a short --wait", func() bool {
		timedOut = start(t, addr, "lock", "a", "--wait", "100ms", "--", "true")
		_ = timedOut.Wait()
		return strings.Contains(timedOut.text(), "held by")
	})
	timedOut.end(exitNotAcquired, "the wait timed out: still held by")
	start(t, addr, "locks").end(0, "the holder")
	waiter := start(t, addr, "lock", "a", "--", "true")
	waitFor(t, "the waiter", func() bool {
		p := start(t, addr, "locks")
		p.end(0, "")
		return strings.Contains(p.text(), "waiting")
	})
	_ = waiter.Process.Signal(syscall.SIGTERM)
	waiter.end(exitSignal+15, "terminated")
	_ = holder.Process.Signal(syscall.SIGTERM)
	holder.end(exitSignal+15, "")
	start(t, addr, "lock", "a", "--try", "--", "true").end(0, "")
}

func TestSignalsReachTheGroup(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	dir := t.TempDir()
	// The command waits for its child, because dlm would terminate it after this failure.
	script := `trap 'wait; exit 9' USR1; (trap 'touch ` + dir + `/child; exit' USR1; touch ` + dir + `/ready; while :; do sleep 0.02; done) & while :; do sleep 0.02; done`
	p := start(t, addr, "lock", "a", "--", "bash", "-c", script)
	waitFor(t, "the command", exists(dir+"/ready"))
	_ = p.Process.Signal(syscall.SIGUSR1)
	p.end(9, "")
	waitFor(t, "the child's trap", exists(dir+"/child"))
}

func TestLeftovers(t *testing.T) {
	t.Parallel()
	const files = `echo 'trap "touch termed; exit" TERM; touch ready; until test -e finish; do sleep 0.02; done; touch done' >work
		named() { until grep -q 'pass --leave-running' said; do sleep 0.05; done; }
		set -e; : >said
		`
	for name, c := range map[string]struct{ script, want string }{
		"a success waits for them": {
			`
			dlm lock a --ttl 1h -- sh -c 'timeout 600 sh work &' 2>said & named
			exits 71 dlm lock a --try -- true; touch finish; wait $!; test -e done; cat said`,
			"keeping the lock up to 10m for what it has left: timeout (pid ",
		},
		"a signal ends that wait, and the job fails": {`
			dlm lock a --ttl 1h -- sh -c 'sh work &' 2>said & named
			kill $!; exits 143 wait $!; test -e termed; dlm history a`, " 143 "},
		"so does a hold limit": {`
			exits 70 dlm lock a --ttl 1h --hold-limit 4s -- sh -c 'sh work &'`, "the hold limit"},
		"a failure cancels them": {`
			exits 4 dlm lock a --ttl 1h --linger 1h -- sh -c 'sh work & until test -e ready; do sleep 0.02; done; exit 4'
			ls termed`, "termed"},
		"and names them": {
			`exits 4 dlm lock a --ttl 1h -- sh -c 'sh work & until test -e ready; do sleep 0.02; done; exit 4'`,
			"terminating what the command has left: ",
		},
		"--linger stops helpers quietly": {`
			dlm lock a --ttl 1h --linger 0 -- sh -c 'sh work & until test -e ready; do sleep 0.02; done' 2>said
			exits 1 grep dlm: said; ls termed`, "termed"},
		"a well-known helper is a daemon, also for nested commands": {`
			cp "$(command -v sh)" git; mkfifo never; echo 'echo >>ready; read x <never; touch done' >credential-cache--daemon
			export start='./git credential-cache--daemon >/dev/null 2>&1 & until test -s ready; do sleep 0.02; done; rm ready'
			dlm lock a --ttl 1h -- sh -c 'dlm lock a -- sh -c "$start"; dlm lock a -- echo next'
			echo >never; until test -e done; do sleep 0.02; done`, "next"},
		"--linger contradicts --leave-running": {`exits 2 dlm lock a --linger 1s --leave-running -- true`, "pass one of them"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			wantOutput(t, addr, files+c.script+"\ndlm lock a --try -- true", c.want)
		})
	}
}

func TestLeaveRunning(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `
		dlm lock a --leave-running -- sh -c 'nohup sleep 600 >/dev/null 2>&1 & echo $! >pid; exit 4'; echo "ended with $?"
		dlm lock a --try -- echo "free again"
		kill "$(cat pid)" && echo "it lived"`)
	if want := "ended with 4\nfree again\nit lived\n"; code != 0 || out != want {
		t.Errorf("%d, %q, want %q", code, out, want)
	}
}

// systemd signals both dlm and the command when it stops a unit. dlm must not forward a duplicate.
func TestBroadcastSignalIsNotDuplicated(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	const job = `trap "n=\$((n+1))" TERM; ps -o pgid= $$ >group; until test "$n"; do sleep 0.02; done; sleep 1; echo "got $n"`
	for _, order := range []string{"$dlm", "$dlm -$group", "-$group $dlm", "-$group"} {
		// On a busy machine the two signals may arrive too far apart to count as one, so retry.
		for try := 1; ; try++ {
			code, out := shell(t, addr, t.TempDir(), `
			dlm lock a -- bash -c '`+job+`' & dlm=$!
			until test -s group; do sleep 0.02; done
			group=$(tr -d " " <group)
			kill -TERM -- `+order+`
			wait $dlm`)
			if code == 0 && strings.Contains(out, "got 1\n") {
				break
			}
			if try == 10 || !strings.Contains(order, " ") {
				t.Errorf("%s: exit code %d:\n%s", order, code, out)
				break
			}
		}
	}
}

// The first process of a container gets every orphan, and must reap it.
func TestOrphansAreReapedByTheFirstProcess(t *testing.T) {
	t.Parallel()
	if err := exec.Command("unshare", "-pf", "--mount-proc", "true").Run(); err != nil {
		t.Skip("skipped: no process namespace can be made here")
	}
	addr, _ := startServer(t)
	code, out := shell(t, addr, t.TempDir(), `unshare -pf --mount-proc dlm lock a -- bash -c '
		for i in $(seq 20); do (true & ); done
		for i in $(seq 200); do
			zombies=$(cat /proc/[0-9]*/stat 2>/dev/null | awk "\$3 == \"Z\"" | wc -l)
			test $zombies = 0 && break; sleep 0.1
		done
		echo "zombies $zombies"; exit 7'`)
	if code != 7 || !strings.Contains(out, "zombies 0") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

// If dlm is killed, the watchdog frees the lock long before its TTL, and removes the control socket.
func TestKilledHolderLeavesTheLockFree(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	addr, _ := startServer(t)
	dir := t.TempDir()
	for _, c := range []struct {
		flags string
		code  int
	}{{"", 0}, {"--at-least 1h", exitNotAcquired}} {
		code, out := shell(t, addr, dir, `export TMPDIR=$PWD; unset XDG_RUNTIME_DIR; rm -f up
			dlm lock a --ttl 1h `+c.flags+` -- sh -c 'touch up; sleep 600' & pid=$!
			until test -e up; do sleep 0.02; done
			kill -9 $pid; wait $pid
			answered dlm lock a --wait 15s -- echo free`)
		if code != c.code {
			t.Errorf("%q: exit code %d:\n%s", c.flags, code, out)
		}
	}
	waitFor(t, "an empty directory", func() bool {
		left, err := filepath.Glob(dir + "/dlm-*")
		return err == nil && len(left) == 0
	})
}

// becomesRoot is the name of a setuid copy of the test binary, which switches to root as sudo does.
const becomesRoot = "becomes-root"

// becameRoot is what that program prints once dlm cannot signal it.
const becameRoot = "this process is root now"

// dlm cannot terminate a command that has become root, and must say so.
func TestCommandThatBecameRoot(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("skipped: only root can make a program that becomes root")
	}
	addr, _ := startServer(t)
	dir, err := os.MkdirTemp("", "dlm-root-") // where others can reach it
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	program, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	for name, mode := range map[string]os.FileMode{"dlm": 0o755, becomesRoot: 0o755 | os.ModeSetuid} {
		if err := errors.Join(rig.WriteProgram(filepath.Join(dir, name), program), os.Chmod(filepath.Join(dir, name), mode)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	var code int
	var out string
	// On a busy machine, the limit can pass before the command has become root.
	for limit := 4 * time.Second; limit < time.Minute && !strings.Contains(out, becameRoot); limit *= 2 {
		code, out = runBecomesRoot(t, addr, dir, limit)
		if strings.Contains(out, "still 65534") {
			t.Skip("skipped: programs do not become root here")
		}
	}
	for _, want := range []string{"IT CONTINUES WITHOUT THE LOCK", "could NOT be terminated"} {
		if !strings.Contains(out, want) || code != exitLost {
			t.Errorf("exit code %d, it does not say %q:\n%s", code, want, out)
		}
	}
}

// runBecomesRoot runs that program under an unprivileged dlm. The program stays until dlm has tried
// to kill it.
func runBecomesRoot(t *testing.T, addr, dir string, limit time.Duration) (code int, out string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(dir, "dlm"), "lock", "a", "--ttl", "1h", "--hold-limit", limit.String(), "--", filepath.Join(dir, becomesRoot))
	cmd.Dir, cmd.Env = dir, environment(addr, asDLM+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	p := &process{Cmd: cmd, t: t}
	stdin, feed := pipe(t)
	p.Stdin, p.Stdout, p.Stderr = stdin, &p.out, &p.out
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	waitFor(t, "the attempt to kill it", func() bool { return strings.Contains(p.text(), "cannot terminate") || p.exited() })
	_ = feed.Close()
	_ = p.Wait()
	return p.ProcessState.ExitCode(), p.text()
}

// stubborn is a command with a child, both of which ignore SIGTERM. They keep writing to their files,
// without forking, so the modification times show when they were last alive.
type stubborn struct {
	t   *testing.T
	dir string
}

func newStubborn(t *testing.T) stubborn { return stubborn{t, t.TempDir()} }

func (s stubborn) command() []string {
	loop := func(name string) string {
		return "while :; do echo >>" + s.dir + "/" + name + "; read -t 0.02 -u 3; done"
	}
	return []string{"--", "bash", "-c", "exec 3<> <(:); trap '' TERM; echo $$ >" + s.dir + "/pid; (" + loop("child") + ") & " + loop("parent")}
}

func (s stubborn) wait() {
	s.t.Helper()
	waitFor(s.t, "the command", func() bool { return exists(s.dir+"/child")() && exists(s.dir+"/parent")() })
}

// group is the process group of the command; its leader is the watchdog. It fails if the command has
// ended.
func (s stubborn) group() (int, error) {
	s.t.Helper()
	text, err := os.ReadFile(s.dir + "/pid")
	if err != nil {
		s.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		s.t.Fatal(err)
	}
	return syscall.Getpgid(pid)
}

// lastAlive is when the command or its child was last alive.
func (s stubborn) lastAlive() time.Time {
	s.t.Helper()
	var last time.Time
	for _, name := range []string{"parent", "child"} {
		info, err := os.Stat(filepath.Join(s.dir, name))
		if err != nil {
			s.t.Fatal(err)
		}
		if info.ModTime().After(last) {
			last = info.ModTime()
		}
	}
	return last
}

// stalls measures the machine's worst scheduling delay, which limits how promptly dlm can kill a
// command.
func stalls(t *testing.T) (worst func() time.Duration) {
	var most atomic.Int64
	stop := make(chan struct{})
	t.Cleanup(func() { close(stop) })
	go func() {
		for before := time.Now(); ; {
			select {
			case <-stop:
				return
			case <-time.After(2 * time.Millisecond):
			}
			now := time.Now()
			most.Store(max(most.Load(), int64(now.Sub(before)-2*time.Millisecond)))
			before = now
		}
	}()
	return func() time.Duration { return time.Duration(most.Load()) }
}

// proxy forwards connections to the server. Once cut, it silently drops all data.
type proxy struct {
	addr string
	cut  atomic.Bool
}

func newProxy(t *testing.T, server string) *proxy {
	t.Helper()
	ln, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	w := &proxy{addr: ln.Addr().String()}
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", server)
			if err != nil {
				_ = in.Close()
				continue
			}
			go w.forward(in, out)
			go w.forward(out, in)
		}
	}()
	return w
}

func (w *proxy) forward(from, to net.Conn) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		if w.cut.Load() {
			if err != nil {
				return
			}
			continue
		}
		if err == nil {
			_, err = to.Write(buf[:n])
		}
		if err != nil {
			_ = from.Close()
			_ = to.Close()
			return
		}
	}
}

// The command and its children are gone before anybody else gets the lock, whatever happens to dlm.
func TestCommandEndsBeforeTheNextHolder(t *testing.T) {
	t.Parallel()
	const ttl = 8 * time.Second
	limited := []string{"--ttl", "1m", "--hold-limit", "4s"}
	nested := []string{"--", "dlm", "lock", "b", "--ttl", "1m"}
	killWatchdog := (*lossScenario).killWatchdog
	for _, c := range []struct {
		name string
		args []string
		do   func(x *lossScenario)
		code int
		says string
	}{
		{"dlm killed", nil, func(x *lossScenario) { x.signal(syscall.SIGKILL) }, -1, "dlm has exited"},
		{"dlm stopped", nil, func(x *lossScenario) { x.signal(syscall.SIGSTOP) }, exitLost, "suspended?"},
		{"network cut", nil, func(x *lossScenario) { x.proxy.cut.Store(true) }, exitLost, "about to expire"},
		{"network cut, dlm stopped", nil, func(x *lossScenario) { x.proxy.cut.Store(true); x.signal(syscall.SIGSTOP) }, exitLost, "suspended?"},
		{"network cut, then killed", nil, func(x *lossScenario) { x.proxy.cut.Store(true); time.Sleep(ttl / 4); x.signal(syscall.SIGKILL) }, -1, "dlm has exited"},
		{"network cut, command stopped", nil, func(x *lossScenario) { x.proxy.cut.Store(true); x.stopCommand() }, exitLost, "about to expire"},
		{"network cut, watchdog killed", nil, func(x *lossScenario) { x.proxy.cut.Store(true); killWatchdog(x) }, exitLost, "the watchdog has exited"},
		{"hold limit", limited, func(*lossScenario) {}, exitLost, "hold limit"},
		{"hold limit, watchdog killed", limited, killWatchdog, exitLost, "the watchdog has exited"},
		{"revoked", nil, func(x *lossScenario) { x.revoke("a", "--why", "maintenance") }, exitLost, "an operator revoked it: maintenance"},
		{"session revoked", nil, func(x *lossScenario) { x.revokeSession("maintenance") }, exitLost, "an operator revoked it: maintenance"},
		{"revoked, nested lock", nested, func(x *lossScenario) { x.revoke("a") }, exitLost, "an operator revoked it"},
		{"hold limit, nested lock", append(limited, nested...), func(*lossScenario) {}, exitLost, "hold limit"},
		{"revoked, dlm stopped", nil, func(x *lossScenario) { x.signal(syscall.SIGSTOP); x.revoke("a") }, exitLost, "suspended?"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			args := append([]string{"lock", "a", "--ttl", ttl.String()}, c.args...)
			for left := lossTries - 1; ; left-- {
				x := newLossScenario(t, args...)
				if x.runs() {
					c.do(x)
					x.checkNextHolder()
				}
				if x.ended(c.code, c.says) && !x.missed {
					return
				}
				if left == 0 {
					x.p.end(c.code, c.says)
					t.Fatalf("no attempt ended as expected; the last fault came too late: %v", x.missed)
				}
				t.Logf("ended in another way, once more: this machine wakes a process up to %v late\n%s", x.worst(), x.p.text())
				doubleDurations(args)
			}
		})
	}
}

// doubleDurations doubles every argument that is a duration.
func doubleDurations(args []string) {
	for i, arg := range args {
		if d, err := time.ParseDuration(arg); err == nil {
			args[i] = (2 * d).String()
		}
	}
}

// lossTries bounds the attempts to get the expected exit. If the machine stalls, the watchdog or the
// lease's expiry may come ahead of dlm. A command that ends too late fails the test in any attempt.
const lossTries = 4

// lossScenario is a command under a lock that the test makes it lose.
type lossScenario struct {
	stubborn
	addr  string
	proxy *proxy
	p     *process
	worst func() time.Duration
	// missed means that the lease had ended before the fault.
	missed bool
}

func newLossScenario(t *testing.T, args ...string) *lossScenario {
	t.Helper()
	addr, _ := startServer(t)
	x := &lossScenario{stubborn: newStubborn(t), addr: addr, proxy: newProxy(t, addr), worst: stalls(t)}
	x.p = start(t, x.proxy.addr, append(args, x.command()...)...)
	return x
}

// runs waits for the command. It may never run: a machine that is slow enough lets the lease end before.
func (x *lossScenario) runs() bool {
	x.t.Helper()
	runs := func() bool { return exists(x.dir+"/child")() && exists(x.dir+"/parent")() }
	waitFor(x.t, "the command", func() bool { return runs() || x.p.exited() })
	return runs()
}

// checkNextHolder acquires the lock, and checks that the command had stopped by then.
func (x *lossScenario) checkNextHolder() {
	x.t.Helper()
	next := filepath.Join(x.t.TempDir(), "next")
	start(x.t, x.addr, "lock", "a", "--", "touch", next).end(0, "")
	info, err := os.Stat(next)
	if err != nil {
		x.t.Fatal(err)
	}
	time.Sleep(200*time.Millisecond + 2*x.worst())
	if beside := x.lastAlive().Sub(info.ModTime()); beside >= x.worst() {
		x.t.Errorf("the command ran %v beside the next holder (the machine wakes a process up to %v late)", beside, x.worst())
	}
}

// ended waits for dlm, and says whether it ended as it should.
func (x *lossScenario) ended(code int, says string) bool {
	x.signal(syscall.SIGCONT)
	_ = x.p.Wait()
	return x.p.ProcessState.ExitCode() == code && strings.Contains(x.p.text(), says)
}

func (x *lossScenario) signal(sig syscall.Signal) { _ = x.p.Process.Signal(sig) }

func (x *lossScenario) killWatchdog() {
	group, err := x.group()
	x.missed = err != nil || syscall.Kill(group, syscall.SIGKILL) != nil
}

func (x *lossScenario) stopCommand() {
	group, err := x.group()
	x.missed = err != nil || syscall.Kill(-group, syscall.SIGSTOP) != nil
}

func (x *lossScenario) revoke(args ...string) {
	x.t.Helper()
	p := start(x.t, x.addr, append([]string{"revoke"}, args...)...)
	_ = p.Wait()
	x.missed = p.ProcessState.ExitCode() == exitAbsent
	if !x.missed {
		p.end(0, "revoked")
	}
}

// revokeSession revokes the session that holds the command's lock.
func (x *lossScenario) revokeSession(why string) {
	x.t.Helper()
	c, err := client.Dial(x.addr)
	if err != nil {
		x.t.Fatal(err)
	}
	defer c.Close()
	l, err := c.GetLock(x.t.Context(), "a")
	if err != nil {
		x.t.Fatal(err)
	}
	x.missed = len(l.GetHolders()) == 0
	if !x.missed {
		x.revoke("--session", fmt.Sprint(l.GetHolders()[0].GetSession()), "--why", why)
	}
}

// Without a server the command runs on until the lease nears its end, and no longer.
func TestServerGone(t *testing.T) {
	t.Parallel()
	const ttl = 8 * time.Second
	for left := lossTries - 1; ; left-- {
		worst := stalls(t)
		addr, stop := startServer(t)
		responsive.Delete(addr)
		s := newStubborn(t)
		p := start(t, addr, append([]string{"lock", "a", "--ttl", ttl.String()}, s.command()...)...)
		s.wait()
		began := time.Now()
		stop()
		gone := time.Now() // it may have renewed until here
		_ = p.Wait()
		last := s.lastAlive()
		if last.Sub(gone) > ttl+worst() {
			t.Errorf("the command ran for %v after the server went, with a TTL of %v", last.Sub(gone), ttl)
		}
		// The last renewal was not older than a third of the TTL, and the command is told a quarter before the end.
		if last.Sub(began) > ttl/3 && strings.Contains(p.text(), "about to expire") {
			p.end(exitLost, "about to expire")
			return
		}
		if left == 0 {
			t.Fatalf("the command ran for %v after the server began to go, with a TTL of %v\n%s", last.Sub(began), ttl, p.text())
		}
		t.Logf("ended in another way, once more: this machine wakes a process up to %v late\n%s", worst(), p.text())
	}
}

// holderOf is the session that holds a lock.
func holderOf(t *testing.T, c *client.Client, lock string) uint64 {
	t.Helper()
	l, err := c.GetLock(t.Context(), lock)
	if err != nil || len(l.GetHolders()) != 1 {
		t.Fatalf("who holds %s: %v, %v", lock, l, err)
	}
	return l.GetHolders()[0].GetSession()
}

// If another process attaches to dlm's session as only the watchdog should, dlm terminates the command.
func TestSessionTakeoverTerminatesCommand(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	s := newStubborn(t)
	p := start(t, addr, append([]string{"lock", "a", "--ttl", "30s"}, s.command()...)...)
	s.wait()
	c, err := client.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.AttachSession(t.Context(), holderOf(t, c, "a"), client.WithPinned()); err != nil {
		t.Fatal(err)
	}
	p.end(exitLost, "another process took over the session")
	last := s.lastAlive()
	time.Sleep(200 * time.Millisecond)
	if s.lastAlive().After(last) {
		t.Error("the command runs on")
	}
}
