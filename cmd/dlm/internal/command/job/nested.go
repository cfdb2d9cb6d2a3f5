package job

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/process/supervise"
)

// This file lets a `dlm lock` share the hold of an enclosing one.

// planMultiLock returns the names to acquire atomically, and the command to run under them. names is
// sorted.
//
// If an enclosing `dlm lock` already holds one of the locks, this command must get that lock from the
// enclosing dlm instead of the server. The locks are then acquired one by one: together has only the
// first name, and inner is a nested `dlm lock` for the rest.
func planMultiLock(cmd *cobra.Command, names, argv []string) (together, inner []string, err error) {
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
