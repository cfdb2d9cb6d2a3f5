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
	"dlm/cmd/dlm/internal/acquiring"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/complete"
	"dlm/cmd/dlm/internal/enclosing"
	"dlm/cmd/dlm/internal/exit"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/output"
	"dlm/cmd/dlm/internal/scripthold"
	"dlm/cmd/dlm/internal/stdio"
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
		Use:   "acquire NAME",
		Short: "Acquire a lock for a script and leave it held",
		Long: `Acquires the lock NAME and exits, leaving it held for --ttl. Extend it with 'dlm renew' and
release it with 'dlm release'. Prefer 'dlm lock' when the work is a single command: it renews
automatically and terminates the command if the lock is lost.

` + sessionHelp + `

Prints the fencing token and the session ID. With --export, prints shell commands that set DLM_LOCK,
DLM_TOKEN and DLM_SESSION, which are the defaults for renew, change, release, check, append and rm, and
for a semaphore or pool DLM_SLOTS. If the lock is not acquired, the printed commands change no variable and fail
with dlm's exit code, so that 'eval' fails too. If the result cannot be printed within 5s, dlm
releases the lock and fails.

With --session, dlm waits in the queue under a temporary session, so other commands can use your
session meanwhile.

` + exit.Help,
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
			}
			show := func(v HoldView) error { return out.Print(v, holdTable(v)) }
			if export != "" {
				show = func(v HoldView) error {
					_, err := fmt.Println(dialects[string(export)].export(v, g.ConnectionVariables()))
					return err
				}
			}
			return runAcquire(g, f, args[0], session, opts, show)
		},
	}
	f.Add(g, cmd, true)
	out.Add(cmd)
	export.add(cmd, exportHoldUsage)
	cmd.Flags().Var(cmdline.ID(&session), "session", "use the existing session with this `id`")
	return cmd
}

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
		// If the dial fails, this process has outlived that dlm, and needs a hold of its own.
		if control, err := enclosing.Dial(a); err == nil {
			control.Close()
			return exit.Errorf(exit.NotAcquired, "lock %q is already held by the enclosing 'dlm lock' (token %d); "+
				"there is no need to acquire it", name, a.Token)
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
	if err == nil {
		err = showHold(ctx, g, c, s, l, f, show)
	}
	if err != nil {
		_ = c.Close() // the script has no token, so it could not release the hold
		return err
	}
	c.Leave()
	g.LastTokens(s.ID()).Save(c.AcceptedTokens(), s.TTL())
	return nil
}

// showHold prints a new hold. It renews first, so that the script gets a full TTL even after a long
// wait.
func showHold(
	ctx context.Context, g *cli.Globals, c *client.Client, s *client.Session, l *client.Lock,
	f *acquiring.Flags, show func(HoldView) error,
) error {
	f.WarnOfMissingSlots(l)
	v, err := renewHold(ctx, g, c, s, l, f.HoldLimit)
	if err != nil {
		return err
	}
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
			attached.Detach()
			return exit.Errorf(exit.NotAcquired,
				"session %d already holds %q (token %d); use 'dlm renew' or 'dlm release'", session, name, h.Token)
		}
		if l != nil { // granted in the previous iteration, or while another command was attached
			if err = showHold(ctx, g, attached.Client, attached.Session, l, f, show); err != nil {
				abandonAcquire(attached, l)
				return err
			}
			attached.Detach()
			return nil
		}
		attached.EndTurn()
		if first && !f.Try {
			placeholder.Go(func() { keepQueuePosition(queueCtx, g, f.Owner, name, session, opts) })
		}
		_, err = acquiring.WaitForLock(ctx, g, attached.Client, attached.Session, name, f, opts)
		switch {
		case err == nil:
		// Attach again and keep the turn, so that no command fences us before the hold is printed.
		case errors.Is(err, client.ErrFenced):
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

// abandonAcquire undoes an acquire or a pending upgrade in a script's session, and detaches. l is the
// lock to release, or nil.
func abandonAcquire(attached *scripthold.Attachment, l *client.Lock) {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(acquiring.ReleaseTimeout))
	defer cancel()
	if l != nil {
		_ = l.Unlock(ctx)
	}
	flushRequests(ctx, attached.Session)
	attached.Detach()
}

// flushRequests waits until the server has the client library's background requests: the cancellation
// of an abandoned acquire, and then the release if the lock was granted anyway. Each of the two is
// sent ahead of one keep-alive.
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
	v, ok, err := readHold(ctx, c, l.Name(), l.Token())
	if err != nil {
		end, held := l.LeaseEnd()
		v, ok, err = localView(l.Name(), l.Token(), s.ID(), l.Shared(), end-steady.Now()), held, nil
		v.Slots = l.Slots()
	}
	if !ok {
		h := scripthold.Hold{Lock: l.Name(), Session: s.ID(), Token: l.Token()}
		err = h.LossError(ctx, g, s)
	}
	return v, err
}
