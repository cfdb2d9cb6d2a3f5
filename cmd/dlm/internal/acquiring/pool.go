package acquiring

import (
	"context"
	"fmt"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cmdline"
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
