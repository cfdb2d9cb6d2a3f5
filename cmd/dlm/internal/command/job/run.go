package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/process/supervise"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/internal/human"
)

// run is one `dlm lock`, from the checks of its flags to the release.
type run struct {
	*jobFlags
	g     *cli.Globals
	names []string
	opts  []client.LockOption

	// The job is either a command, or that of a detached hold.
	path     string
	argv     []string
	detached *detachedHold

	interrupt supervise.Interrupt // a Ctrl-C that has ended the command
}

func (r *run) start(cmd *cobra.Command) error {
	if err := r.checkFlags(cmd); err != nil {
		return err
	}
	switch {
	case r.detach == "":
		return r.startCommand(cmd)
	case supervise.IsDetached():
		return r.startDetached(cmd)
	}
	return detach(r.detach)
}

func (r *run) checkFlags(cmd *cobra.Command) error {
	r.killAfterGiven, r.leavesHelpers = cmd.Flags().Changed("kill-after"), cmd.Flags().Changed("linger")
	slices.Sort(r.names)
	for i, name := range r.names[1:] {
		if name == r.names[i] {
			return exit.Usagef("lock: %s is named twice", name)
		}
	}
	switch {
	case r.leaveRunning && r.leavesHelpers:
		return exit.Usagef("--linger stops background processes, and --leave-running spares them; pass one of them")
	case r.detach != "" && len(r.disableOn) > 0:
		return exit.Usagef("dlm may not learn a script's exit code, so --detach excludes --disable-on-exit; use 'dlm mark --disable'")
	}
	return r.checkKillAfter(r.HoldLimit)
}

func (r *run) setOwner(cmd *cobra.Command, o acquiring.Owner) (err error) {
	r.opts, err = r.Options(cmd, o)
	if err != nil {
		return err
	}
	return r.checkSlotFlags(r.names)
}

func (r *run) startCommand(cmd *cobra.Command) error {
	err := r.setOwner(cmd, acquiring.Owner{Program: r.argv[0], Pid: os.Getpid()})
	if err == nil && len(r.names) > 1 {
		r.names, r.argv, err = planMultiLock(cmd, r.names, r.argv)
	}
	if err != nil {
		return err
	}
	r.path, err = supervise.LookPath(r.argv[0])
	if err != nil {
		if len(r.argv) == 1 && strings.ContainsAny(r.argv[0], " ;|&<>$") {
			err = fmt.Errorf("%w\nPass the command and its arguments as separate words. "+
				"To run a shell command line, use: -- sh -c '...'", err)
		}
		return err
	}
	ctx, stop := exit.UntilSignal()
	defer stop()
	if !r.separate {
		if err := reuseEnclosing(ctx, r.g, r.jobFlags, r.names[0], r.path, r.argv); err != nil {
			return err
		}
	}
	return r.acquireAndWork(ctx, stop)
}

func (r *run) startDetached(cmd *cobra.Command) (err error) {
	r.detached, err = newDetachedHold()
	if err != nil {
		return err
	}
	owner := r.detached.job.Owner
	if err := r.setOwner(cmd, acquiring.Owner{Program: owner.Title, Pid: owner.PID}); err != nil {
		return err
	}
	if !r.separate {
		if err := refuseHeld(r.g, r.names); err != nil {
			return err
		}
	}
	ctx, stop := exit.UntilSignal()
	defer stop()
	return r.detached.finish(r.acquireAndWork(r.detached.whileWanted(ctx), stop))
}

// acquireAndWork acquires the locks, supervises the job, and releases them. ctx ends the wait for the
// locks, and stopSignals ends its subscription to signals.
func (r *run) acquireAndWork(ctx context.Context, stopSignals func()) error {
	c, s, err := acquiring.OpenSession(ctx, r.g, &r.Flags, client.WithPinned())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if err := r.checkPoolHasNames(ctx, c, r.names[0]); err != nil {
		return err
	}
	if err := r.checkSeparate(ctx, r.g, c, r.names[0]); err != nil {
		return err
	}
	if err := r.RefuseOwnHold(ctx, r.g, c, r.names); err != nil {
		return err
	}
	locks, err := acquiring.WaitForLocks(ctx, r.g, c, s, r.names, &r.Flags, append(r.opts, client.AtLeast(r.AtLeast)))
	if err != nil {
		return r.conflictError(r.g, err)
	}
	// From here on, signals go to the job. Subscribe first, so that none is lost in between.
	signals := make(chan os.Signal, 16)
	supervise.Notify(signals)
	defer signal.Stop(signals)
	stopSignals()
	<-ctx.Done()
	if sig := exit.SignalOf(ctx); sig != nil {
		return notStarted(locks, sig)
	}
	if l := locks[len(locks)-1]; len(r.disableOn) > 0 && len(l.NamedSlots()) == 0 {
		return notStarted(locks, errCannotDisable(l.Name()))
	}
	return r.work(locks, signals)
}

// notStarted releases the locks, and returns the reason.
func notStarted(locks []*client.Lock, why error) error {
	finish(locks, client.Outcome{End: client.NotStarted})
	return why
}

