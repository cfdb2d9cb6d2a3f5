package script

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/complete"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/scripthold"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/internal/steady"
)

const sessionHelp = `No process keeps the lock's session alive. It expires one TTL after the last acquire, renew,
change, release, append or rm in that session. Other commands, such as check, do not renew it. Each of
the six attaches to the session briefly. Concurrent commands on one machine take turns. Across
machines, the later command takes over the session and the earlier one may exit with 70.`

func NewAcquire(g *cli.Globals) *cobra.Command {
	f := &acquiring.Flags{}
	var out output.Format
	var export exportFlag
	var session uint64
	cmd := &cobra.Command{
		Use:   "acquire NAME --ttl DURATION",
		Short: "Acquire a lock for a script and leave it held",
		Long: `Acquires the lock NAME and exits, leaving it held for --ttl. Extend it with 'dlm renew' and
release it with 'dlm release'.

Prefer 'dlm lock' when the work is a single command: it renews automatically and terminates the command
if the lock is lost.

` + sessionHelp + `

Prints the fencing token and the session ID. With --export, prints shell commands that set DLM_LOCK,
DLM_TOKEN and DLM_SESSION, which are the defaults for renew, change, release, check, append and rm, and
for a semaphore or pool DLM_SLOTS. Named slots add DLM_SLOT_NAME and the other variables of 'dlm lock'.
If the lock is not acquired, the printed commands change no variable and fail
with dlm's exit code, so that 'eval' fails too. If --ttl is missing, they also end a shell that is not interactive. If the result cannot be printed within 5s, dlm
releases the lock and fails.

With --session, dlm waits in the queue under a temporary session, so other commands can use your
session meanwhile. 'dlm locks' lists that placeholder as a second waiter. While any lock of your session
is revoked and not yet released, dlm acquires nothing, stops waiting, and exits with 70. If another
lock's hold limit has expired, dlm only warns.`,
		Example: `  e=$(dlm acquire nightly --ttl 10m --export) || exit; eval "$e"
  dlm acquire deploy --try --ttl 1m -o json
  dlm acquire second --session "$DLM_SESSION"`,
		Args:              cmdline.OneName("acquire", "lock"),
		ValidArgsFunction: complete.Lock(g),
		RunE: func(cmd *cobra.Command, args []string) error {
			opts, err := f.Options(cmd, acquiring.Owner{Program: cmd.CommandPath(), Pid: os.Getppid()})
			if err != nil {
				return err
			}
			switch {
			case export != "" && cmd.Flags().Changed("output"):
				return exit.Usagef("--export cannot be combined with -o")
			case session != 0 && cmd.Flags().Changed("label"):
				return exit.Usagef("--label cannot be combined with --session: session %d already has a label", session)
			case session != 0 && f.Ttl != 0:
				return exit.Usagef("--ttl cannot be combined with --session: session %d already has a TTL", session)
			case session == 0 && f.Ttl == 0:
				return errMissingTTL
			}
			show := func(v HoldView) error { return out.Print(v, holdTable(v)) }
			if export != "" {
				show = func(v HoldView) error {
					_, err := fmt.Println(exportCode(export.dialect(), v, g.ConnectionVariables()))
					return err
				}
			}
			return runAcquire(g, f, args[0], session, opts, show)
		},
	}
	f.Add(g, cmd, true)
	cmd.Flags().Lookup("ttl").Usage = "lease duration, required without --session; it must outlast the script's longest step"
	out.Add(cmd)
	export.add(cmd, exportHoldUsage)
	cmd.Flags().Var(cmdline.ID(&session), "session", "use the existing session with this `id`")
	return cmd
}

var errMissingTTL = exit.Unsafef(`acquire: missing --ttl: nothing renews this lock, so it could expire under running work
To hold it for longer than the script's longest step, add for example:  --ttl 10m
To add it to the session of an earlier acquire, add:  --session "$DLM_SESSION"
To have it renewed while one command runs, use:  dlm lock NAME -- COMMAND`)

