package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/cli/suspect"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/process/supervise"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/internal/human"
)

// jobFlags are the flags of `dlm lock`.
type jobFlags struct {
	acquiring.Flags
	killAfter      time.Duration
	killAfterGiven bool
	linger         time.Duration
	leavesHelpers  bool // --linger is given
	leaveRunning   bool // --leave-running
	spareDaemons   bool // --spare-daemons
	conflictCode   uint8
	disableOn      []int    // --disable-on-exit
	and            []string // --and
	separate       bool     // --separate
}

// NewLock returns the command `dlm lock`. By the time that the command runs, *typed must hold dlm's
// command line. If a Ctrl-C ends the job, the command sets *interrupt, so that dlm can pass the SIGINT
// on when it exits.
func NewLock(g *cli.Globals, typed *[]string, interrupt *supervise.Interrupt) *cobra.Command {
	f := &jobFlags{killAfter: supervise.DefaultKillAfter, linger: supervise.DefaultLinger}
	cmd := &cobra.Command{
		Use:   "lock NAME [flags] -- COMMAND [ARG...]",
		Short: "Run a command while holding a lock",
		Long: `Runs COMMAND while it holds the lock NAME, and exits with COMMAND's exit code.

dlm renews the lease meanwhile. COMMAND runs in its own process group. dlm forwards signals to that group and gives it the terminal.
The environment contains DLM_LOCK (the name), DLM_TOKEN (the fencing token), DLM_SESSION and
DLM_SERVER. Inside COMMAND, 'dlm append', 'dlm rm' and 'dlm renew' use the lock that is already held.
A nested 'dlm lock NAME' reuses the outer lock, unless it has --separate.
If COMMAND starts several nested 'dlm lock NAME' commands at once, they run one at a time; with
--permits or --pool, they share the permits and slots that the outer command took.

With --permits or --pool, DLM_SLOTS lists the hold's slots, separated by commas: one for each permit
taken, and the lowest free ones unless they have names. It is not set for a --weight above 1024.
A pool with named slots needs --pool, --slot, --select, --permits or --exclusive; otherwise dlm exits with 2.
Named slots add DLM_SLOT_NAME, DLM_SLOT_DIRTY and a variable for each
attribute. dlm waits while a pool is paused or the matching slots are disabled. It exits with 2 if too
few slots match, or if a pool without names has too few in service. The guide to pools (docs/pools.md)
lists all variables. The slots are released as dirty, unless COMMAND runs 'dlm mark --clean'.

The job is COMMAND and all its descendants except daemons (setsid), even those started with nohup. The
lock lasts until the job has ended. After a success, dlm waits up to 10 minutes for the processes that
COMMAND has left, and then stops them and exits with 1. If they are only its own helpers, pass --linger: it sets
that time, and keeps the exit code. After a failure or a signal, dlm stops them without that wait.
Daemons continue without the lock, and must use the fencing token. The command-line guide (docs/cli.md) says
which process gets which signal, and when.

If dlm cannot renew the lease, it stops all descendants before another client can get the lock,
including daemons unless you pass --spare-daemons. If an operator revokes the lock, dlm sends SIGTERM
immediately and SIGKILL after --kill-after, but no later than the lease as of the revocation allows.
That leaves at least half the TTL while renewals work. The next holder waits until they have all
exited, unless the operator used --now. dlm cannot signal processes of another user (sudo), so run dlm
itself as that user. On macOS it signals only COMMAND's process group and nested commands.

No other command can release the lock or take its session over. Use 'dlm revoke', which waits for the job.

A watchdog process leads the group. If dlm is killed, the watchdog sends SIGTERM immediately and
releases the lock once they have all exited. If dlm is suspended, the watchdog stops them before
the lease expires. A job suspended with Ctrl-Z therefore keeps its lock for at most one TTL.

If the lock could only become free when a hold of the calling script ends (DLM_SESSION), dlm exits with 2
instead of waiting.

With --at-least, dlm exits with the job, and the cluster keeps the lock, also after a crash; 'dlm
revoke' frees it.

With --and, dlm acquires all locks atomically, each with its own token. Such requests cannot
deadlock, whatever the order of the names, and are served in arrival order. DLM_LOCK, DLM_TOKEN
and the variables of slots refer to the name that sorts last; pass the other names to 'dlm append', 'dlm renew'
and 'dlm mark' explicitly. Losing any of the locks terminates COMMAND.

The lock's history records COMMAND's exit code, and whether dlm had to stop it.`,
		Example: `  dlm lock nightly-report -- ./report.sh
  dlm lock deploy --try -- sh -c 'echo "token $DLM_TOKEN"; ./deploy'
  dlm lock db --wait 30s --ttl 10s --hold-limit 1h -- ./migrate
  dlm lock deploys --permits 4 -- ./deploy
  dlm lock nightly --try -q -E 0 --at-least 1m -- ./report.sh
  dlm lock catalogue --shared -- ./read-it
  dlm lock accounts/7 --and accounts/3 -- ./migrate`,
		Args:              func(cmd *cobra.Command, args []string) error { return lockArgs(cmd, args, *typed) },
		ValidArgsFunction: complete.Lock(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, argv := lockCommand(args)
			names := append([]string{name}, f.and...)
			opts, err := f.Options(cmd, acquiring.Owner{Program: argv[0], Pid: os.Getpid()})
			if err == nil {
				err = f.checkSlotFlags(names)
			}
			f.killAfterGiven = cmd.Flags().Changed("kill-after")
			if err == nil {
				err = f.checkKillAfter(f.HoldLimit)
			}
			if err == nil && f.leaveRunning && cmd.Flags().Changed("linger") {
				err = exit.Usagef("--linger stops background processes, and --leave-running spares them; pass one of them")
			}
			if err == nil && len(names) > 1 {
				names, argv, err = planMultiLock(cmd, names, argv)
			}
			if err != nil {
				return err
			}
			f.leavesHelpers = cmd.Flags().Changed("linger")
			err = runLock(g, f, names, argv, opts, interrupt)
			if cause, ok := errors.AsType[*exit.SignalCause](err); ok && cause.Sig == syscall.SIGINT {
				*interrupt = supervise.InterruptSelf
			}
			return err
		},
	}
	f.Add(g, cmd, true)
	cmd.Flags().StringArrayVar(&f.and, "and", nil, "also acquire the lock of this `name`, atomically; may be repeated")
	_ = cmd.RegisterFlagCompletionFunc("and",
		func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return complete.Lock(g)(cmd, nil, prefix)
		})
	cmd.Flags().Var(cmdline.Duration(&f.AtLeast), "at-least",
		"keep the lock this long, even if COMMAND has exited")
	cmd.Flags().Var(cmdline.PositiveDuration(&f.killAfter), "kill-after",
		"time from SIGTERM to SIGKILL; applies to a cancelled or revoked job, and if given, before a hold limit; the lease limits it after a revocation")
	cmd.Flags().Var(cmdline.Duration(&f.linger), "linger",
		"time for background processes to end; it counts from COMMAND's success, whose exit code is then kept")
	cmd.Flags().BoolVar(&f.leaveRunning, "leave-running", false,
		"let background processes outlive the lock")
	cmd.Flags().BoolVar(&f.spareDaemons, "spare-daemons", false,
		"let daemons continue even if the lock is lost")
	cmd.Flags().IntSliceVar(&f.disableOn, "disable-on-exit", nil,
		"disable the named slots after these exit `codes`; list COMMAND's codes, as in 98,99")
	cmd.Flags().BoolVar(&f.separate, "separate", false,
		"take other slots than the enclosing 'dlm lock'; needs a --select that none of its slots matches")
	cmd.Flags().Uint8VarP(&f.conflictCode, "conflict-exit-code", "E", exit.NotAcquired,
		"exit `code` if the lock is not free")
	return cmd
}

