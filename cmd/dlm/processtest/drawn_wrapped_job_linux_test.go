package processtest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

// wrapper runs a command, for which @ stands.
type wrapper struct {
	line      string
	needsRoot bool
	// The command gets a group of its own, or a session and another user.
	group, session bool
	// handsOver: the terminal can follow its command into a new group.
	handsOver bool
}

var wrappers = []wrapper{
	{line: `su nobody -s /bin/sh -c "@"`, needsRoot: true, session: true},
	{line: `runuser nobody -s /bin/sh -c "@"`, needsRoot: true, session: true},
	{line: `runuser -u root -- @`, needsRoot: true},
	{line: `timeout 900 @`, group: true},
	{line: `timeout --foreground 900 @`},
	{line: `$other -- @`, handsOver: true},
	{line: `$again @`, handsOver: true},
	{line: `bash script @`},
}

const jobQuit jobEnding = `gets Ctrl-\`

// wrappedJob is a job behind wrappers. It starts a daemon, and waits for a worker.
type wrappedJob struct {
	drawnJob
	command                           string
	pipe, prompt, suspended, usesRoot bool
	background                        bool // the command exits at once, and leaves the step
}

// nestedSteps run one after the other. The second waits for the first one's child, but not its daemon.
const nestedSteps = `$again bash -c 'setsid -f bash worker w2 obedient; (sleep 0.5; : >first) &' </dev/null >/dev/null 2>&1
$again test -e first || echo "the nested steps overlap" >out/nested
until test -e w2.ready; do sleep 0.02; done
`

func drawWrappedJob(seed uint64) (j wrappedJob) {
	r := rand.New(rand.NewPCG(seed, 1))
	endings := []jobEnding{jobExits, jobCancelled, jobCancelled, jobInterrupted, jobInterrupted, jobQuit, jobRevoked, jobOrphaned}
	j.ending = endings[r.IntN(len(endings))]
	j.terminal = j.ending == jobInterrupted || j.ending == jobQuit || r.IntN(2) == 0
	j.pipe, j.prompt, j.spareDaemons = r.IntN(2) == 0, r.IntN(3) > 0, r.IntN(2) == 0
	j.suspended = j.terminal && r.IntN(2) == 0
	j.workers = []workerKind{{}, {daemon: true}}
	j.command = "@"
	last := wrapper{handsOver: true}
	for _, i := range r.Perm(len(wrappers))[:1+r.IntN(2)] {
		w := wrappers[i]
		// Another user cannot run the test's dlm. And a script's timeout has no terminal without dlm either.
		if last.session || w.group && !last.handsOver {
			break
		}
		j.command, last = strings.Replace(j.command, "@", w.line, 1), w
		j.usesRoot = j.usesRoot || w.needsRoot
	}
	j.command = strings.Replace(j.command, "@", "bash job", 1)
	if j.ending == jobOrphaned && j.usesRoot {
		j.spareDaemons = true // su may reset the limit by which the watchdog finds daemons
	}
	j.script = "setsid -f bash worker w1 obedient </dev/null >/dev/null 2>&1\nuntil test -e w1.ready; do sleep 0.02; done\n"
	if !last.session && r.IntN(3) == 0 {
		j.script += nestedSteps
	}
	if j.prompt {
		j.script += []string{"", "stty -echo 2>/dev/null; "}[r.IntN(2)]
		j.script += `read -r line; test "$line" = input || echo "the answer is $line" >out/prompt` + "\n"
	}
	if j.background = j.ending == jobExits && r.IntN(2) == 0; j.background {
		j.script += "sh step >/dev/null 2>&1 &\n"
		j.suspended = false
		return j
	}
	// bash would ignore Ctrl-\.
	j.script += `exec sh -c 'sh step; exit $?' >/dev/null 2>&1` + "\n"
	return j
}

// wrappedFiles add to jobFiles. The step is slow to stop, and forks only then, so that Ctrl-Z cannot
// catch it between fork and exec.
var wrappedFiles = map[string]string{
	"script": `trap exit QUIT; "$@"; exit $?`,
	"holder": `echo $$ >holder.pid; exec "$@"`,
	"step": `exec 9>w0.alive 3<>finish; flock 9; echo $$ >step.pid
		trap 'sleep 0.3; exit 1' TERM; : >ready; read -r line <&3`,
}

// Wrappers change nothing about a job: its prompt and the keys work, and it has ended, except for its
// daemon, when the next holder starts.
func TestDrawnWrappedJobs(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("flock"); err != nil {
		t.Skip("skipped: flock is not installed")
	}
	var first, last uint64
	if _, err := fmt.Sscanf(*jobSeeds, "%d-%d", &first, &last); err != nil {
		t.Fatalf("-jobs must be FIRST-LAST: %v", err)
	}
	cannotSwitch := exec.Command("runuser", "-u", "nobody", "--", "test", "-x", os.TempDir()).Run()
	addr, _ := startServer(t)
	for seed := first; seed <= last; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if seed > 3 {
				testsize.Slow(t)
			}
			t.Parallel()
			j := drawWrappedJob(seed)
			if j.usesRoot && cannotSwitch != nil {
				t.Skip("skipped: su and runuser need root:", cannotSwitch)
			}
			j.run(jobRun{drawnJob: j.drawnJob, t: t, addr: addr, dir: t.TempDir(), lock: fmt.Sprint("job", seed)}, seed)
		})
	}
}

// caller returns the script that starts the job. At a terminal it has job control, as a user's shell has.
func (j wrappedJob) caller() string {
	line := "sh holder $lock " + j.command
	if j.pipe {
		line += " | cat"
	}
	if j.terminal {
		line = "set -m; " + line
	}
	if j.suspended {
		line += "\n: >suspended; read -r <>resume; fg"
	}
	return "ulimit -c 0; set -o pipefail; trap : INT\n" + line + "\necho $? >status.new; mv status.new status; read -r <>resume"
}

func (j wrappedJob) run(r jobRun, seed uint64) {
	t := r.t
	r.prepareForAllUsers()
	caller := exec.Command("bash", "-c", r.tools()+j.caller())
	keyboard, exited := r.start(caller)
	defer func() {
		if t.Failed() {
			processes, _ := exec.Command("ps", "-o", "pid,ppid,pgid,tpgid,stat,args", "-s", fmt.Sprint(caller.Process.Pid)).Output()
			t.Logf("make jobtest SEEDS=%d-%[1]d: a job that %s; --spare-daemons: %t\n%s\n\n%s\n%s",
				seed, j.ending, j.spareDaemons, j.caller(), j.script, processes)
		}
		r.killAll()
		<-exited
	}()
	waitFor(t, "the job's prompt and steps", exists(r.path("ready")))
	if j.suspended {
		r.suspendAndResume(keyboard)
	}
	if j.background {
		start(t, r.addr, "lock", r.lock, "--wait", "3s", "--", "true").end(exitNotAcquired, "")
	}
	codes := r.endWrapped(keyboard)
	waitFor(t, "the holder's exit", func() bool { return exists(r.path("status"))() || isClosed(exited) })
	got := r.observe()
	if got.alive[0] {
		t.Error("the step runs beside the next holder")
	}
	spared := got.alive[1] && got.terms[1] == 0
	if want := !j.ending.isLoss() || j.spareDaemons; spared != want || !want && got.alive[1] {
		t.Errorf("the daemon runs: %t, after %d SIGTERMs; want it spared: %t", got.alive[1], got.terms[1], want)
	}
	if complaints := r.read("out/prompt") + r.read("out/nested"); complaints != "" {
		t.Error(complaints)
	}
	if !slices.Contains(codes, strings.TrimSpace(got.caller)) {
		t.Errorf("the exit code is %q, want one of %q", got.caller, codes)
	}
}

func (r jobRun) prepareForAllUsers() {
	r.must(os.Mkdir(r.path("out"), 0o700))
	for _, name := range []string{"pause", "finish", "resume"} {
		r.must(syscall.Mkfifo(r.path(name), 0o600))
	}
	for _, files := range []map[string]string{jobFiles, wrappedFiles, {"job": r.script}} {
		for name, text := range files {
			r.must(os.WriteFile(r.path(name), []byte(text), 0o600))
		}
	}
	// The parent stays private, so only the job's processes reach the directory.
	r.must(exec.Command("chmod", "-R", "a+rwX", r.dir).Run())
}

func (r jobRun) pid(name string) int {
	pid, err := strconv.Atoi(strings.TrimSpace(r.read(name + ".pid")))
	r.must(err)
	return pid
}

func (r jobRun) suspendAndResume(keyboard io.Writer) {
	_, _ = keyboard.Write([]byte{'Z' - '@'})
	waitFor(r.t, "the shell after Ctrl-Z", exists(r.path("suspended")))
	waitFor(r.t, "the step's stop", func() bool { return strings.HasPrefix(r.states(), "T") })
	time.Sleep(300 * time.Millisecond) // the user types fg
	r.must(os.WriteFile(r.path("resume"), []byte("\n"), 0o600))
	// su overlooks a signal that comes before it waits for its child again.
	waitFor(r.t, "the job after fg", func() bool { return strings.Trim(r.states(), "S") == "" })
}

// states returns the letters that ps shows for the step and its ancestors below dlm.
func (r jobRun) states() (letters string) {
	for pid, holder := r.pid("step"), r.pid("holder"); pid != holder; {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		r.must(err)
		_, fields, _ := strings.Cut(string(stat), ") ")
		var state string
		_, err = fmt.Sscan(fields, &state, &pid)
		r.must(err)
		letters += state
	}
	return letters
}

// endWrapped brings about the job's ending, and returns the exit codes that the caller may see.
func (r jobRun) endWrapped(keyboard io.Writer) (codes []string) {
	switch r.ending {
	case jobCancelled:
		r.must(syscall.Kill(r.pid("holder"), syscall.SIGTERM))
		return []string{"143"}
	case jobInterrupted:
		_, _ = keyboard.Write([]byte{'C' - '@'})
		return []string{"130", ""} // the caller may end too
	case jobQuit:
		_, _ = keyboard.Write([]byte{'\\' - '@'})
		return []string{"131"}
	case jobRevoked:
		start(r.t, r.addr, "revoke", r.lock).end(0, "revoked")
		return []string{"70"}
	case jobOrphaned:
		r.must(syscall.Kill(r.pid("holder"), syscall.SIGKILL))
		return []string{"137"}
	}
	r.must(os.WriteFile(r.path("finish"), []byte("\n"), 0o600))
	return []string{"0"}
}

// killAll ends the processes that work in the job's directory.
func (r jobRun) killAll() {
	dir, err := filepath.EvalSymlinks(r.dir)
	r.must(err)
	waitFor(r.t, "the end of the job's processes", func() (none bool) {
		none = true
		links, _ := filepath.Glob("/proc/[0-9]*/cwd")
		for _, link := range links {
			if target, _ := os.Readlink(link); target == dir {
				pid, err := strconv.Atoi(filepath.Base(filepath.Dir(link)))
				r.must(err)
				_ = syscall.Kill(pid, syscall.SIGKILL)
				none = false
			}
		}
		return none
	})
}
