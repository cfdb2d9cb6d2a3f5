package processtest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

const (
	jobPartitioned jobEnding = "loses its server"
	jobUnattended  jobEnding = "has its dlm suspended"
	jobUnguarded   jobEnding = "loses its watchdog and its server"
)

// stalledJob is a job with workers that ignore SIGTERM. Its stalls begin before its ending, and last
// until it has been judged.
type stalledJob struct {
	ending  jobEnding
	wrapper string
	// The redirections from a stalled share, if any.
	dlmInput, workerInput string
	fullOutput            bool
	// procFile is a file of the job in /proc that blocks its readers, if any.
	procFile string
	// workers start a command in the background. The first leaves it in the command's group.
	workers []string
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func drawStalledJob(seed uint64) (j stalledJob) {
	r := rand.New(rand.NewPCG(seed, 2))
	endings := []jobEnding{jobExits, jobPartitioned, jobUnguarded, jobUnattended, jobOrphaned, jobRevoked}
	j.ending = endings[seed%uint64(len(endings))] // so that a few seeds cover all
	j.wrapper = pick(r, "", "", "timeout 900")
	j.dlmInput, j.workerInput = pick(r, "", "", "", "<share"), pick(r, "", "<share")
	j.procFile = pick(r, "", "", "cmdline", "stat", "task/$$/children")
	j.fullOutput = r.IntN(2) == 0 || !j.needsMounts()
	j.workers = []string{""}
	canList := j.procFile == "" || j.procFile == "cmdline"
	if canList {
		j.workers = append(j.workers, pick(r, "setsid", "timeout 900"))
	}
	return j
}

func (j stalledJob) needsShare() bool { return j.dlmInput != "" || j.workerInput != "" }

func (j stalledJob) needsMounts() bool { return j.needsShare() || j.procFile != "" }

// stalledWorker counts the rounds that it works after the next holder has started.
const stalledWorker = `trap '' TERM HUP; exec 9>$1.alive 3<>pause; flock 9; : >$1.ready
	until test -e stop; do test -e next && echo >>$1.beside; read -t 0.05 -u 3; done`

const workerRound = 50 * time.Millisecond

func (j stalledJob) script() string {
	script := "trap '' TERM HUP; exec 3<>pause\n"
	for i, start := range j.workers {
		script += fmt.Sprintf("%s bash stalled w%d %s &\nuntil test -e w%[2]d.ready; do read -t 0.05 -u 3; done\n", start, i, j.workerInput)
	}
	// To open a named pipe blocks, as does a read of /proc that needs a lock of a stalled process.
	switch j.procFile {
	case "":
	case "cmdline": // of a group's leader
		script += "mount --bind blocker /proc/$!/cmdline || exit\n"
	default:
		script += "mount --bind blocker /proc/$$/" + j.procFile + " || exit\n"
	}
	return script + ": >ready; wait\n"
}

// A stalled input, output or read of /proc neither lets a job outlive its lock, nor costs it the lock.
func TestDrawnStalledJobs(t *testing.T) {
	t.Parallel()
	cannotMount := exec.Command("unshare", "-m", "sh", "-c", "mount --bind /dev/null /proc/$$/stat").Run()
	forJobSeeds(t, func(t *testing.T, addr string, seed uint64) {
		if seed > 3 {
			testsize.Slow(t)
		}
		j := drawStalledJob(seed)
		if j.needsMounts() && cannotMount != nil {
			t.Skip("skipped: mounts need root:", cannotMount)
		}
		t.Logf("make jobtest SEEDS=%d-%[1]d: %+v", seed, j)
		for try := range lossTries {
			r := jobRun{t: t, addr: addr, dir: t.TempDir(), lock: fmt.Sprintf("job%d-%d", seed, try)}
			if j.run(r, 5*time.Second<<try) {
				return
			}
		}
		t.Error("in every attempt, the job has ended before its time")
	})
}

// run returns false if a slow machine may have ended the lease.
func (j stalledJob) run(r jobRun, ttl time.Duration) (judged bool) {
	t, worst := r.t, stalls(r.t)
	r.script = j.script()
	r.prepareForAllUsers()
	r.must(os.WriteFile(r.path("stalled"), []byte(stalledWorker), 0o600))
	r.must(syscall.Mkfifo(r.path("blocker"), 0o600))
	link := newProxy(t, r.addr)
	holder, share := j.holder(r, link.addr, ttl)
	_, exited := r.start(holder)
	defer r.killAll()
	defer r.unblockProc()
	if share != nil {
		defer share.close()
	}
	waitFor(t, "the job", func() bool { return exists(r.path("ready"))() || isClosed(exited) })
	watchdog := watchdogOf(holder.Process)
	if watchdog == nil || isClosed(exited) {
		return false
	}
	defer func() { _ = watchdog.Kill() }() // it would wait for the blocked file for ever
	if share != nil {
		share.stall()
	}
	if j.ending != jobExits {
		j.lose(r, holder.Process, watchdog, link)
		j.checkWorkersEnd(r, worst)
		return true
	}
	time.Sleep(ttl * 3 / 2)
	r.must(os.WriteFile(r.path("stop"), nil, 0o600))
	waitFor(t, "dlm's exit", func() bool {
		r.unblockProc()
		return isClosed(exited)
	})
	if code := holder.ProcessState.ExitCode(); code != 0 {
		if worst() > ttl/20 {
			return false
		}
		t.Errorf("the stall has cost the job its lock: exit code %d", code)
	}
	return true
}

// holder returns the command that becomes dlm, and its share if it has one. Mounts are private to it.
func (j stalledJob) holder(r jobRun, server string, ttl time.Duration) (holder *exec.Cmd, s *share) {
	line := fmt.Sprintf("exec dlm lock %s --server %s --ttl %v -- %s bash job %s", r.lock, server, ttl, j.wrapper, j.dlmInput)
	if j.needsShare() {
		line = mountShare + " && " + line
	}
	holder = exec.Command("bash", "-c", r.tools()+line)
	if j.needsMounts() {
		holder = exec.Command("unshare", append([]string{"-m"}, holder.Args...)...)
	}
	holder.Env = []string{serverResponds + "=", outputBlocks + "=1"} // the real timeouts
	if j.fullOutput {
		full := brokenStreams["full pipe"](r.t)
		holder.Stdout, holder.Stderr = full, full
	}
	if j.needsShare() {
		var err error
		if s, err = newShare(); err != nil {
			r.t.Skip("skipped: no FUSE:", err)
		}
		holder.ExtraFiles = []*os.File{s.device}
	}
	return holder, s
}

// unblockProc lets the readers that are waiting see an empty file.
func (r jobRun) unblockProc() {
	f, err := os.OpenFile(r.path("blocker"), os.O_RDWR, 0)
	r.must(err)
	r.must(f.Close())
}

// watchdogOf returns nil if dlm has none any more.
func watchdogOf(dlm *os.Process) *os.Process {
	out, _ := exec.Command("sh", "-c", fmt.Sprintf(`for child in $(cat /proc/%d/task/*/children); do
		grep -qx exe /proc/$child/comm && echo $child; done`, dlm.Pid)).Output()
	var pid int
	if _, err := fmt.Sscan(string(out), &pid); err != nil {
		return nil
	}
	watchdog, _ := os.FindProcess(pid)
	return watchdog
}

// lose ignores errors, because on a slow machine the lock may be lost already.
func (j stalledJob) lose(r jobRun, dlm, watchdog *os.Process, link *proxy) {
	switch j.ending {
	case jobUnguarded:
		_ = watchdog.Kill()
		link.cut.Store(true)
	case jobPartitioned:
		link.cut.Store(true)
	case jobUnattended:
		_ = dlm.Signal(syscall.SIGSTOP)
	case jobOrphaned:
		_ = dlm.Kill()
	case jobRevoked:
		_ = start(r.t, r.addr, "revoke", r.lock).Wait()
	}
}

// checkWorkersEnd allows for a machine that wakes dlm late.
func (j stalledJob) checkWorkersEnd(r jobRun, worst func() time.Duration) {
	start(r.t, r.addr, "lock", r.lock, "--", "touch", r.path("next")).end(0, "")
	for i := range j.workers {
		name := fmt.Sprint("w", i)
		overlaps := func() bool { return len(r.read(name+".beside")) > 10+int(2*worst()/workerRound) }
		waitFor(r.t, "the end of "+name, func() bool {
			if overlaps() {
				r.t.Fatalf("worker %d runs beside the next holder", i)
			}
			return flockIsFree(r.t, r.path(name+".alive"))
		})
	}
}

// forJobSeeds runs a parallel subtest for each seed of -jobs, all with one server.
func forJobSeeds(t *testing.T, test func(t *testing.T, addr string, seed uint64)) {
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
			t.Parallel()
			test(t, addr, seed)
		})
	}
}
