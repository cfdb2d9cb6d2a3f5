package processtest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/stdio"
)

// brokenStreams are the ways in which writing can fail.
var brokenStreams = map[string]func(t *testing.T) *os.File{
	"full pipe": func(t *testing.T) *os.File {
		_, w := pipe(t)
		size, err := unix.FcntlInt(w.Fd(), unix.F_GETPIPE_SZ, 0)
		if err == nil {
			_, err = w.Write(make([]byte, size))
		}
		if err != nil {
			t.Fatal(err)
		}
		return w
	},
	"closed pipe": func(t *testing.T) *os.File {
		r, w := pipe(t)
		_ = r.Close()
		// A process that another test has just forked may still have the read end.
		waitFor(t, "a broken pipe", func() bool { _, err := w.Write([]byte{0}); return err != nil })
		return w
	},
	"full device":    func(t *testing.T) *os.File { return openFile(t, "/dev/full", os.O_WRONLY) },
	"bad descriptor": func(t *testing.T) *os.File { return openFile(t, os.DevNull, os.O_RDONLY) },
}

func pipe(t *testing.T) (r, w *os.File) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = r.Close(), w.Close() })
	return r, w
}

func openFile(t *testing.T, name string, flag int) *os.File {
	f, err := os.OpenFile(name, flag, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

// brokenOutput runs dlm with one kind of broken stream against a server of its own.
type brokenOutput struct {
	*testing.T
	addr   string
	c      *client.Client
	stream *os.File
}

func forBrokenStreams(t *testing.T, test func(b brokenOutput)) {
	t.Parallel()
	for name, open := range brokenStreams {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr, _ := startServer(t)
			c, err := client.Dial(addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			test(brokenOutput{t, addr, c, open(t)})
		})
	}
}

// start breaks both standard output and standard error.
func (b brokenOutput) start(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(b.Context(), os.Args[0], args...)
	cmd.Dir, cmd.Env = b.TempDir(), environment(b.addr, asDLM+"=1", outputBlocks+"=1")
	cmd.Stdout, cmd.Stderr = b.stream, b.stream
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	return cmd
}

func (b brokenOutput) exits(cmd *exec.Cmd, code int) {
	b.Helper()
	var exited atomic.Bool
	go func() { _ = cmd.Wait(); exited.Store(true) }()
	waitFor(b.T, fmt.Sprintf("the exit of dlm %q", cmd.Args[1:]), exited.Load)
	if cmd.ProcessState.ExitCode() != code {
		b.Fatalf("dlm %q: %v, want exit code %d", cmd.Args[1:], cmd.ProcessState, code)
	}
}

// await waits until a lock has so many holders and waiters.
func (b brokenOutput) await(lock string, holders, waiters int) {
	b.Helper()
	waitFor(b.T, fmt.Sprintf("%d holders and %d waiters of %s", holders, waiters, lock), func() bool {
		l, err := b.c.GetLock(b.Context(), lock)
		return err == nil && len(l.GetHolders()) == holders && len(l.GetWaiters()) == waiters
	})
}

// startJob runs a job under `dlm lock` that records SIGTERM. No lease expires during a test.
func (b brokenOutput) startJob() (cmd *exec.Cmd, terminated func() bool) {
	dir := b.TempDir()
	cmd = b.start("lock", "a", "-v", "--ttl", "1h", "--", "sh", "-c",
		`exec 2>/dev/null; trap 'touch "$0/term"; exit' TERM; touch "$0/ready"; while test -d "$0"; do sleep 0.02; done`, dir)
	waitFor(b.T, "the job", exists(filepath.Join(dir, "ready")))
	return cmd, exists(filepath.Join(dir, "term"))
}

func TestBrokenOutputRevokedJobEnds(t *testing.T) {
	forBrokenStreams(t, func(b brokenOutput) {
		cmd, _ := b.startJob()
		if _, err := b.c.Revoke(b.Context(), "a"); err != nil {
			b.Fatal(err)
		}
		b.exits(cmd, exitLost)
		b.await("a", 0, 0)
	})
}

func TestBrokenOutputWatchdogEndsJob(t *testing.T) {
	forBrokenStreams(t, func(b brokenOutput) {
		cmd, terminated := b.startJob()
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		waitFor(b.T, "SIGTERM from the watchdog", terminated)
		b.await("a", 0, 0)
	})
}

func TestBrokenOutputLeavesNoLock(t *testing.T) {
	forBrokenStreams(t, func(b brokenOutput) {
		acquire := b.start("acquire", "a", "-v", "--ttl", "1h")
		leftover := b.start("lock", "b", "--ttl", "1h", "--", "sh", "-c", "sleep 600 & exit 4")
		b.start("append", "c", "file", "--ttl", "1h", "--data", "x")
		b.exits(acquire, exitFailed)
		b.exits(leftover, 4)
		waitFor(b.T, "the append", func() bool { _, err := b.c.ReadFile(b.Context(), "file"); return err == nil })
		for _, lock := range []string{"a", "b", "c"} {
			b.await(lock, 0, 0)
		}
	})
}

func TestBrokenOutputLeavesNoWaiter(t *testing.T) {
	forBrokenStreams(t, func(b brokenOutput) {
		start(b.T, b.addr, "acquire", "a", "--ttl", "1h").end(0, "")
		// Each writes to standard error from the start. Neither has a --wait, which would also bound
		// the server's responses.
		impatient := b.start("acquire", "a", "-v", "--ttl", "1h", "--try")
		signalled := b.start("lock", "a", "-v", "--ttl", "1h", "--", "true")
		b.await("a", 1, 1)
		time.Sleep(4 * stdio.ProgressDelay) // the waiter reports its wait meanwhile
		b.exits(impatient, exitNotAcquired)
		b.await("a", 1, 1)
		_ = signalled.Process.Signal(syscall.SIGTERM)
		b.exits(signalled, exitSignal+int(syscall.SIGTERM))
		b.await("a", 1, 0)
	})
}

// A script that holds a lock keeps it, and learns from the exit code that the output is missing.
func TestBrokenOutputKeepsScriptsLock(t *testing.T) {
	forBrokenStreams(t, func(b brokenOutput) {
		start(b.T, b.addr, "acquire", "a", "--ttl", "1h").end(0, "")
		l, err := b.c.GetLock(b.Context(), "a")
		if err != nil {
			b.Fatal(err)
		}
		session := fmt.Sprint("--session=", l.GetHolders()[0].GetSession())
		for _, cmd := range []*exec.Cmd{
			b.start("renew", "a", session), b.start("change", "a", "--shared", session), b.start("acquire", "b", session),
		} {
			b.exits(cmd, exitFailed)
		}
		b.await("a", 1, 0)
		b.await("b", 0, 0)
	})
}
