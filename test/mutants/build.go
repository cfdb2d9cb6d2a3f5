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
	// limit is how much CPU time a process may take. That hardly depends on what else runs, so it tells
	// a mutant that never ends from a slow machine.
	limit    time.Duration
	record   record
	controls controls
}

// stuck ends a mutant that waits for ever, and so takes no CPU time.
const stuck = 2 * time.Hour

// command is a program that the system kills at the limit.
func (w *workshop) command(ctx context.Context, binary string, args ...string) (*exec.Cmd, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, stuck)
	seconds := fmt.Sprint(int((w.limit + time.Second - 1) / time.Second))
	return exec.CommandContext(ctx, "sh", append([]string{"-c", `ulimit -t "$0" && exec "$@"`, seconds, binary}, args...)...), cancel
}

// killedAtLimit returns an error if a process did not end by itself.
func killedAtLimit(p *os.ProcessState) error {
	if p == nil {
		return nil
	}
	if status, ok := p.Sys().(syscall.WaitStatus); ok && status.Signaled() && status.Signal() == syscall.SIGKILL {
		return fmt.Errorf("does not end: killed after %.0f s of CPU time", (p.UserTime() + p.SystemTime()).Seconds())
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

// unshrunk makes a property test end with the first case that fails: a smaller one may cost a slow machine more than the limit.
// It is seeded.Unshrunk, whose package would add rapid's flags to this program.
const unshrunk = "DLM_TEST_UNSHRUNK=1"

// run runs a test binary in its package's directory, as `go test` would.
func (w *workshop) run(ctx context.Context, binary, pkg string, args ...string) (out string, passed bool, err error) {
	cmd, cancel := w.command(ctx, binary, args...)
	defer cancel()
	cmd.Dir = filepath.Join(w.root, pkg)
	cmd.Env = append(os.Environ(), unshrunk)
	cmd.WaitDelay = 5 * time.Second
	var b bytes.Buffer
	cmd.Stdout, cmd.Stderr = &b, &b
	err = cmd.Run()
	if err := killedAtLimit(cmd.ProcessState); err != nil {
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

// seedRange is the seeds from first to last.
type seedRange struct{ first, last uint64 }

// seedsOf returns the seeds of worlds with so many servers. Package sim/plan says which those are.
func (w *workshop) seedsOf(servers int) seedRange {
	base := uint64(servers) * 1_000_000_000
	return seedRange{base + w.from, base + w.to}
}

// simulate runs seeds until isLast accepts a failure. If some promises are wanted, a run goes on past
// the others.
func (w *workshop) simulate(ctx context.Context, binary string, seeds seedRange, wanted []string, isLast func(death) bool) ([]death, error) {
	cmd, cancel := w.command(ctx, binary)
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
		return killedAtLimit(cmd.ProcessState)
	}
	var deaths []death
	results := json.NewDecoder(out)
	for seed := seeds.first; seed <= seeds.last; seed++ {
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

// try runs a self-test. A test that draws plans runs these seeds, or its usual ones if there are none.
func (w *workshop) try(ctx context.Context, binary string, t *selfTest, seeds string) (out string, passed bool, err error) {
	args := []string{"-test.run=^" + t.name + "$", "-test.timeout=0", "-test.v"}
	switch {
	case t.pkg == "./sim":
		args = append(args, fmt.Sprintf("-seeds=%d-%d", w.from, w.to), "-minimise=0")
	case seeds != "":
		args = append(args, "-seeds="+seeds)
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