func runAcquire(
	g *cli.Globals, f *acquiring.Flags, name string, session uint64, opts []client.LockOption,
	show func(HoldView) error,
) error {
	if err := enclosing.RefuseSession(session); err != nil {
		return err
	}
	a, ok, err := enclosing.Find(g, name)
	if err != nil {
		return err
	}
	if ok {
		// If the dial fails, the enclosing `dlm lock` has exited, and this process needs a hold of its
		// own.
		if control, err := enclosing.Dial(a); err == nil {
			control.Close()
			return errHeldByEnclosing(a, f)
		}
	}
	ctx, stop := exit.UntilSignal()
	defer stop()
	if session != 0 {
		return acquireInSession(ctx, g, f, name, session, opts, show)
	}
	c, s, err := acquiring.OpenSession(ctx, g, f)
	if err != nil {
		return err
	}
	l, err := acquiring.WaitForLock(ctx, g, c, s, name, f, opts)
	var v HoldView
	if err == nil { // the script gets a full TTL even after a long wait
		v, err = renewHold(ctx, g, c, s, l, f.HoldLimit)
	}
	if err == nil {
		err = showHold(ctx, l, v, f, show)
	}
	if err != nil {
		_ = c.Close() // the script has no token, so it could not release the hold
		return err
	}
	c.Leave()
	g.LastTokens(s.ID()).Save(c.AcceptedTokens(), s.TTL())
	return nil
}

func errHeldByEnclosing(a enclosing.Hold, f *acquiring.Flags) error {
	const held = "lock %q is already held by the enclosing 'dlm lock' (token %d)"
	if !f.Pool {
		return exit.Errorf(exit.NotAcquired, held+"; there is no need to acquire it", a.Lock, a.Token)
	}
	err := exit.Errorf(exit.NotAcquired, held+", and 'dlm acquire' cannot add slots to that job", a.Lock, a.Token)
	return explain.WithHint(err, enclosing.SeparateAdvice+".")
}

// showHold prints a new hold.
func showHold(
	ctx context.Context, l *client.Lock, v HoldView, f *acquiring.Flags, show func(HoldView) error,
) (err error) {
	if err = stdio.PrintResult(ctx, func() error { return show(v) }); err != nil {
		return fmt.Errorf("released the lock again because the result could not be printed: %w", err)
	}
	return nil
}

// acquireInSession acquires a lock in a script's existing session. Other commands of the script may
// attach to the session meanwhile. Each of them cancels the wait, so the loop starts it again, and
// keepQueuePosition preserves its position in the queue.
func acquireInSession(
	ctx context.Context, g *cli.Globals, f *acquiring.Flags, name string, session uint64,
	opts []client.LockOption, show func(HoldView) error,
) error {
	began := time.Now()
	h := scripthold.Hold{Lock: name, Session: session}
	var placeholder sync.WaitGroup
	defer placeholder.Wait()
	queueCtx, leaveQueue := context.WithCancel(ctx)
	defer leaveQueue()
	for first := true; ; first = false {
		attached, err := scripthold.AttachForWait(ctx, g, f, first, session)
		if err != nil {
			return err
		}
		l := h.FindIn(attached.Session)
		if l != nil && first {
			defer attached.Detach()
			if err := checkRevocations(ctx, g, attached.Session); err != nil {
				return err
			}
			advice := "there is no need to acquire it again"
			if len(l.NamedSlots()) > 0 {
				advice = "to take further slots, acquire them in a session of their own"
			}
			return exit.Errorf(exit.NotAcquired, "session %d already holds %q (token %d); %s", session, name, h.Token, advice)
		}
		if l != nil { // granted in the previous iteration, or while another command was attached
			v, err := renewAll(ctx, g, attached, l, f.HoldLimit)
			if err == nil {
				err = showHold(ctx, l, v, f, show)
			}
			if err != nil {
				abandonAcquire(attached, l)
				return err
			}
			attached.Detach()
			return nil
		}
		if first && !f.Try {
			placeholder.Go(func() { keepQueuePosition(queueCtx, g, f.Owner, name, session, opts) })
		}
		err = waitInSession(ctx, g, attached, name, f, opts)
		switch {
		case err == nil:
		// Attach again. The script's other commands on this machine then wait, so none of them can take
		// over the session before the hold is printed.
		case errors.Is(err, client.ErrFenced), errors.Is(err, errRevokedMeanwhile):
			// The next iteration reports a revocation, and releases a grant that has raced with it.
			if f.TimedWait {
				f.Wait = max(f.Wait-time.Since(began), time.Millisecond)
				opts = append(opts[:len(opts):len(opts)], client.Wait(f.Wait))
				began = time.Now()
			}
		default:
			abandonAcquire(attached, nil)
			return err
		}
		attached.Detach()
	}
}

