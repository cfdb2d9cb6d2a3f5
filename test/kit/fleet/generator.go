package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"dlm/test/kit/rig"
)

// With an assignment in this variable, the program is a generator.
const assignmentVariable = "DLM_FLEET_GENERATOR"

const (
	pollInterval = 100 * time.Millisecond
	pollTimeout  = time.Minute
)

// assignment is what a generator needs besides the command line.
type assignment struct {
	Share     share
	Dir       string
	Addresses []string
}

// beGenerator runs a share of the fleet. It answers each byte of its input with a tally, and
// returns when the input ends.
func beGenerator(ctx context.Context, s Settings, service Service, encoded string) error {
	var a assignment
	if err := json.Unmarshal([]byte(encoded), &a); err != nil {
		return fmt.Errorf("%s: %w", assignmentVariable, err)
	}
	c, err := service(s, a.Dir)
	if err != nil {
		return err
	}
	copy(c.Addresses, a.Addresses)
	// A non-blocking file goes through Go's poller, so a poll queues up with the servers' responses.
	if err := syscall.SetNonblock(syscall.Stdin, true); err != nil {
		return err
	}
	polls := os.NewFile(uintptr(syscall.Stdin), "polls")
	h := &holders{dial: c.Dial}
	go h.start(ctx, a.Share, s.TTL)
	for {
		if _, err := polls.Read(make([]byte, 1)); err != nil {
			return nil
		}
		if err := json.NewEncoder(os.Stdout).Encode(h.tally()); err != nil {
			return err
		}
	}
}

// generator is a child process that runs beGenerator.
type generator struct {
	cmd   *exec.Cmd
	stall stopwatch // of the polls

	polling sync.Mutex // guards the pipes
	polls   io.Writer
	tallies *json.Decoder

	mu   sync.Mutex
	last tally
	err  error
}

func startGenerator(a assignment) (*generator, error) {
	encoded, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), assignmentVariable+"="+string(encoded))
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, rig.DieWithParent()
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
	g := &generator{cmd: cmd, polls: in, tallies: json.NewDecoder(out)}
	go g.watch()
	return g, nil
}

// watch polls until the process has ended.
func (g *generator) watch() {
	for g.poll() == nil {
		time.Sleep(pollInterval)
	}
}

// poll brings latest up to date. A starved generator takes seconds to answer.
func (g *generator) poll() error {
	g.polling.Lock()
	defer g.polling.Unlock()
	defer time.AfterFunc(pollTimeout, g.kill).Stop()
	var t tally
	g.stall.start()
	defer g.stall.stop()
	_, err := g.polls.Write([]byte{0})
	if err == nil {
		err = g.tallies.Decode(&t)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		g.last = t
	} else if g.err == nil {
		g.err = fmt.Errorf("a load generator has exited, or was silent for %v: %w", pollTimeout, err)
	}
	return g.err
}

// latest returns the last answer, even beside an error.
func (g *generator) latest() (tally, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.last, g.err
}

func (g *generator) kill() { _ = g.cmd.Process.Kill() }
