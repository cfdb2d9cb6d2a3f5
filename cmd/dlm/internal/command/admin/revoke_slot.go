package admin

import (
	"context"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/internal/shell"
)

// holdOfSlot returns the token of the hold that has the slot of --slot. A revocation with that token
// spares a holder that gets the slot meanwhile.
func (f *revokeFlags) holdOfSlot(ctx context.Context, g *cli.Globals, c *client.Client, lock string) (uint64, error) {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	info, err := c.GetLock(ctx, lock)
	if exit.IsDenied(err) {
		return 0, explain.WithHint(err, "dlm cannot tell who has the slot. With --token alone, it needs only the permission to revoke.")
	}
	if err != nil {
		return 0, err
	}
	for _, h := range info.GetHolders() {
		switch {
		case h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE:
			return 0, exit.Unsafef("revoke: one hold has %q as a whole, so nothing was revoked\n"+
				"To revoke that hold, replace --slot by its token from 'dlm locks %s':  --token TOKEN", lock, shell.Quote(lock))
		case !lockview.HasSlot(h.GetSlots(), f.slot):
		case f.token != 0 && f.token != h.GetToken():
			const format = "revoke: token %d does not have slot %q of %q, so nothing was revoked"
			return 0, exit.Errorf(exit.Absent, format, f.token, f.slot, lock)
		default:
			return h.GetToken(), nil
		}
	}
	return 0, errSlotNotHeld(ctx, c, lock, f.slot)
}

// errSlotNotHeld tells a free slot from a mistyped name.
func errSlotNotHeld(ctx context.Context, c *client.Client, lock, slot string) error {
	pool, err := c.GetPool(ctx, lock)
	if err == nil && pool.GetNamed() && !lockview.HasSlot(pool.GetInventory(), slot) {
		return exit.Errorf(exit.Absent, "revoke: the pool %q has no slot %q\nRun 'dlm pools %s' to see its slots",
			lock, slot, shell.Quote(lock))
	}
	return exit.Errorf(exit.Absent, "revoke: nobody holds slot %q of %q", slot, lock)
}
