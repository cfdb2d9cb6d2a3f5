package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// workshop builds and runs test binaries. The sources are changed by an overlay in a temporary directory: the work tree is
// read and never written.
type workshop struct {
	goTool   string
	root     string // of the module
	dir      string // temporary
	from, to uint64 // seeds
	// limit is how much CPU time the runs of one mutant may take; 0 = by what the unmutated code took.
	limit  time.Duration
	record record

	mu   sync.Mutex
	took map[string]time.Duration // CPU time of the first run by what was run, which is the unmutated code's
}

// A mutant that never ends is told from a slow machine by the CPU time that it takes, which hardly depends on what else runs. One that
// waits for ever takes none: that ends by the clock, very late.
const (
	firstBudget = 20 * time.Minute // of what was never run
	slack       = 30 * time.Second
	stuck       = 10 * time.Minute
)

// budget is the CPU time for a run of what.
func (w *workshop) budget(what string) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch took, ok := w.took[what]; {
	case w.limit > 0:
		return w.limit
	case ok:
		return 10*took + slack
	}
	return firstBudget
}

// command is a program that the system kills when it has taken its budget.
func (w *workshop) command(ctx context.Context, what, binary string, args ...string) (*exec.Cmd, context.CancelFunc) {
	budget := w.budget(what)
	ctx, cancel := context.WithTimeout(ctx, stuck+10*budget)
	seconds := fmt.Sprint(int((budget + time.Second - 1) / time.Second))
	return exec.CommandContext(ctx, "sh", append([]string{"-c", `ulimit -t "$0" && exec "$@"`, seconds, binary}, args...)...), cancel
}