// planMultiLock returns the sorted names to acquire atomically, and the command to run under them.
//
// If an enclosing `dlm lock` already holds one of the locks, this command must get that lock from the
// enclosing dlm instead of the server. The locks are then acquired one by one: together has only the
// first name, and inner is a nested `dlm lock` for the rest.
func planMultiLock(cmd *cobra.Command, names, argv []string) (together, inner []string, err error) {
	names = slices.Sorted(slices.Values(names))
	for i, name := range names[1:] {
		if name == names[i] {
			return nil, nil, exit.Usagef("lock: %s is named twice", name)
		}
	}
	if !enclosing.HoldsAny(names) {
		return names, argv, nil
	}
	if _, err := supervise.LookPath(argv[0]); err != nil {
		return nil, nil, err // fail before waiting for any lock
	}
	self, err := os.Executable()
	if err != nil {
		return nil, nil, err
	}
	inner = []string{self, "lock"}
	cmd.Flags().Visit(func(f *pflag.Flag) {
		value := f.Value.String()
		if value == "" && f.Value.Type() == "duration" {
			value = "0"
		}
		if f.Name != "and" {
			inner = append(inner, "--"+f.Name+"="+value)
		}
	})
	for _, name := range names[2:] {
		inner = append(inner, "--and="+name)
	}
	return names[:1], slices.Concat(inner, []string{"--", names[1], "--"}, argv), nil
}

