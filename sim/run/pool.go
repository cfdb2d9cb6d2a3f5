package run

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"dlm/sim"
)

// Died is the Failure.Number of a run whose process exited, or was killed because it hung.
const Died = "died"

// Pool runs seeds in child processes, one simulation at a time in each.
type Pool struct {
	// Program is the child's executable, which must call ServeIfAsked. The default is this program.
	Program string
	// Env is added to the children's environment.
	Env []string
	// Processes is the number of concurrent children, at least 1.
	Processes int
	// Hang is the real time after which a seed's process is killed. It only catches endless loops,
	// because a run is bounded by its number of events. The default is 5 minutes.
	Hang time.Duration
}

// Each runs seeds until next returns false, and passes the results to got, one at a time in order of
// completion. When ctx ends, running seeds finish and no more start. Each returns an error only if it
// cannot start a child.
func (p Pool) Each(ctx context.Context, next func() (uint64, bool), got func(Result)) error {
	if p.Program == "" {
		self, err := os.Executable()
		if err != nil {
			return err
		}
		p.Program = self
	}
	if p.Hang == 0 {
		p.Hang = 5 * time.Minute
	}
	var mu sync.Mutex // serializes next and got, so the caller needs no lock
	take := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		if ctx.Err() != nil {
			return 0, false
		}
		return next()
	}
	give := func(r Result) {
		mu.Lock()
		defer mu.Unlock()
		got(r)
	}
	errs := make([]error, max(p.Processes, 1))
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() { errs[i] = p.worker(take, give) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// worker keeps one child busy, and replaces it if it dies.
func (p Pool) worker(take func() (uint64, bool), give func(Result)) error {
	var c *child
	defer func() { c.stop() }()
	for {
		seed, ok := take()
		if !ok {
			return nil
		}
		if c == nil {
			var err error
			c, err = p.start()
			if err != nil {
				give(Result{Seed: seed, Failure: &sim.Failure{Number: Died, Text: err.Error()}})
				return err
			}
		}
		r, err := c.run(seed, p.Hang)
		if err != nil {
			c.stop()
			r = Result{
				Seed:    seed,
				Failure: &sim.Failure{Number: Died, Text: fmt.Sprintf("%v\n%s", err, c.stderr.String())},
			}
			c = nil
		}
		give(r)
	}
}

// GCPercent suits a simulation, which has a small live heap and allocates heavily.
const GCPercent = 2500

// childEnv is a child's default environment. A simulation has one thread, and more processors would
// double its cost of garbage collection.
var childEnv = []string{"GOMAXPROCS=1", "GOGC=" + strconv.Itoa(GCPercent)}

// child is one process.
type child struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	stderr *excerpt
}

func (p Pool) start() (*child, error) {
	c := &child{cmd: exec.Command(p.Program), stderr: &excerpt{limit: 16 << 10}}
	c.cmd.Env = slices.Concat(os.Environ(), childEnv, p.Env, []string{serveEnv + "=1"})
	c.cmd.Stderr = c.stderr
	var err error
	c.in, err = c.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := c.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	c.out = bufio.NewReaderSize(out, 64<<10)
	if err := c.cmd.Start(); err != nil {
		return nil, fmt.Errorf("a process for the simulation: %w", err)
	}
	return c, nil
}

func (c *child) run(seed uint64, hang time.Duration) (Result, error) {
	if _, err := fmt.Fprintln(c.in, seed); err != nil {
		return Result{}, fmt.Errorf("the process of the simulation is gone: %w", err)
	}
	hung := time.AfterFunc(hang, func() { _ = c.cmd.Process.Kill() })
	line, err := c.out.ReadBytes('\n')
	if !hung.Stop() {
		return Result{}, fmt.Errorf("no result after %v: the run hangs", hang)
	}
	if err != nil {
		return Result{}, fmt.Errorf("the process of the simulation ended: %w", err)
	}
	var r Result
	if err := json.Unmarshal(line, &r); err != nil {
		return Result{}, fmt.Errorf("the process of the simulation said %.200q, not a result: %w", line, err)
	}
	return r, nil
}

// stop closes the child's input and waits for it to exit.
func (c *child) stop() {
	if c == nil {
		return
	}
	_ = c.in.Close()
	slow := time.AfterFunc(10*time.Second, func() { _ = c.cmd.Process.Kill() })
	_ = c.cmd.Wait()
	slow.Stop()
}

// excerpt keeps the first and last bytes written to it. The first lines of a crash give its cause.
type excerpt struct {
	limit int
	first []byte
	last  []byte
}

func (t *excerpt) Write(b []byte) (int, error) {
	n := len(b)
	if room := t.limit/2 - len(t.first); room > 0 {
		take := min(room, len(b))
		t.first = append(t.first, b[:take]...)
		b = b[take:]
	}
	t.last = append(t.last, b...)
	if over := len(t.last) - t.limit/2; over > 0 {
		t.last = append(t.last[:0], t.last[over:]...)
	}
	return n, nil
}

func (t *excerpt) String() string {
	if len(t.last) == 0 {
		return string(t.first)
	}
	return string(t.first) + "\n...\n" + string(t.last)
}
