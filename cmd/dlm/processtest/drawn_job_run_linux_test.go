package processtest

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dlm/test/kit/testsize"
)

var (
	jobSeeds = flag.String("jobs", "1-30", "the `seeds` of TestDrawnJobs")
	jobsBin  = flag.String("jobs-bin", "", "a `directory` with another release's dlm for TestDrawnJobs")
)

// A job behaves under dlm as under flock, except as docs/cli.md says.
func TestDrawnJobs(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("skipped: flock is not installed")
	}
	var first, last uint64
	if _, err := fmt.Sscanf(*jobSeeds, "%d-%d", &first, &last); err != nil {
		t.Fatalf("-jobs must be FIRST-LAST: %v", err)
	}
	addr, _ := startServer(t)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed > 5 {
				testsize.Slow(t)
			}
			t.Parallel()
			j := drawJob(seed)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("make jobtest SEEDS=%d-%[1]d: a job that %s; terminal: %t, --spare-daemons: %t, --linger: %t\n%s",
						seed, j.ending, j.terminal, j.spareDaemons, j.lingers, j.script)
				}
			})
			got := runJob(t, addr, j, fmt.Sprint("job", seed))
			checkTable(t, j, got)
			if !j.ending.isLoss() {
				compareWithFlock(t, j, got, runJob(t, addr, j, ""))
			}
		})
	}
}

// jobResult is what a job has done by the time that the next holder starts.
type jobResult struct {
	output string // the files in out
	// caller is what the calling script has printed, if it has continued.
	caller       string
	alive, clean []bool
	terms        []int
}

func checkTable(t *testing.T, j drawnJob, got jobResult) {
	t.Helper()
	for i, k := range j.workers {
		survives, known := j.survives(k)
		switch {
		case known && got.alive[i] != survives:
			t.Errorf("worker %d runs beside the next holder: %t, want %t", i, got.alive[i], survives)
		case got.terms[i] > 1 && !k.repeatsTerm && !(k.launched && k.daemon && j.hasDeadline()):
			t.Errorf("worker %d got %d SIGTERMs", i, got.terms[i])
		case survives && got.terms[i] > 0:
			t.Errorf("worker %d is not part of the job, but got SIGTERM", i)
		case j.isAwaited() && !survives && (got.terms[i] > 0 || !got.clean[i]):
			t.Errorf("worker %d was stopped, although the job has succeeded", i)
		case !survives && !got.clean[i] && !j.hasDeadline():
			t.Errorf("worker %d had no time to stop", i)
		}
	}
	want := map[jobEnding]string{jobRevoked: "exit code 70\n", jobOrphaned: "exit code 137\n"}[j.ending]
	if want != "" && got.caller != want {
		t.Errorf("the caller saw %q, want %q", got.caller, want)
	}
}

func compareWithFlock(t *testing.T, j drawnJob, got, want jobResult) {
	t.Helper()
	if got.output != want.output {
		t.Errorf("the output is\n%s\nbut with flock\n%s", got.output, want.output)
	}
	if got.caller != want.caller {
		t.Errorf("the caller saw %q, but with flock %q", got.caller, want.caller)
	}
	for i, k := range j.workers {
		reached := j.ending == jobCancelled && !j.stubborn && !k.otherGroup && (k.launched || !k.daemon)
		if reached && got.terms[i] != want.terms[i] {
			t.Errorf("worker %d got %d SIGTERMs, but with flock %d", i, got.terms[i], want.terms[i])
		}
	}
}

// jobRun is one run of a job, under the lock of that name, or under flock if the name is empty.
type jobRun struct {
	drawnJob
	t               *testing.T
	addr, dir, lock string
}

func (r jobRun) path(name string) string { return filepath.Join(r.dir, name) }

func (r jobRun) read(name string) string {
	text, _ := os.ReadFile(r.path(name))
	return string(text)
}

func (r jobRun) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// tools returns the variables with the commands that take locks.
func (r jobRun) tools() string {
	if r.lock == "" {
		return "export lock='flock outer' next='flock outer' again='flock inner' other='flock other' dashes=; "
	}
	flags := "--ttl 1h --kill-after 10m"
	if r.hasDeadline() {
		flags = "--ttl 1h --kill-after 1s"
	}
	again := "dlm lock -q " + r.lock + " --"
	tools := fmt.Sprintf("export lock='dlm lock %s %s --' next='%s' again='%[3]s' other='dlm lock %s other-%[1]s' dashes=--; ",
		r.lock, flags, again, flags)
	if r.spareDaemons {
		tools = strings.Replace(tools, "--ttl", "--spare-daemons --ttl", 1)
	}
	if r.lingers {
		tools = strings.Replace(tools, "--ttl", "--linger 1s --ttl", 1)
	}
	if *jobsBin != "" {
		tools += "PATH=" + *jobsBin + ":$PATH; "
	}
	return tools
}

