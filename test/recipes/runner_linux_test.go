package recipes

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/test/kit/children"
)

// runner runs a job as a CI system does. Each step is a shell in a process group of its own, and
// all its processes inherit a tracking variable.
type runner struct {
	shell, dir string
	env        []string
	tracking   string

	ended chan struct{} // the last step's shell has exited, and failed is set
	gone  chan struct{} // so have all processes that still had the steps' output, which is in output
	// failed is true if a step has failed. A cancellation alone does not set it.
	failed bool
	output bytes.Buffer

	mu        sync.Mutex
	step      *os.Process // nil between the steps, and during the one that always runs
	giveUp    func()      // ends the wait for step, which then counts as failed
	cancelled bool
	repeats   bool // after the cancellation, the job starts again
	killed    bool // no further step starts
}

func (r *runner) start(t *testing.T, j job) {
	r.ended, r.gone = make(chan struct{}), make(chan struct{})
	r.tracking = "RECIPES_JOB=" + r.dir
	collected, output, err := os.Pipe()
	check(t, err)
	go func() {
		defer close(r.gone)
		_, _ = io.Copy(&r.output, collected)
		_ = collected.Close()
		<-r.ended
	}()
	go func() {
		defer close(r.ended)
		defer func() { _ = output.Close() }()
		for again := true; again; again = r.startsAgain() {
			r.failed = false
			for _, step := range j.steps {
				r.failed = r.failed || !r.run(t, step, output, true)
			}
		}
		if j.always != "" && !r.run(t, j.always, output, false) {
			r.failed = true
		}
	}()
}

func (r *runner) startsAgain() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.repeats {
		return false
	}
	r.repeats, r.cancelled = false, false
	return true
}

// run reports whether a step has succeeded, or was skipped.
func (r *runner) run(t *testing.T, script string, output *os.File, cancellable bool) bool {
	r.mu.Lock()
	if r.killed || cancellable && r.cancelled {
		r.mu.Unlock()
		return true
	}
	file := filepath.Join(r.dir, "step")
	cmd := exec.Command(r.shell, file)
	cmd.Dir, cmd.Stdout, cmd.Stderr = r.dir, output, output
	cmd.Env = append(slices.Clone(r.env), r.tracking)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	_ = os.Remove(file) // an earlier step's process may still read it
	err := cmp.Or(os.WriteFile(file, []byte(script+"\n"), 0o600), cmd.Start())
	succeeded := make(chan bool, 2)
	if cancellable {
		r.step = cmd.Process
		r.giveUp = func() { succeeded <- false }
	}
	r.mu.Unlock()
	if err != nil {
		t.Error(err)
		return false
	}
	go func() { succeeded <- cmd.Wait() == nil }()
	result := <-succeeded
	r.mu.Lock()
	defer r.mu.Unlock()
	r.step = nil
	return result
}

// stepSleeps reports whether the current step's shell is blocked, as when it waits for a command. A
// shell that is still starting that command reacts differently to a signal.
func (r *runner) stepSleeps() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.step == nil {
		return true
	}
	stat, _ := os.ReadFile("/proc/" + strconv.Itoa(r.step.Pid) + "/stat")
	return bytes.Contains(stat, []byte(") S "))
}

// cancel signals the current step's shell or its process group, and skips the later steps.
func (r *runner) cancel(sig syscall.Signal, group bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancelled = true
	switch {
	case r.step == nil:
	case group:
		_ = syscall.Kill(-r.step.Pid, sig)
	default:
		_ = r.step.Signal(sig)
	}
}

// abandon leaves the current step running, and goes on to the step that always runs, or back to the first.
func (r *runner) abandon(repeat bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.cancelled, r.repeats = true, repeat
	r.giveUp()
}

// cancelChildrenFirst skips the later steps, and sends SIGTERM to each process that the current step has
// now. After each signal it calls between, and gives that process some time to exit.
func (r *runner) cancelChildrenFirst(grace time.Duration, between func()) {
	r.mu.Lock()
	r.cancelled = true
	processes := childrenFirst(r.step.Pid)
	r.mu.Unlock()
	for _, p := range processes {
		_ = p.Signal(syscall.SIGTERM)
		between()
		ctx, cancel := context.WithTimeout(context.Background(), grace)
		eventually(ctx, func() bool { return p.Signal(syscall.Signal(0)) != nil })
		cancel()
		_ = p.Release()
	}
}

// childrenFirst lists a process after its descendants, and siblings by falling process ID.
func childrenFirst(pid int) (all []*os.Process) {
	var direct []int
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, file := range threads {
		list, _ := os.ReadFile(file)
		for field := range strings.FieldsSeq(string(list)) {
			child, _ := strconv.Atoi(field)
			direct = append(direct, child)
		}
	}
	slices.Sort(direct)
	for _, child := range slices.Backward(direct) {
		all = append(all, childrenFirst(child)...)
	}
	self, _ := os.FindProcess(pid) // it cannot fail on Unix
	return append(all, self)
}

// killRemaining ends the job, and kills every process that has its tracking variable.
func (r *runner) killRemaining() {
	r.mu.Lock()
	r.killed = true
	r.mu.Unlock()
	children.KillAllWith(r.tracking)
}