// lockCommand splits the arguments into the lock name and the command. A name that begins with a dash
// follows a first "--", so the second "--" is still in args.
func lockCommand(args []string) (name string, argv []string) {
	if len(args) > 2 && args[1] == "--" {
		return args[0], args[2:]
	}
	return args[0], args[1:]
}

func lockArgs(cmd *cobra.Command, args, typed []string) error {
	switch dash := cmd.ArgsLenAtDash(); {
	case dash == 0 && len(args) > 2 && args[1] == "--":
	case len(args) == 0:
		return errors.New("lock: missing lock name; usage: dlm " + cmd.Use)
	case dash < 0 && len(args) == 1:
		return errors.New("lock: missing command: put it after --, or use 'dlm acquire' to hold the lock without one")
	case dash < 0:
		return errors.New("lock: missing -- before the command; usage: dlm " + cmd.Use)
	case dash == 0:
		return errors.New("lock: missing lock name before --")
	case len(args) == dash:
		return errors.New("lock: missing command after --")
	case dash > 1:
		return cmp.Or(cmdline.CheckBooleanValues(cmd, typed), errFurtherWord(cmd, args[1], typed))
	}
	return nil
}

// errFurtherWord refuses `dlm lock x ssh host -- ls`, which could run ls on this machine.
func errFurtherWord(cmd *cobra.Command, word string, typed []string) error {
	asCommand, asLocks := suspect.FurtherWords(cmd, typed)
	return exit.Unsafef("lock: unexpected %q: only one lock name stands before --\n"+
		"If it begins the command, write:\n  %s\nIf it names a further lock, write:\n  %s%s",
		word, cli.CommandLine(asCommand...), cli.CommandLine(asLocks...), adviseSlot(cmd, typed))
}

// runLock acquires the locks, runs the command under them, and releases them.
func runLock(
	g *cli.Globals, f *jobFlags, names, argv []string, opts []client.LockOption, interrupt *supervise.Interrupt,
) error {
	path, err := supervise.LookPath(argv[0])
	if err != nil {
		if len(argv) == 1 && strings.ContainsAny(argv[0], " ;|&<>$") {
			err = fmt.Errorf("%w\nPass the command and its arguments as separate words. "+
				"To run a shell command line, use: -- sh -c '...'", err)
		}
		return err
	}
	ctx, stop := exit.UntilSignal()
	defer stop()
	if !f.separate {
		if err := reuseEnclosing(ctx, g, f, names[0], path, argv); err != nil {
			return err
		}
	}
	c, s, err := acquiring.OpenSession(ctx, g, &f.Flags, client.WithPinned())
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	if err := f.checkPoolHasNames(ctx, c, names[0]); err != nil {
		return err
	}
	if err := f.checkSeparate(ctx, g, c, names[0]); err != nil {
		return err
	}
	if err := f.RefuseOwnHold(ctx, g, c, names); err != nil {
		return err
	}
	opts = append(opts, client.AtLeast(f.AtLeast))
	locks, err := acquiring.WaitForLocks(ctx, g, c, s, names, &f.Flags, opts)
	if err != nil {
		return f.conflictError(g, err)
	}
	l := locks[len(locks)-1]
	// From here on, signals go to the command. Subscribe before stop, so that none is lost in between.
	signals := make(chan os.Signal, 16)
	supervise.Notify(signals)
	defer signal.Stop(signals)
	stop()
	if sig := exit.SignalOf(ctx); sig != nil {
		finish(locks, client.Outcome{End: client.NotStarted})
		return sig
	}
	if len(f.disableOn) > 0 && len(l.NamedSlots()) == 0 {
		finish(locks, client.Outcome{End: client.NotStarted})
		return errCannotDisable(l.Name())
	}
	tokenFile, err := g.KeepTokenFile() // it sets DLM_TOKEN_FILE, so it precedes the job's environment
	if err != nil {
		finish(locks, client.Outcome{End: client.NotStarted})
		return err
	}
	defer tokenFile.Remove()
	command := supervise.Command{
		Path: path, Args: argv, Locks: locks, HoldLimit: f.HoldLimit,
		KillAfter: f.killAfter, KillAfterIsExplicit: f.killAfterGiven, Linger: f.linger, LeavesHelpers: f.leavesHelpers,
		LeaveRunning: f.leaveRunning, SpareDaemons: f.spareDaemons,
		Nested: supervise.NewNested(), Signals: signals, Stderr: stdio.Stderr, Explain: lossReason,
	}
	stopTime := command.StopTime()
	sockets, err := enclosing.Listen(locks, f.entry(0), enclosing.Job{
		Nested:     command.Nested,
		CheckLimit: func(limit time.Duration) error { return f.checkNewLimit(limit, stopTime) },
	})
	if err != nil {
		finish(locks, client.Outcome{End: client.NotStarted})
		return err
	}
	var held []enclosing.Hold
	for i, l := range locks {
		held = append(held, enclosing.Hold{
			Lock: l.Name(), Token: l.Token(), Session: s.ID(), Address: sockets[i].Address(), Path: sockets[i].Path(),
			Server: g.Server,
		})
	}
	last := len(held) - 1
	env := held[last].Environment(l.Slots(), l.NamedSlots(), held[:last]...)
	left := orphan{session: s.ID(), server: g.Server, socket: held[last].Path, tokenFile: tokenFile.Path()}
	if f.AtLeast > 0 {
		left.session = 0 // a close would cut the minimum hold time short, and an expiry does not
	}
	command.Env, command.OnSignal, command.WatchdogEnv = env, sockets.Signaled, left.environment()
	f.announceStop(g, stopTime)
	result, err := supervise.Run(command)
	sockets.Close() // before the release, which may be slow: a dlm killed then must leave no socket
	tokenFile.Remove()
	code, lost := result.Code, result.Lost
	if lost == nil {
		lost = supervise.Loss(locks)
	}
	ran := ending{code: code, lost: lost, started: err == nil, outlived: result.Outlived, outOfTime: result.OutOfTime}
	f.finishWithMarks(locks, sockets, ran)
	switch {
	case err != nil:
		return err
	case errors.Is(lost, supervise.ErrOtherUser):
		return exit.Errorf(exit.Lost, "lock %q (token %d) lost, and the command could NOT be terminated: %s",
			lostLock(locks).Name(), lostLock(locks).Token(), lossReason(lost))
	case lost != nil:
		return exit.Errorf(exit.Lost, "lock %q (token %d) lost, the command was terminated: %s",
			lostLock(locks).Name(), lostLock(locks).Token(), lossReason(lost))
	case result.OutOfTime:
		return exit.Errorf(exit.Failed, "the command succeeded, but its background processes were terminated after %s\n%s",
			human.Duration(f.linger), supervise.LeftoverAdvice)
	case code != 0:
		*interrupt = result.Interrupt
		return &exit.Error{Code: code, Err: nil}
	}
	return nil
}

