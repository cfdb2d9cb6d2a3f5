package job

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/process/supervise"
)

// detachedHold is the state of a detached dlm, which runs in the background as `dlm lock` does without a
// command. detach.go has the dlm that starts it, which is called the caller here.
type detachedHold struct {
	job       *supervise.Detached
	caller    *os.File
	confirmed chan struct{} // closed when the caller has printed the variables
	left      chan struct{} // closed when it has exited without that

	stuck   context.Context // ends when the job has processes that dlm cannot stop
	ended   chan struct{}   // closed when the locks are released, and outcome is set
	outcome error
	// mu is held for reading while a `dlm release` waits, so that this process does not exit before its reply.
	mu      sync.RWMutex
	replied atomic.Bool
}

// errAbandoned is never printed, because nobody waits for this process any longer.
var errAbandoned = errors.New("the script no longer waits for the lock")

func newDetachedHold() (*detachedHold, error) {
	job, caller, err := supervise.NewDetached()
	if err != nil {
		return nil, exit.Usagef("%w", err)
	}
	d := &detachedHold{
		job: job, caller: caller, confirmed: make(chan struct{}), left: make(chan struct{}), ended: make(chan struct{}),
	}
	stuck, giveUp := context.WithCancelCause(context.Background())
	d.stuck, job.Ready = stuck, d.deliver
	job.OnStuck = func(processes string) {
		giveUp(fmt.Errorf("dlm may not stop %s, which runs as another user. The lock stays held until that has ended", processes))
	}
	enclosing.ForgetEnded()
	go func() {
		if n, _ := caller.Read(make([]byte, 1)); n == 1 {
			close(d.confirmed)
		} else {
			close(d.left)
		}
	}()
	return d, nil
}

// whileWanted returns a context that ends if the caller or the owner exits before the grant.
func (d *detachedHold) whileWanted(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		select {
		case <-d.left:
		case <-d.job.OwnerExited():
		case <-ctx.Done():
		}
		cancel(errAbandoned)
	}()
	return ctx
}

// deliver passes the job's environment to the caller, and waits until that has printed it.
func (d *detachedHold) deliver(env []string) error {
	_ = json.NewEncoder(d.caller).Encode(env) // it fails only if the caller has left
	select {
	case <-d.confirmed:
		return nil
	case <-d.left:
		return errAbandoned
	}
}

// refuseHeld fails if the script already runs under one of the locks, for which it would wait for ever.
func refuseHeld(g *cli.Globals, names []string) error {
	for _, name := range names {
		a, ok, err := enclosing.Find(g, name)
		if err != nil {
			return err
		}
		if ok && a.Answers() {
			return exit.Usagef("--detach is refused: this script already runs under %q (token %d)\n"+
				"To share that hold, use: dlm lock NAME -- SCRIPT", name, a.Token)
		}
	}
	return nil
}

// release implements enclosing.Job.Release.
func (d *detachedHold) release(pid int, reply func(error)) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	loss := d.job.Release(d.stuck, pid, d.ended)
	switch {
	case loss != nil:
		reply(exit.Errorf(exit.Lost, "the lock is lost, and the script is being stopped: %w", loss))
	case d.stuck.Err() != nil:
		reply(context.Cause(d.stuck))
	default:
		reply(d.outcome)
		d.replied.Store(true)
	}
}

// releasedLine ends the log of a hold that has lasted until its release. The action's post step looks
// for it, because an earlier step may have run `dlm release`.
const releasedLine = "dlm: the lock is released"

// finish answers each `dlm release`, and returns the error that remains to be printed.
func (d *detachedHold) finish(err error) error {
	if d.job.Owner.Runner && err == nil {
		fmt.Fprintln(stdio.Stderr, releasedLine)
	}
	stdio.Stderr.Flush(stdio.FlushBriefly)
	d.outcome = err
	if e, ok := err.(*exit.Error); ok && e.Err == nil {
		d.outcome = exit.Errorf(e.Code, "the script has ended, or got a signal, before the release")
	}
	close(d.ended)
	d.mu.Lock()
	defer d.mu.Unlock()
	// The caller reports a signal that has ended the wait.
	if err != nil && d.replied.Load() || errors.Is(err, errAbandoned) || errors.As(err, new(*exit.SignalCause)) {
		return &exit.Error{Code: exit.CodeOf(err)}
	}
	return err
}
