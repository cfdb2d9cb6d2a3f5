package gap

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"dlm/test/kit/rig"
)

// Members is how many servers a group has.
const Members = 3

// Subject is a service that is measured.
type Subject struct {
	Name string
	// Command starts a member, or starts it again; it has its files in dir.
	Command func(member int, dir string) *exec.Cmd
	// Bootstrap forms the cluster after the first start; it may be nil.
	Bootstrap func(ctx context.Context) error
	// Leader is the member that leads, once all of them work and have what there is.
	Leader func(ctx context.Context) (int, error)
	// Client creates a client that lives until ctx ends. Calls may be concurrent.
	Client func(ctx context.Context, number int) (Pair, error)
	// Phases says when it was known that the leader is gone, and so on, in order; it may be nil.
	Phases func(dir string, since time.Time) []Phase
}

// Pair takes a client's own lock, calls granted, and releases the lock.
type Pair func(ctx context.Context, granted func()) error

// Phase is something on the way from a leader's end to the next grant.
type Phase struct {
	Name string
	At   time.Time // 0: it was not seen
}

// group is the processes of a subject.
type group struct {
	rig.Cluster
	of   Subject
	dir  string
	logs []*os.File // by member
}

func (g *group) startAll(ctx context.Context) error {
	g.Command = func(member int) *exec.Cmd {
		cmd := g.of.Command(member, rig.MemberDir(g.dir, member))
		cmd.Stdout, cmd.Stderr = g.logs[member], g.logs[member]
		return cmd
	}
	for member := range Members {
		if err := os.MkdirAll(rig.MemberDir(g.dir, member), 0o755); err != nil {
			return err
		}
		log, err := os.OpenFile(LogFile(g.dir, member), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		g.logs = append(g.logs, log)
		if err := g.Start(member); err != nil {
			return err
		}
	}
	if g.of.Bootstrap == nil {
		return nil
	}
	return g.of.Bootstrap(ctx)
}

// LogFile returns the path of a member's log.
func LogFile(dir string, member int) string { return filepath.Join(rig.MemberDir(dir, member), "log") }

// end kills the members and closes their logs.
func (g *group) end() {
	g.Close()
	for _, log := range g.logs {
		_ = log.Close()
	}
}
