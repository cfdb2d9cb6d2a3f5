package job

import (
	"context"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/view/lockview"
)

// checkSeparate refuses a --separate that could wait for a hold that this process runs under. The result
// stays true during the wait, because a slot's attributes cannot change while a job has that slot.
//
// It asks the server and not the enclosing commands. Those may be unreachable from a container or belong
// to another cluster, and a script's hold has no process at all.
func (f *jobFlags) checkSeparate(ctx context.Context, g *cli.Globals, c *client.Client, name string) error {
	tokens := enclosing.Tokens()
	if !f.separate || len(tokens) == 0 {
		return nil
	}
	withTimeout := g.WithExplicitTimeout
	if f.Try {
		withTimeout = g.WithTimeout
	}
	ctx, cancel := withTimeout(ctx)
	defer cancel()
	ctx, cancelWait := f.WithResponseDeadline(ctx)
	defer cancelWait()
	l, err := c.GetLock(ctx, name)
	if err != nil {
		return err
	}
	for _, h := range l.GetHolders() {
		if h.GetKept() || !slices.Contains(tokens, h.GetToken()) {
			continue
		}
		if err := refuseOverlap(name, h, f.Selector); err != nil {
			return err
		}
	}
	return nil
}

// refuseOverlap returns nil if the enclosing hold h has named slots and none of them matches the
// selector. Otherwise it returns an error.
func refuseOverlap(pool string, h *dlmv1.Holder, selector string) error {
	const refusal = "with --separate, this command could wait for its own job: the enclosing hold of %q (token %d) "
	slots := client.NamedSlots(h.GetSlots())
	if len(slots) == 0 {
		return exit.Usagef(refusal+"has no named slots\nGive the enclosing command a --select too", pool, h.GetToken())
	}
	matches := lockview.Selected(slots, selector)
	if len(matches) == 0 {
		return nil
	}
	return exit.Usagef(refusal+"has %s, and %q matches that\n"+
		"Select another kind of slot, or give the enclosing command a larger --weight and omit --separate",
		pool, h.GetToken(), lockview.DescribeSlots(nil, lockview.SlotNames(matches)), selector)
}
