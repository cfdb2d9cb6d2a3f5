package job

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/cli/suspect"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/hold/slotmark"
)

const maxExitCode = 255

// checkSlotFlags refuses the uses of --select, --separate and --disable-on-exit that can never work.
func (f *jobFlags) checkSlotFlags(names []string) error {
	switch {
	case f.Selector != "" && len(names) > 1:
		return exit.Usagef("--slot and --select take one pool, and commas separate the terms of --select; nest a 'dlm lock' for another lock")
	case f.separate && f.Selector == "":
		return exit.Usagef("--separate requires a --select or --slot that no slot of the enclosing 'dlm lock' matches")
	case len(f.disableOn) == 0:
		return nil
	case slices.Min(f.disableOn) < 0, slices.Max(f.disableOn) > maxExitCode:
		return exit.Usagef("--disable-on-exit takes exit codes from 0 to %d", maxExitCode)
	case len(names) > 1:
		return exit.Usagef("--disable-on-exit takes one pool, and commas separate its codes")
	case !f.TakesSlots():
		return exit.Usagef("--disable-on-exit requires --pool, --select or --slot")
	}
	return nil
}

// adviseSlot returns further advice for `dlm lock phones pixel -- ./test`, or "".
func adviseSlot(cmd *cobra.Command, typed []string) string {
	asSlot := suspect.AsSlot(cmd, typed)
	if asSlot == nil {
		return ""
	}
	return "\nIf it names a slot of the pool, write:\n  " + cli.CommandLine(asSlot...)
}

// checkPoolHasNames refuses --disable-on-exit for a pool without named slots, before the job waits for
// that pool.
func (f *jobFlags) checkPoolHasNames(ctx context.Context, c *client.Client, name string) error {
	if len(f.disableOn) == 0 {
		return nil
	}
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	if pool, err := c.GetPool(ctx, name); err == nil && !pool.GetNamed() {
		return errCannotDisable(name)
	}
	return nil
}

func errCannotDisable(lock string) error {
	return exit.Usagef("--disable-on-exit needs named slots, and %q has none; 'dlm pools apply' names them", lock)
}

// finishWithMarks releases the locks after the command has ended. Named slots are released as clean,
// dirty or disabled, according to `dlm mark`, --disable-on-exit and how the job ended.
func (f *jobFlags) finishWithMarks(locks []*client.Lock, sockets enclosing.Sockets, e ending) {
	facts := slotmark.Ending{Lost: e.lost != nil, Outlived: e.outlived != "", Unobserved: e.unobserved}
	occasion := "as the job has asked"
	if e.started && slices.Contains(f.disableOn, e.code) {
		facts.Disable = fmt.Sprintf("the job exited with %d", e.code)
		occasion = fmt.Sprintf("after exit code %d", e.code)
	}
	disabledFor := make([]string, len(locks))
	for i, l := range locks {
		switch v := sockets[i].Verdict(facts); {
		case v.Disable:
			disabledFor[i] = cmp.Or(v.Why, dlmv1.HolderReason)
			_ = l.MarkDisabled(disabledFor[i]) // ConfirmDisabled reports a failure
		case v.Disabled:
			reportDisabled(l, occasion)
		case v.Clean:
			_ = l.MarkClean() // it fails only for a lost hold, whose slots stay dirty
		case v.Voided != slotmark.NotVoided:
			fmt.Fprintf(stdio.Stderr, "dlm: leaving %s of %q dirty despite 'dlm mark --clean': %s\n",
				acquiring.DescribeSlots(l), l.Name(), e.describe(v.Voided))
		}
	}
	finish(locks, e.outcome())
	for i, l := range locks {
		if why := disabledFor[i]; why != "" && acquiring.ConfirmDisabled(l, why) {
			reportDisabled(l, occasion)
		}
	}
}

func reportDisabled(l *client.Lock, occasion string) {
	fmt.Fprintf(stdio.Stderr, "dlm: disabled %s of %q %s\n", acquiring.DescribeSlots(l), l.Name(), occasion)
}

func (e ending) describe(why slotmark.Cause) string {
	switch why {
	case slotmark.Signal:
		return "the job got a signal afterwards"
	case slotmark.NestedUse:
		return "a nested 'dlm lock' ran afterwards"
	case slotmark.Unobserved:
		return "this system does not tell whether the script was killed; end it with 'dlm release'"
	case slotmark.Outlived:
		return e.outlived + " outlived the command"
	}
	return "the lock was lost"
}