// ended looks at a process that has ended: the error says that it had to be ended.
func (w *workshop) ended(what string, p *os.ProcessState) error {
	if p == nil {
		return nil
	}
	took := p.UserTime() + p.SystemTime()
	if status, ok := p.Sys().(syscall.WaitStatus); ok && status.Signaled() && status.Signal() == syscall.SIGKILL {
		return fmt.Errorf("does not end: killed after %.0f s of CPU time", took.Seconds())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, ok := w.took[what]; !ok {
		if w.took == nil {
			w.took = map[string]time.Duration{}
		}
		w.took[what] = took
	}
	return nil
}

// overlay writes the changed files of a mutant and the map that `go build -overlay` wants; nil: no change.
func (w *workshop) overlay(m *mutant, dir string) (string, error) {
	replace := map[string]string{}
	if m != nil {
		for i, file := range m.files() {
			path := filepath.Join(w.root, file)
			b, err := os.ReadFile(path)
			if err != nil {
				return "", fmt.Errorf("does not apply: %w", err)
			}
			text, err := m.applyInPlace(file, string(b))
			if err != nil {
				return "", err
			}
			changed := filepath.Join(dir, fmt.Sprintf("%d-%s", i, filepath.Base(file)))
			if err := os.WriteFile(changed, []byte(text), 0o644); err != nil {
				return "", err
			}
			replace[path] = changed
		}
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, b, 0o644)
}

// build makes the test binary of a package, or the simulator, as the mutant changes it; nil: as it is.
func (w *workshop) build(ctx context.Context, m *mutant, pkg string) (string, error) {
	dir, err := os.MkdirTemp(w.dir, "")
	if err != nil {
		return "", err
	}
	overlay, err := w.overlay(m, dir)
	if err != nil {
		return "", err
	}
	binary := filepath.Join(dir, "program")
	args := []string{"test", "-c", "-vet=off"}
	if pkg == simulator {
		args = []string{"build", "-buildvcs=false"}
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	args = append(args, "-ldflags=-s -w", "-toolexec", "'"+self+"'", "-overlay", overlay, "-o", binary, pkg)
	cmd := exec.CommandContext(ctx, w.goTool, args...)
	cmd.Dir = w.root
	// Compiling takes most of a mutant's time, and the compiler's garbage collector a quarter of that.
	cmd.Env = append(os.Environ(), "GOGC=400", archivesVariable+"="+w.dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("does not compile: %w\n%s", err, out)
	}
	return binary, nil
}

// unshrunk makes a property test end with the first case that fails: a smaller one may cost a slow machine more than the budget.
// It is seeded.Unshrunk, whose package would add rapid's flags to this program.
const unshrunk = "DLM_TEST_UNSHRUNK=1"

// run runs a test binary in its package's directory, as `go test` would.
func (w *workshop) run(ctx context.Context, binary, pkg string, args ...string) (out string, passed bool, err error) {
	what := pkg + " " + strings.Join(args, " ")
	cmd, cancel := w.command(ctx, what, binary, args...)
	defer cancel()
	cmd.Dir = filepath.Join(w.root, pkg)
	cmd.Env = append(os.Environ(), unshrunk)
	cmd.WaitDelay = 5 * time.Second
	var b bytes.Buffer
	cmd.Stdout, cmd.Stderr = &b, &b
	err = cmd.Run()
	if err := w.ended(what, cmd.ProcessState); err != nil {
		return b.String(), false, err
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return b.String(), false, nil
	}
	return b.String(), err == nil, err
}

// simulator is the program that runs seeds: package sim/run makes one that is started with serve in its environment read
// seeds from its input, and write what came of each as a line of JSON.
const (
	simulator = "./sim/cmd"
	serve     = "DLM_SIM_SERVE=1"
	only      = "DLM_SIM_ONLY="
)

// death is how the simulator noticed a mutant.
type death struct {
	Seed    uint64
	Failure *struct{ Number, Text string }
}

// simulate runs the seeds of worlds with so many servers, until isLast accepts a failure. If some
// promises are wanted, a run goes on past the others.
func (w *workshop) simulate(ctx context.Context, binary string, servers int, wanted []string, isLast func(death) bool) ([]death, error) {
	what := fmt.Sprint(simulator, " ", servers)
	first := uint64(servers) * 1_000_000_000 // package sim/plan says which seeds are of which world
	cmd, cancel := w.command(ctx, what, binary)
	defer cancel()
	cmd.Dir = w.root
	cmd.Env = append(os.Environ(), serve, only+strings.Join(wanted, " "))
	var said bytes.Buffer
	cmd.Stderr = &said
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	end := func() error {
		_ = in.Close() // it ends by itself then
		_ = cmd.Wait()
		return w.ended(what, cmd.ProcessState)
	}
	var deaths []death
	results := json.NewDecoder(out)
	for seed := first + w.from; seed <= first+w.to; seed++ {
		d := death{}
		_, err := fmt.Fprintln(in, seed)
		if err == nil {
			err = results.Decode(&d)
		}
		switch {
		case err != nil:
			if err := end(); err != nil {
				return deaths, fmt.Errorf("seed %d %w", seed, err)
			}
			return deaths, fmt.Errorf("seed %d: the simulator's process gives no result: %w\n%s", seed, err, tail(said.String(), 20))
		case d.Seed != seed:
			return deaths, errors.Join(fmt.Errorf("asked for seed %d, got a result of seed %d", seed, d.Seed), end())
		case d.Failure == nil:
			continue
		}
		deaths = append(deaths, d)
		if isLast(d) {
			break
		}
	}
	return deaths, end()
}

// try runs a self-test.
func (w *workshop) try(ctx context.Context, binary string, t *selfTest) (out string, passed bool, err error) {
	args := []string{"-test.run=^" + t.name + "$", "-test.timeout=0", "-test.v"}
	if t.pkg == "./sim" {
		args = append(args, fmt.Sprintf("-seeds=%d-%d", w.from, w.to), "-minimise=0")
	}
	out, passed, err = w.run(ctx, binary, t.pkg, args...)
	if err == nil && !strings.Contains(out, "=== RUN   "+t.name+"\n") {
		return out, passed, fmt.Errorf("%s has no %s", t.pkg, t.name)
	}
	return out, passed, err
}

func tail(text string, n int) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}
