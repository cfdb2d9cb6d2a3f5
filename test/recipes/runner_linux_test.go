package recipes

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"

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
	cancelled bool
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
		for _, step := range j.steps {
			r.failed = r.failed || !r.run(t, step, output, true)
		}
		if j.always != "" && !r.run(t, j.always, output, false) {
			r.failed = true
		}
	}()
}

// run reports whether a step has succeeded, or was skipped.
func (r *runner) run(t *testing.T, script string, output *os.File, cancellable bool) bool {
	r.mu.Lock()
	if cancellable && r.cancelled {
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
	if cancellable {
		r.step = cmd.Process
	}
	r.mu.Unlock()
	if err != nil {
		t.Error(err)
		return false
	}
	err = cmd.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.step = nil
	return err == nil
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

// killRemaining kills every process that has the job's tracking variable.
func (r *runner) killRemaining() { children.KillAllWith(r.tracking) }