func runJob(t *testing.T, addr string, j drawnJob, lock string) jobResult {
	t.Helper()
	r := jobRun{drawnJob: j, t: t, addr: addr, dir: t.TempDir(), lock: lock}
	r.must(os.Mkdir(r.path("out"), 0o700))
	r.must(syscall.Mkfifo(r.path("pause"), 0o600))
	for name, text := range jobFiles {
		r.must(os.WriteFile(r.path(name), []byte(text), 0o600))
	}
	r.must(os.WriteFile(r.path("job.txt"), []byte(j.script), 0o600))
	// The shell writes the programs, because a file that any process has open for writing cannot be run.
	caller := exec.Command("bash", "-c", r.tools()+`cp job.txt job; echo 'echo a script' >no-interpreter; chmod +x job no-interpreter
		trap : TERM; $lock ./job; echo "exit code $?" >status.new; mv status.new status
		exec 3<>pause; until test -e end; do read -t 0.05 -u 3; done`)
	keyboard, exited := r.start(caller)
	defer r.stop(exited)
	r.end(caller.Process.Pid, keyboard)
	waitFor(t, "the holder's exit", func() bool { return exists(r.path("status"))() || isClosed(exited) })
	if strings.Contains(j.script, ">detached") {
		waitFor(t, "the daemon of the last line", exists(r.path("detached")))
	}
	return r.observe()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// start starts the calling script in a session of its own. caller.Env holds additional variables.
func (r jobRun) start(caller *exec.Cmd) (keyboard io.Writer, exited <-chan struct{}) {
	caller.Dir, caller.Env = r.dir, environment(r.addr, caller.Env...)
	caller.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: r.terminal}
	caller.Stdin = strings.NewReader("input\n")
	if r.terminal {
		master, terminal := r.openTerminal()
		defer terminal.Close()
		caller.Stdin, caller.Stdout, caller.Stderr = terminal, terminal, terminal
		_, _ = io.WriteString(master, "input\n")
		go func() { _, _ = io.Copy(io.Discard, master) }()
		keyboard = master
	}
	r.must(caller.Start())
	done := make(chan struct{})
	go func() {
		_ = caller.Wait()
		close(done)
	}()
	return keyboard, done
}

func (r jobRun) openTerminal() (master, terminal *os.File) {
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	r.must(err)
	r.t.Cleanup(func() { _ = master.Close() })
	r.must(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	r.must(err)
	terminal, err = os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	r.must(err)
	return master, terminal
}

// end brings about the job's ending.
func (r jobRun) end(caller int, keyboard io.Writer) {
	if r.ending == jobExits {
		return
	}
	waitFor(r.t, "the job", func() bool { return exists(r.path("ready"))() || exists(r.path("status"))() })
	holder, err := strconv.Atoi(strings.TrimSpace(r.read("holder")))
	if err != nil {
		r.t.Fatalf("the job has not started: %s", r.read("status"))
	}
	switch r.ending {
	case jobCancelled:
		if r.lock == "" {
			holder = -caller // flock forwards nothing
		}
		r.must(syscall.Kill(holder, syscall.SIGTERM))
	case jobInterrupted:
		_, _ = keyboard.Write([]byte{3})
	case jobRevoked:
		start(r.t, r.addr, "revoke", r.lock).end(0, "revoked")
	case jobOrphaned:
		r.must(syscall.Kill(holder, syscall.SIGKILL))
	}
}

// observe takes the lock, and looks at what the job has left.
func (r jobRun) observe() (got jobResult) {
	if r.lock == "" {
		r.must(os.WriteFile(r.path("stop"), nil, 0o600)) // flock waits for all workers
	}
	code, out := shell(r.t, r.addr, r.dir, r.tools()+`$next sh -c 'mkdir seen
		for f in w*.alive; do test ! -e $f || flock -n $f true || : >seen/$f; done
		cp w*.clean w*.terms seen 2>/dev/null; grep -r "" out | sort'`)
	if code != 0 {
		r.t.Fatalf("the next holder: exit code %d:\n%s", code, out)
	}
	got.output, got.caller = out, r.read("status")
	for i := range r.workers {
		name := fmt.Sprint("seen/w", i)
		got.alive = append(got.alive, exists(r.path(name+".alive"))())
		got.clean = append(got.clean, exists(r.path(name+".clean"))())
		got.terms = append(got.terms, len(r.read(name+".terms")))
	}
	return got
}

// stop ends the caller and the workers that are left.
func (r jobRun) stop(callerExited <-chan struct{}) {
	r.must(os.WriteFile(r.path("stop"), nil, 0o600))
	r.must(os.WriteFile(r.path("end"), nil, 0o600))
	waitFor(r.t, "the caller's exit", func() bool { return isClosed(callerExited) })
	alive, _ := filepath.Glob(r.path("w*.alive"))
	for _, name := range alive {
		waitFor(r.t, "the exit of "+name, func() bool { return flockIsFree(r.t, name) })
	}
}