// work supervises the job, and releases the locks.
func (r *run) work(locks []*client.Lock, signals <-chan os.Signal) error {
	tokenFile, err := r.g.KeepTokenFile() // it sets DLM_TOKEN_FILE, so it precedes the job's environment
	if err != nil {
		return notStarted(locks, err)
	}
	defer tokenFile.Remove()
	command := supervise.Command{
		Path: r.path, Args: r.argv, Locks: locks, HoldLimit: r.HoldLimit,
		KillAfter: r.killAfter, KillAfterIsExplicit: r.killAfterGiven, Linger: r.linger, LeavesHelpers: r.leavesHelpers,
		LeaveRunning: r.leaveRunning, SpareDaemons: r.spareDaemons,
		Nested: supervise.NewNested(), Signals: signals, Stderr: stdio.Stderr, Explain: lossReason,
	}
	stopTime := command.StopTime()
	job := enclosing.Job{
		Nested:     command.Nested,
		CheckLimit: func(limit time.Duration) error { return r.checkNewLimit(limit, stopTime) },
	}
	if r.detached != nil {
		command.Detached, job.Release, job.Owner = r.detached.job, r.detached.release, r.detached.job.Owner.PID
	}
	sockets, err := enclosing.Listen(locks, r.entry(0), job)
	if err != nil {
		return notStarted(locks, err)
	}
	if r.detached != nil {
		r.detached.job.Address = sockets[0].Address()
	}
	left := orphan{server: r.g.Server, socket: sockets[len(sockets)-1].Path(), tokenFile: tokenFile.Path()}
	if r.AtLeast == 0 { // a close would cut the minimum hold time short, and an expiry does not
		left.session = locks[0].Session().ID()
	}
	command.Env, command.OnSignal, command.WatchdogEnv = r.environment(locks, sockets), sockets.Signaled, left.environment()
	r.announceStop(r.g, stopTime)
	result, err := supervise.Run(command)
	sockets.Close() // before the release, which may be slow: a dlm killed then must leave no socket
	tokenFile.Remove()
	if result.Lost == nil {
		result.Lost = supervise.Loss(locks)
	}
	r.finishWithMarks(locks, sockets, ending{
		code: result.Code, lost: result.Lost, started: err == nil,
		outlived: result.Outlived, outOfTime: result.OutOfTime, unobserved: result.Unobserved,
	})
	if err != nil {
		return err
	}
	return r.errorOf(command, result)
}

// environment returns the job's variables, which describe the last of the locks.
func (r *run) environment(locks []*client.Lock, sockets enclosing.Sockets) []string {
	var held []enclosing.Hold
	for i, l := range locks {
		held = append(held, enclosing.Hold{
			Lock: l.Name(), Token: l.Token(), Session: l.Session().ID(), Address: sockets[i].Address(), Path: sockets[i].Path(),
			Server: r.g.Server,
		})
	}
	last := len(held) - 1
	return held[last].Environment(locks[last].Slots(), locks[last].NamedSlots(), held[:last]...)
}

// errorOf returns the error for a job that has run.
func (r *run) errorOf(c supervise.Command, result supervise.Result) error {
	l := lostLock(c.Locks)
	switch {
	case errors.Is(result.Lost, supervise.ErrOtherUser):
		return exit.Errorf(exit.Lost, "lock %q (token %d) lost, and %s could NOT be terminated: %s",
			l.Name(), l.Token(), c.Subject(), lossReason(result.Lost))
	case result.Lost != nil:
		return exit.Errorf(exit.Lost, "lock %q (token %d) lost, %s was terminated: %s",
			l.Name(), l.Token(), c.Subject(), lossReason(result.Lost))
	case result.OutOfTime:
		return exit.Errorf(exit.Failed, "%s succeeded, but its background processes were terminated after %s\n%s",
			c.Subject(), human.Duration(r.linger), supervise.LeftoverAdvice)
	case result.Code != 0 && result.Code != supervise.NoCode:
		r.interrupt = result.Interrupt
		return &exit.Error{Code: result.Code}
	}
	return nil
}

// conflictError applies --conflict-exit-code and --quiet to the error of a lock that was not free.
func (f *jobFlags) conflictError(g *cli.Globals, err error) error {
	if err == nil || exit.CodeOf(err) != exit.NotAcquired {
		return err
	}
	if g.Quiet {
		err = nil
	}
	return &exit.Error{Code: int(f.conflictCode), Err: err}
}

// lossReason says briefly why a lock was lost.
func lossReason(err error) string {
	for _, r := range []struct {
		is   error
		text string
	}{
		{supervise.ErrWatchdog, "the watchdog intervened (was dlm suspended?)"},
		{supervise.ErrHoldLimitNear, "the hold limit is about to expire"},
		{supervise.ErrLeaseNear, "renewals failed and the lease was about to expire"},
		{client.ErrHoldLimit, "the hold limit expired"},
		{client.ErrExpired, "the session expired"},
		{client.ErrFenced, "another process took over the session"},
	} {
		if errors.Is(err, r.is) {
			return r.text
		}
	}
	return strings.TrimPrefix(explain.Text(err), "lost: ")
}

// lostLock returns the first of the locks that is known to be lost, or else the last lock.
func lostLock(locks []*client.Lock) *client.Lock {
	if i := slices.IndexFunc(locks, func(l *client.Lock) bool { return l.Err() != nil }); i >= 0 {
		return locks[i]
	}
	return locks[len(locks)-1]
}
