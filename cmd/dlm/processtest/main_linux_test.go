package processtest

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/config"
	"dlm/cmd/dlm/internal/process/supervise"
	"dlm/cmd/dlm/internal/program"
	"dlm/grpcserver"
	"dlm/test/kit/children"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

// asDLM makes the test binary behave as dlm.
const asDLM = "DLM_TEST_AS_DLM"

// defaultTimeout makes that dlm run without an explicit --connect-timeout.
const defaultTimeout = "PROCESSTEST_DEFAULT_TIMEOUT"

// version is what that dlm reports.
const version = "unknown"

// startedBy is the variable that marks all processes of one run of these tests.
const startedBy = "PROCESSTEST_RUN"

// binDir holds a program dlm for shells.
var binDir string

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == becomesRoot {
		if err := syscall.Setuid(0); err != nil {
			fmt.Println("still", os.Getuid())
			os.Exit(0)
		}
		signal.Ignore(syscall.SIGTERM)
		fmt.Println(becameRoot)
		_, _ = io.Copy(io.Discard, os.Stdin) // until the test closes it
		os.Exit(0)
	}
	if os.Getenv(asDLM) != "" {
		args := os.Args[1:]
		if len(args) > 0 && args[0] != supervise.WatchdogVerb && os.Getenv(defaultTimeout) == "" {
			args = append([]string{"--connect-timeout", "1m"}, args...) // a machine may be slow
		}
		extendTimeouts()
		os.Exit(requireListed(args, program.Run(version, args)))
	}
	_ = os.Setenv(config.FileVariable, os.DevNull) // not the files of this machine or user
	children.LeaveBuild()
	// The tests mostly wait for leases to expire, so many can run in parallel.
	flag.Parse()
	if err := flag.Set("test.parallel", "16"); err != nil {
		panic(err)
	}
	os.Exit(func() int {
		var err error
		if binDir, err = os.MkdirTemp("", "dlm-test-"); err != nil {
			panic(err)
		}
		defer os.RemoveAll(binDir)
		children.RestoreSignals()
		_ = os.Setenv(startedBy, binDir)
		defer children.KillAllWith(startedBy + "=" + binDir) // a failed test may leave shells that wait for a file
		program := "#!/bin/sh\n" + asDLM + "=1 exec '" + os.Args[0] + "' \"$@\"\n"
		if err := os.WriteFile(filepath.Join(binDir, "dlm"), []byte(program), 0o700); err != nil {
			panic(err)
		}
		return m.Run()
	}())
}

// environment returns the variables for a child process, without inherited DLM_ settings.
func environment(addr string, more ...string) []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "DLM_") })
	env = append(env, config.FileVariable+"="+os.DevNull)
	if _, ok := responsive.Load(addr); ok {
		env = append(env, serverResponds+"=1")
	}
	return append(env, append([]string{"DLM_SERVER=" + addr, "PATH=" + binDir + ":" + os.Getenv("PATH")}, more...)...)
}

// answered is a shell function that repeats a command while no server has answered it in time. A short
// --wait also bounds the wait for the server, and a starved machine may exceed that.
const answered = `answered() { while "$@"; code=$?; test $code = 72; do :; done; return $code; }; `

// exits is a shell function: "exits CODE COMMAND..." ends the script unless the command exits with
// CODE. "! COMMAND" cannot replace it, because set -e ignores a negated command.
const exits = `exits() {
	local want=$1 got=0; shift
	"$@" || got=$?
	test $got = $want || { echo "$*: exit code $got, want $want" >&2; exit 98; }
}; `

// shell runs a script in a directory and returns what it printed to both streams.
func shell(t *testing.T, addr, dir, script string) (code int, out string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", answered+exits+script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, environment(addr), 3*time.Second
	b, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(b)
}

// shellAnswered is shell for a script with short bounds. Like answered, it repeats the script if no
// server has answered in time. The script's locks must be free, so a wait that times out counts too.
func shellAnswered(t *testing.T, addr, dir, script string) (code int, out string) {
	t.Helper()
	for range 5 {
		if code, out = shell(t, addr, dir, script); code != exitUnreachable && code != exitNotAcquired {
			break
		}
	}
	return code, out
}

// shellDiagnosed runs a script that reaches no server within $timeout. dlm can only report what it has
// found out by then, so the timeout doubles while one of the texts is missing.
func shellDiagnosed(t *testing.T, addr string, timeout time.Duration, script string, texts ...string) string {
	t.Helper()
	for ; ; timeout *= 2 {
		code, out := shell(t, addr, t.TempDir(), fmt.Sprintf("timeout=%v; %s", timeout, script))
		complete := !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
		if code == exitUnreachable && complete {
			return out
		}
		if code != exitUnreachable || timeout > 20*time.Second {
			t.Fatalf("%s: exit code %d, want %d and %q in:\n%s", script, code, exitUnreachable, texts, out)
		}
	}
}

// startServer serves until the test ends, or stop is called.
func startServer(t *testing.T) (addr string, stop func()) {
	t.Helper()
	return startServerOn(t, t.TempDir())
}

