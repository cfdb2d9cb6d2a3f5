package conformance

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/kit/rig"
)

// driver is the process around a library. Any number of runs can use it at once.
type driver struct {
	library *library
	cmd     *exec.Cmd
	stdin   io.Writer
	unblock *os.File      // its descriptor 3
	silent  chan struct{} // closed when its output has ended
	ending  error         // why it is silent

	stderrRead chan struct{}
	killed     sync.Once

	mu     sync.Mutex
	calls  []*call // by ID - 1
	stderr []string
}

// call is a command that has been sent.
type call struct {
	run      *run
	driver   *driver
	command  protocol.Command
	sent     time.Time
	replies  chan reply
	answered int            // only the reader of the replies uses it
	last     protocol.Reply // that was expected
}

type reply struct {
	protocol.Reply
	arrived time.Time
}

// startDriver starts a driver with additional environment variables.
func startDriver(l *library, env ...string) (*driver, error) {
	d := &driver{library: l, cmd: exec.Command(l.command[0], l.command[1:]...), silent: make(chan struct{})}
	d.cmd.Dir, d.cmd.Env = l.dir, slices.Concat(cleanEnvironment(), l.env, env)
	d.cmd.SysProcAttr = cmp.Or(rig.DieWithParent(), &syscall.SysProcAttr{})
	d.cmd.SysProcAttr.Setpgid = true
	blocked, unblock, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer blocked.Close()
	stdin, err0 := d.cmd.StdinPipe()
	stdout, err1 := d.cmd.StdoutPipe()
	stderr, err2 := d.cmd.StderrPipe()
	d.cmd.ExtraFiles, d.unblock, d.stdin = []*os.File{blocked}, unblock, stdin
	if err := errors.Join(err0, err1, err2, d.cmd.Start()); err != nil {
		return nil, errors.Join(err, unblock.Close())
	}
	d.stderrRead = make(chan struct{})
	go d.readWarnings(stderr)
	go func() {
		defer close(d.silent)
		d.ending = d.readReplies(stdout)
		d.kill()
		if d.ending == nil {
			d.ending = fmt.Errorf("has ended its output (%v)", d.cmd.ProcessState)
		}
	}()
	return d, nil
}

// capabilities asks for the driver's declaration.
func (d *driver) capabilities(ctx context.Context) (declared capability, err error) {
	r := &run{stretch: 1}
	r.ctx, r.cancel = context.WithCancelCause(ctx)
	defer r.cancel(nil)
	r.protect(func() {
		declared, err = parseCapabilities(d.send(r, protocol.Command{Op: "capabilities"}).ok().Capabilities)
	})
	if cause := context.Cause(r.ctx); cause != nil {
		err = errors.New(failureText(cause))
	}
	if lines := d.warnings(); err != nil && len(lines) > 0 {
		err = fmt.Errorf("%w\nits standard error:\n%s", err, strings.Join(lines[max(0, len(lines)-*traceLines):], "\n"))
	}
	return declared, err
}

// cleanEnvironment leaves out the variables that would send a client elsewhere.
func cleanEnvironment() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return strings.HasPrefix(name, "DLM_") || strings.HasSuffix(strings.ToUpper(name), "_PROXY")
	})
}

// signal reaches the whole process group, because the command may be a shell or another wrapper.
func (d *driver) signal(s syscall.Signal) error { return syscall.Kill(-d.cmd.Process.Pid, s) }

func (d *driver) kill() {
	d.killed.Do(func() {
		_ = d.signal(syscall.SIGKILL)
		select { // Wait would discard its last lines
		case <-d.stderrRead:
		case <-time.After(5 * time.Second): // a child that has left the group keeps the pipe open
		}
		_ = d.cmd.Wait()
		_ = d.unblock.Close()
	})
}

func (d *driver) String() string { return fmt.Sprintf("%s[%d]", d.library.name, d.cmd.Process.Pid) }

// readReplies returns nil at the end of the output, or else what is wrong with it.
func (d *driver) readReplies(stdout io.Reader) error {
	lines := bufio.NewScanner(stdout)
	lines.Buffer(nil, 8<<20) // a reply can have a whole file
	for lines.Scan() {
		if err := d.deliver(lines.Bytes()); err != nil {
			return fmt.Errorf("wrote %#.200q, which is not a reply: %w", lines.Text(), err)
		}
	}
	if err := lines.Err(); err != nil {
		return fmt.Errorf("has unreadable output: %w", err)
	}
	return nil
}

func (d *driver) deliver(line []byte) error {
	got := reply{arrived: time.Now()}
	if err := json.Unmarshal(line, &got.Reply); err != nil {
		return err
	}
	d.mu.Lock()
	calls := d.calls
	d.mu.Unlock()
	if got.ID < 1 || got.ID > len(calls) {
		return fmt.Errorf("no command has the id %d", got.ID)
	}
	c := calls[got.ID-1]
	if c.answered++; c.answered > cap(c.replies) {
		return fmt.Errorf("command %d already has its reply", got.ID)
	}
	c.run.logf("%v -> %.500s", d, line)
	c.replies <- got
	return nil
}

func (d *driver) readWarnings(stderr io.Reader) {
	defer close(d.stderrRead)
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		d.note(lines.Text())
	}
	_, _ = io.Copy(io.Discard, stderr) // after a line that was too long
}

func (d *driver) note(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stderr = append(d.stderr, line)
}

// warnings returns the lines of its standard error.
func (d *driver) warnings() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stderr
}

// prepare numbers a command, and awaits its reply.
func (d *driver) prepare(r *run, command protocol.Command) *call {
	d.mu.Lock()
	defer d.mu.Unlock()
	command.ID = len(d.calls) + 1
	replies := 1
	if command.Op == "block" {
		replies = 2
	}
	c := &call{run: r, driver: d, command: command, sent: time.Now(), replies: make(chan reply, replies)}
	d.calls = append(d.calls, c)
	return c
}

func (d *driver) send(r *run, command protocol.Command) *call {
	c := d.prepare(r, command)
	line, _ := json.Marshal(c.command)
	r.logf("%v <- %.500s", d, line)
	_, _ = d.stdin.Write(append(line, '\n')) // if the driver has exited, expect reports that
	return c
}

// again sends the same command once more.
func (c *call) again() *call { return c.driver.send(c.run, c.command) }

// expect waits for the next reply, which must have one of the errors. Success is "".
func (c *call) expect(errors ...protocol.Error) (got reply) {
	ctx, cancel := c.run.bounded(progress)
	defer cancel()
	what := fmt.Sprintf("%s %d of %v", c.command.Op, c.command.ID, c.driver)
	select {
	case got = <-c.replies:
	case <-c.driver.silent:
		c.run.require(len(c.replies) > 0, driverWorks, "no reply to %s: the driver %v", what, c.driver.ending)
		got = <-c.replies
	case <-ctx.Done():
		panic(failed(progress, "no reply to %s", what))
	}
	c.last = got.Reply
	under := result
	if got.Error == protocol.Lost || got.Error == protocol.Unavailable {
		under = leaseKept
	}
	c.run.require(slices.Contains(errors, got.Error), under, "%s ended with %q (%s), want one of %q", what, got.Error, got.Message, errors)
	return got
}

func (c *call) ok() reply { return c.expect("") }
