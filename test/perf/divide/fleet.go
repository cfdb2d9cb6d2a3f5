package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"time"

	"dlm/test/kit/rig"
)

const (
	// patience bounds each wait, so that a fleet that never balances ends the run.
	patience = 2 * time.Minute
	// settling follows each change, so that it includes late moves and the next meets a fleet at rest.
	settling = time.Second
)

// fleet is the worker processes, and what their lines have said.
type fleet struct {
	ctx        context.Context
	kill       context.CancelFunc
	servers    string
	partitions int
	lines      chan line
	readers    sync.WaitGroup

	members           []*process // oldest first
	running           int        // partitions, also those of a worker that is leaving
	starts            int
	requests, lookups int
}

type process struct {
	in      io.WriteCloser
	ready   bool
	running int
}

type line struct {
	from *process
	text string
}

// change is the outcome of a join or a leave.
type change struct {
	took  time.Duration
	moves int
}

func newFleet(ctx context.Context, servers string, partitions int) *fleet {
	f := &fleet{servers: servers, partitions: partitions, lines: make(chan line, 4096)}
	f.ctx, f.kill = context.WithCancel(ctx)
	return f
}

func (f *fleet) close() {
	f.kill()
	f.readers.Wait()
}

func (f *fleet) start() (*process, error) {
	cmd := exec.CommandContext(f.ctx, os.Args[0], "-worker-of", f.servers, "-partitions", strconv.Itoa(f.partitions))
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
	p := &process{in: in}
	f.readers.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			select {
			case f.lines <- line{p, lines.Text()}:
			case <-f.ctx.Done():
			}
		}
		_ = cmd.Wait() // it has written its error itself
	})
	return p, nil
}

// join adds workers. Its time begins when their processes have started, but have not yet connected.
func (f *fleet) join(count int) (change, error) {
	var added []*process
	for range count {
		p, err := f.start()
		if err != nil {
			return change{}, err
		}
		added = append(added, p)
	}
	starting := func(p *process) bool { return !p.ready }
	if err := f.await("the workers to start", func() bool { return !slices.ContainsFunc(added, starting) }); err != nil {
		return change{}, err
	}
	f.members = append(f.members, added...)
	return f.measure(func() {
		for _, p := range added {
			_, _ = fmt.Fprintln(p.in) // if it has exited, the balance never comes
		}
	})
}

// leave stops the oldest worker, which changes the rank of all others.
func (f *fleet) leave() (change, error) {
	oldest := f.members[0]
	f.members = f.members[1:]
	return f.measure(func() { _ = oldest.in.Close() })
}

func (f *fleet) measure(cause func()) (change, error) {
	began, starts := time.Now(), f.starts
	cause()
	if err := f.await("balance", f.balanced); err != nil {
		return change{}, err
	}
	took := time.Since(began)
	err := f.follow(settling)
	return change{took, f.starts - starts}, err
}

func (f *fleet) balanced() bool {
	sum, least := 0, f.partitions/len(f.members)
	for _, p := range f.members {
		if p.running < least || p.running > least+1 {
			return false
		}
		sum += p.running
	}
	return sum == f.partitions && f.running == sum
}

// rest counts what the workers send in d.
func (f *fleet) rest(d time.Duration) (requests, lookups int, err error) {
	f.requests, f.lookups = 0, 0
	err = f.follow(d)
	return f.requests, f.lookups, err
}

func (f *fleet) await(what string, done func() bool) error {
	if err := f.read(patience, done); err != nil || done() {
		return err
	}
	return fmt.Errorf("still waiting for %s after %v", what, patience)
}

func (f *fleet) follow(d time.Duration) error { return f.read(d, func() bool { return false }) }

// read applies the workers' lines for d, or until done.
func (f *fleet) read(d time.Duration, done func() bool) error {
	for timeout := time.After(d); !done(); {
		select {
		case l := <-f.lines:
			f.apply(l)
		case <-timeout:
			return nil
		case <-f.ctx.Done():
			return f.ctx.Err()
		}
	}
	return nil
}

func (f *fleet) apply(l line) {
	switch l.text {
	case lineReady:
		l.from.ready = true
	case lineStart:
		l.from.running++
		f.running++
		f.starts++
	case lineEnd:
		l.from.running--
		f.running--
	case lineLookup:
		f.lookups++
		f.requests++
	case lineRequest:
		f.requests++
	}
}
