package acquiring

import (
	"context"
	"fmt"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/internal/shell"
)

// permitsError turns client.ErrPermits into a usage error with advice.
func (f *Flags) permitsError(ctx context.Context, c *client.Client, names []string, err error) error {
	// An exclusive acquire gets ErrPermits only from a named pool. A shared one can get it for other
	// reasons, so only then does dlm read the lock, which needs a permission.
	if f.mayMeanSlots && (!f.Shared || hasNamedPool(ctx, c, names)) {
		return exit.Unsafef(`%s
To take any one slot, add:  --pool
To take the slot with a certain name, add:  --slot NAME
To take a slot with certain attributes, add for example:  --select os=android
To take the whole pool, which stops all other grants, add:  --exclusive`, explain.Text(err))
	}
	return exit.Usagef("%s\n%s", explain.Text(err), f.permitsAdvice(ctx, c, names))
}

func hasNamedPool(ctx context.Context, c *client.Client, names []string) bool {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	return slices.ContainsFunc(names, func(name string) bool {
		l, err := c.GetLock(ctx, name)
		return err == nil && l.GetPool().GetNamed()
	})
}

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
		return fmt.Sprintf("Run 'dlm pools %s' to see the slots and their attributes", shell.Quote(names[0]))
	case f.Pool:
		return "Run 'dlm pools' to see the slots in service"
	case slices.ContainsFunc(names, isPool):
		return "With --pool, a command can get any slot in service. Run 'dlm pools' to see them"
	}
	return "All concurrent holders must use the same --permits, or none. Run 'dlm locks' to see the current value"
}
