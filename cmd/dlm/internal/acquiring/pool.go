package acquiring

import (
	"context"
	"fmt"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
	"dlm/cmd/dlm/internal/giveup"
	"dlm/cmd/dlm/internal/lockview"
	"dlm/cmd/dlm/internal/stdio"
)

// permitsAdvice says what to do after client.ErrPermits.
func (f *Flags) permitsAdvice(ctx context.Context, c *client.Client, names []string) string {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	isPool := func(name string) bool {
		_, err := c.GetPool(ctx, name)
		return err == nil
	}
	switch {
	case f.Selector != "":
		return fmt.Sprintf("Run 'dlm pools %s' to see the slots and their attributes", cmdline.ShellQuote(names[0]))
	case f.Pool:
		return "Run 'dlm pools' to see the slots in service"
	case slices.ContainsFunc(names, isPool):
		return "With --pool, a command can get any slot in service. Run 'dlm pools' to see them"
	}
	return "All concurrent holders must use the same --permits, or none. Run 'dlm locks' to see the current value"
}

// ConfirmDisabled reports whether the slots of a released hold are disabled, and warns if not. A release
// succeeds without disabling them if the holder has lost its permission.
func ConfirmDisabled(l *client.Lock) bool {
	ctx, cancel := context.WithTimeout(context.Background(), giveup.OnServer(ReleaseTimeout))
	defer cancel()
	pool, err := l.Session().Client().GetPool(ctx, l.Name())
	if err == nil && !slices.ContainsFunc(l.Slots(), pool.SlotInService) {
		return true
	}
	fmt.Fprintf(stdio.Stderr, "dlm: warning: %s of %q may still be in service; run 'dlm pools disable'\n",
		DescribeSlots(l), l.Name())
	return false
}

// DescribeSlots names the slots of a hold in a message.
func DescribeSlots(l *client.Lock) string {
	return lockview.DescribeSlots(l.Slots(), lockview.SlotNames(l.NamedSlots()))
}