// waitInSession lets the script's other commands attach again, and waits for a lock. It fails if another
// lock of the session is revoked, before or during the wait.
func waitInSession(
	ctx context.Context, g *cli.Globals, attached *scripthold.Attachment, name string, f *acquiring.Flags,
	opts []client.LockOption,
) error {
	held := attached.Session.Locks() // before the check, so that no revocation is missed
	defer warnOfHoldLimits(attached.Session)
	check, cancel := f.WithResponseDeadline(ctx)
	defer cancel()
	if err := checkRevocations(check, g, attached.Session); err != nil {
		return err
	}
	attached.EndTurn()
	wait, stop := untilRevoked(ctx, held)
	defer stop()
	_, err := acquiring.WaitForLock(wait, g, attached.Client, attached.Session, name, f, opts)
	if errors.Is(context.Cause(wait), errRevokedMeanwhile) {
		return errRevokedMeanwhile
	}
	return err
}

// abandonAcquire undoes an acquire, or a wait to make a shared hold exclusive, in a script's session,
// and detaches. l is the lock to release, or nil.
func abandonAcquire(attached *scripthold.Attachment, l *client.Lock) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(acquiring.ReleaseTimeout))
	defer cancel()
	if l != nil {
		_ = l.Unlock(ctx)
	}
	flushRequests(ctx, attached.Session)
	attached.Detach()
}

// flushRequests waits until the server has the client library's background requests: the cancellation of
// an abandoned acquire, and then the release if the lock was granted anyway. The library sends each of
// them before the next keep-alive, so two keep-alives suffice.
func flushRequests(ctx context.Context, s *client.Session) {
	for range 2 {
		if _, err := s.Request(ctx, "settle", scripthold.KeepAlive()); err != nil {
			return
		}
	}
}

// renewHold renews the session and, unless limit is 0, the hold limit.
func renewHold(
	ctx context.Context, g *cli.Globals, c *client.Client, s *client.Session, l *client.Lock, limit time.Duration,
) (HoldView, error) {
	callCtx, cancel := g.WithTimeout(ctx)
	defer cancel()
	var err error
	if limit > 0 {
		err = l.Renew(callCtx, limit)
	} else {
		_, err = s.Request(callCtx, "renew", scripthold.KeepAlive())
	}
	if err != nil {
		return HoldView{}, err
	}
	return viewHold(ctx, g, c, s, l)
}

// renewAll renews the session and, unless limit is 0, the hold limit of l. It fails if any lock of the
// session is revoked, and warns of locks whose hold limits have expired.
func renewAll(
	ctx context.Context, g *cli.Globals, attached *scripthold.Attachment, l *client.Lock, limit time.Duration,
) (HoldView, error) {
	if limit > 0 {
		callCtx, cancel := g.WithTimeout(ctx)
		defer cancel()
		if err := l.Renew(callCtx, limit); err != nil {
			return HoldView{}, err
		}
	}
	if err := checkRevocations(ctx, g, attached.Session); err != nil {
		return HoldView{}, err
	}
	defer warnOfHoldLimits(attached.Session)
	var warning sync.WaitGroup // the warning's read runs in parallel with that of viewHold
	defer warning.Wait()
	warning.Go(func() { warnOfEarlierHoldLimits(ctx, attached.Session) })
	return viewHold(ctx, g, attached.Client, attached.Session, l)
}

// viewHold describes a hold that has just been renewed, or says why it is lost.
func viewHold(
	ctx context.Context, g *cli.Globals, c *client.Client, s *client.Session, l *client.Lock,
) (HoldView, error) {
	v, ok, err := readHold(ctx, c, l.Name(), l.Token())
	if err != nil {
		end, held := l.LeaseEnd()
		v, ok, err = localView(l.Name(), l.Token(), s.ID(), l.Shared(), end-steady.Now()), held, nil
		v.setSlots(l.Slots(), l.NamedSlots())
	}
	if !ok {
		h := scripthold.Hold{Lock: l.Name(), Session: s.ID(), Token: l.Token()}
		err = h.LossError(ctx, g, s)
	}
	return v, err
}