// startServerOn starts a server on a data directory. It takes a snapshot after every 64 KiB of log.
func startServerOn(t *testing.T, dir string, change ...func(*grpcserver.Options)) (addr string, stop func()) {
	t.Helper()
	return startServerWithin(t.Context(), t, dir, change...)
}

// startSecuredServerOn is startServerOn with TLS. The operator, whose files are in certs too, bootstraps it.
func startSecuredServerOn(t *testing.T, dir, certs, operator string, change ...func(*grpcserver.Options)) (addr string, stop func()) {
	t.Helper()
	ctx, giveUp := context.WithCancelCause(t.Context())
	defer giveUp(nil)
	var bootstrap sync.WaitGroup
	defer bootstrap.Wait()
	own := filepath.Join(certs, operator)
	return startServerWithin(ctx, t, dir, append(change, func(o *grpcserver.Options) {
		o.TLS = serverTLS(certs)
		address := o.Listener.Addr().String()
		bootstrap.Go(func() {
			if err := rig.Bootstrap(ctx, address, client.WithTLS(filepath.Join(certs, "ca.crt"), own+".crt", own+".key")); err != nil {
				giveUp(err)
			}
		})
	})...)
}

// serverTLS names the files that 'dlm certs' has put into a directory.
func serverTLS(certs string) *grpcserver.TLS {
	file := func(name string) string { return filepath.Join(certs, name) }
	return &grpcserver.TLS{Cert: file("server.crt"), Key: file("server.key"), ClientCA: file("ca.crt")}
}

// startServerWithin is startServerOn with a context for the start.
func startServerWithin(ctx context.Context, t *testing.T, dir string, change ...func(*grpcserver.Options)) (addr string, stop func()) {
	t.Helper()
	ln, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	o := grpcserver.Options{Listener: ln, Dir: dir, SegmentBytes: 1 << 20, SnapshotBytes: 64 << 10, Version: "test"}
	for _, f := range change {
		f(&o)
	}
	srv, err := grpcserver.OpenContext(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- srv.Serve() }()
	select {
	case <-srv.Serving():
	case err := <-served:
		t.Fatalf("the server ended before it served: %v", err)
	}
	addr = ln.Addr().String()
	if len(change) == 0 {
		responsive.Store(addr, true)
	}
	stopped := false
	stop = func() {
		if !stopped {
			stopped = true
			responsive.Delete(addr)
			srv.Stop()
			if err := <-served; err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(stop)
	return addr, stop
}

// process is a running dlm.
type process struct {
	*exec.Cmd
	t   *testing.T
	out transcript
}

// transcript is written by a process and read by the test.
type transcript struct {
	mu sync.Mutex
	b  strings.Builder
}

func (o *transcript) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *transcript) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

func (p *process) text() string { return p.out.String() }

func start(t *testing.T, addr string, args ...string) *process {
	t.Helper()
	return startWith(t, environment(addr), args...)
}

func startWith(t *testing.T, env []string, args ...string) *process {
	t.Helper()
	p := &process{Cmd: exec.Command(os.Args[0], args...), t: t}
	p.Dir, p.Env = t.TempDir(), append(env, asDLM+"=1")
	p.Stdout, p.Stderr = &p.out, &p.out
	p.WaitDelay = 3 * time.Second // a leftover process may keep the pipe open
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Process.Kill() })
	return p
}

// exited reports whether the process has ended, without reaping it.
func (p *process) exited() bool {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Process.Pid))
	return err != nil || strings.Contains(string(stat), ") Z ")
}

// pause returns once the process has stopped. Its threads run on until one has received the signal.
func (p *process) pause() {
	_ = p.Process.Signal(syscall.SIGSTOP)
	waitFor(p.t, "dlm to stop", func() bool {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Process.Pid))
		return strings.Contains(string(stat), ") T ")
	})
}

// end waits and checks the exit code and a part of the output.
func (p *process) end(code int, says string) {
	p.t.Helper()
	_ = p.Wait()
	if got := p.ProcessState.ExitCode(); got != code || !strings.Contains(p.out.String(), says) {
		p.t.Errorf("dlm %q: exit code %d, want %d and %q in:\n%s", p.Args[1:], got, code, says, p.out.String())
	}
}

// waitFor polls until ok. A poll counts for at most a second, so a stalled machine fails no test.
func waitFor(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for left := 2 * time.Minute; left > 0; {
		began := time.Now()
		if ok() {
			return
		}
		time.Sleep(10 * time.Millisecond)
		left -= min(time.Since(began), time.Second)
	}
	t.Fatalf("waited in vain: %s", what)
}

func exists(name string) func() bool {
	return func() bool { _, err := os.Stat(name); return err == nil }
}

// wantOutput runs a script, which must succeed and print each of the texts.
func wantOutput(t *testing.T, addr, script string, texts ...string) {
	t.Helper()
	code, out := shell(t, addr, t.TempDir(), script)
	for _, text := range texts {
		if code != 0 || !strings.Contains(out, text) {
			t.Fatalf("exit code %d, want 0 and %q in:\n%s", code, text, out)
		}
	}
}