// reuseEnclosing runs the command under an enclosing hold of the lock. On success it does not return. It
// returns nil if there is no such hold, or if the enclosing `dlm lock` has already exited.
func reuseEnclosing(ctx context.Context, g *cli.Globals, f *jobFlags, name, path string, argv []string) error {
	a, ok, err := enclosing.Find(g, name)
	if err != nil || !ok {
		return err
	}
	err = execNested(ctx, g, a, f, path, argv)
	if errors.Is(err, enclosing.ErrGone) {
		return nil
	}
	return f.conflictError(g, err)
}

// execNested reuses an enclosing hold. Once the enclosing `dlm lock` admits this process, the command
// replaces this process, and so stays in the enclosing command's process group. execNested returns only
// on failure.
func execNested(ctx context.Context, g *cli.Globals, a enclosing.Hold, f *jobFlags, path string, argv []string) error {
	control, err := enclosing.Dial(a)
	if err != nil {
		return err
	}
	defer control.Close()
	if len(f.disableOn) > 0 {
		return exit.Usagef("only the outermost 'dlm lock' of %q releases its slots, so give that one --disable-on-exit\n%s",
			a.Lock, enclosing.SeparateAdvice)
	}
	if f.TimedWait {
		timedOut := fmt.Errorf("the wait timed out: another command under the same 'dlm lock' is using %q", a.Lock)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, f.Wait, &exit.Error{Code: exit.NotAcquired, Err: timedOut})
		defer cancel()
	}
	o, err := control.Enter(ctx, f.entry(a.Entry))
	if errors.Is(err, enclosing.ErrExited) {
		return enclosing.ErrGone
	}
	if err != nil {
		return err
	}
	if !g.Quiet {
		fmt.Fprintf(stdio.Stderr, "dlm: lock %q is already held by the enclosing 'dlm lock'; reusing it (token %d)\n",
			a.Lock, a.Token)
	}
	stdio.Stderr.Flush(stdio.FlushBriefly)
	a.Entry = o.Entry
	return supervise.Exec(control.Conn, path, argv, a.Environment(o.Slots, o.Named))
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

// entry describes how this command wants to hold the lock. within is the ID of the nested command that
// it runs under, or 0.
func (f *jobFlags) entry(within uint64) enclosing.Entry {
	e := enclosing.Entry{
		Within: within, Shared: f.Shared, Permits: f.Permits, Pool: f.Pool, Selector: f.Selector, Try: f.Try,
	}
	if f.TakesSlots() {
		e.Shared, e.Weight = true, max(f.Weight, 1)
	}
	return e
}
