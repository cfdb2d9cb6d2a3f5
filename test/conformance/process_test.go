package conformance

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dlm/internal/testkit/rig"
	"dlm/test/conformance/protocol"
)

// process is a running driver.
type process struct {
	run     *run
	library *library
	cmd     *exec.Cmd
	stdin   io.Writer
	unblock io.Writer // its descriptor 3
	exited  chan struct{}
	// stalled is set while it cannot answer, so that the runner does not wait for it in passing.
	stalled atomic.Bool

	mu     sync.Mutex
	calls  []*call // by ID - 1
	stderr []string
}

// call is a command that has been sent.
type call struct {
	process *process
	command protocol.Command
	sent    time.Time
	replies chan reply
}

type reply struct {
	protocol.Reply
	arrived time.Time
}

// starting limits the interpreters that start at once. They would starve those that hold leases.
var starting = make(chan struct{}, 2)

// start starts a driver with additional environment variables.
func (r *run) start(l *library, env ...string) *process {
	starting <- struct{}{}
	defer func() { <-starting }()
	p := &process{run: r, library: l, cmd: exec.Command(l.command[0], l.command[1:]...), exited: make(chan struct{})}
	p.cmd.Env, p.cmd.SysProcAttr = slices.Concat(cleanEnvironment(), l.env, env), rig.DieWithParent()
	blocked, unblock, err := os.Pipe()
	r.must(harness, err)
	defer blocked.Close()
	r.onExit(func() { _ = unblock.Close() })
	p.cmd.ExtraFiles, p.unblock = []*os.File{blocked}, unblock
	p.stdin, err = p.cmd.StdinPipe()
	r.must(harness, err)
	stdout, err := p.cmd.StdoutPipe()
	r.must(harness, err)
	stderr, err := p.cmd.StderrPipe()
	r.must(harness, err)
	r.must(harness, p.cmd.Start())
	r.onExit(func() {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
	})
	go p.readReplies(stdout)
	go p.readErrors(stderr)
	p.send(protocol.Command{Op: "ping"}).ok()
	return p
}

// cleanEnvironment leaves out the variables that would send a client elsewhere.
func cleanEnvironment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return strings.HasPrefix(name, "DLM_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY")
	})
}

func (p *process) readReplies(stdout io.Reader) {
	defer close(p.exited)
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		got := reply{arrived: time.Now()}
		p.run.logf("%v -> %s", p, lines.Bytes())
		err := json.Unmarshal(lines.Bytes(), &got.Reply)
		p.mu.Lock()
		calls := p.calls
		p.mu.Unlock()
		if err != nil || got.ID < 1 || got.ID > len(calls) {
			p.run.cancel(failed(harness, "%v wrote %q", p, lines.Bytes()))
			return
		}
		calls[got.ID-1].replies <- got
	}
}

func (p *process) readErrors(stderr io.Reader) {
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		p.run.logf("%v: %s", p, lines.Bytes())
		p.mu.Lock()
		p.stderr = append(p.stderr, lines.Text())
		p.mu.Unlock()
	}
}

func (p *process) String() string { return fmt.Sprintf("%s[%d]", p.library.name, p.cmd.Process.Pid) }

func (p *process) send(command protocol.Command) *call {
	p.mu.Lock()
	defer p.mu.Unlock()
	command.ID = len(p.calls) + 1
	c := &call{process: p, command: command, sent: time.Now(), replies: make(chan reply, 2)}
	p.calls = append(p.calls, c)
	line, _ := json.Marshal(command)
	p.run.logf("%v <- %s", p, line)
	_, _ = p.stdin.Write(append(line, '\n')) // if the driver has exited, wait reports that
	return c
}

// wait returns the next reply. If there is none, the given check fails.
func (c *call) wait(under check) reply {
	p := c.process
	ctx, cancel := p.run.bounded(under)
	defer cancel()
	select {
	case got := <-c.replies:
		return got
	case <-p.exited:
		panic(failed(result, "%v exited during %s %d", p, c.command.Op, c.command.ID))
	case <-ctx.Done():
		panic(failed(under, "%v does not reply to %s %d", p, c.command.Op, c.command.ID))
	}
}

// expect waits for a reply with one of the errors, where "" is success.
func (c *call) expect(errors ...protocol.Error) reply {
	got := c.wait(progress)
	under := result
	if got.Error == protocol.Lost {
		under = leaseKept
	}
	c.process.run.require(slices.Contains(errors, got.Error), under, "%v: %s %d ended with %q (%s), want one of %q",
		c.process, c.command.Op, c.command.ID, got.Error, got.Message, errors)
	return got
}

func (c *call) ok() reply { return c.expect("") }

// pause stops the process, and returns when all of its threads stand still.
func (p *process) pause() {
	p.stalled.Store(true)
	p.run.must(harness, p.cmd.Process.Signal(syscall.SIGSTOP))
	var status syscall.WaitStatus
	_, err := syscall.Wait4(p.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
	p.run.must(harness, err)
}

func (p *process) resume() {
	p.run.must(harness, p.cmd.Process.Signal(syscall.SIGCONT))
	p.stalled.Store(false)
}

func (p *process) threads() int {
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.cmd.Process.Pid))
	p.run.must(harness, err)
	return len(tasks)
}

// warned reports whether the process has written to its standard error.
func (p *process) warned() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.stderr) > 0
}
