package gap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"dlm/internal/testkit/rig"
)

// Members is how many servers a group has.
const Members = 3

// Subject is a service that is measured.
type Subject struct {
	Name string
	// Command starts a member, or starts it again; it has its files in dir.
	Command func(member int, dir string) *exec.Cmd
	// Leader is the member that leads, once all of them work and have what there is.
	Leader func(ctx context.Context) (int, error)
	// Client makes one; grant takes a lock of its own and gives it back.
	Client func(ctx context.Context, number int) (grant func(ctx context.Context) error, err error)
	// Phases says when it was known that the leader is gone, and so on, in order; it may be nil.
	Phases func(dir string, since time.Time) []Phase
}

// Phase is something on the way from a leader's end to the next grant.
type Phase struct {
	Name string
	At   time.Time // 0: it was not seen
}

// group is the processes of a subject.
type group struct {
	of      Subject
	dir     string
	members [Members]*process
}

type process struct {
	cmd    *exec.Cmd
	exited chan struct{}
}

func (g *group) start(member int) error {
	dir := MemberDir(g.dir, member)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(dir, "log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	p := &process{cmd: g.of.Command(member, dir), exited: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.SysProcAttr = log, log, rig.DieWithParent()
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		_ = p.cmd.Wait()
		close(p.exited)
	}()
	g.members[member] = p
	return nil
}

// MemberDir is where a member has its files, and its log.
func MemberDir(dir string, member int) string { return filepath.Join(dir, strconv.Itoa(member+1)) }

func (g *group) startAll() error {
	for i := range g.members {
		if err := g.start(i); err != nil {
			return err
		}
	}
	return nil
}

func (p *process) signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// gone waits for the end of the process.
func (p *process) gone(ctx context.Context) error {
	select {
	case <-p.exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s does not end: %w", p.cmd.Path, context.Cause(ctx))
	}
}

// end kills whoever is left.
func (g *group) end() {
	for _, p := range g.members {
		if p != nil {
			if err := p.signal(syscall.SIGKILL); err == nil || errors.Is(err, os.ErrProcessDone) {
				<-p.exited
			}
		}
	}
}
