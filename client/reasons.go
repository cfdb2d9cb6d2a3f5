package client

import (
	"context"
	"errors"
	"fmt"

	dlmv1 "dlm/api/dlm/v1"
)

// Enabling selects disabled slots for [Client.Enable], and says which of their reasons to remove. Each
// [Client.DisableSlot] gives a slot a reason, and the slot stays disabled while it has any.
type Enabling struct {
	// Exactly one of these chooses the slots. Slots has names or decimal numbers, and Selector is as
	// for [Select].
	Slots     []string
	Selector  string
	WholePool bool

	// Why is the one reason to remove, and All removes every reason. Selector and WholePool need either
	// Why or All. With neither, Enable fails with [ErrInvalid] if a slot has several reasons.
	Why *string
	All bool
}

// Enable removes reasons from a pool's slots in one change, and returns the numbers of the slots that
// had one of them. A slot is in service again once it has no reason left:
//
//	_, err := c.Enable(ctx, "phones", client.Enabling{WholePool: true, Why: new("new hub")})
//
// It fails with [ErrNotFound] if a name is unknown or no slot matches. Below log format 11 it can only
// remove all reasons of listed slots, and returns no numbers. Anything else is [ErrUnsupported] there.
func (c *Client) Enable(ctx context.Context, pool string, e Enabling, opts ...PoolOption) (changed []uint64, err error) {
	what := fmt.Sprintf("enable slots of %q", pool)
	if err := e.check(); err != nil {
		return nil, fmt.Errorf("client: %s: %w: %w", what, ErrInvalid, err)
	}
	op := &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_ENABLE, Selector: e.Selector, WholePool: e.WholePool}
	listSlots(op, e.Slots)
	switch {
	case e.Why != nil:
		op.Removes, op.Why = dlmv1.ChangePool_REMOVES_WHY, *e.Why
	case !e.All:
		op.Removes = dlmv1.ChangePool_REMOVES_ONLY
	}
	a, err := c.sendPoolChange(ctx, what, op, opts)
	return SlotNumbers(a.GetSlots()), err
}

func (e Enabling) check() error {
	switch listed := len(e.Slots) > 0; {
	case !listed && e.Selector == "" && !e.WholePool: // the server would take slot 0
		return errors.New("no slot was given")
	case e.Why != nil && e.All:
		return errors.New("either one reason or all can be removed")
	case e.Why == nil && !e.All && !listed:
		return errors.New("a selector or the whole pool needs Why or All, or broken devices would return too")
	}
	return nil
}

// DisableMatches is [Client.DisableSlots] for the named slots that match a selector, and returns the
// numbers of the slots that did not have this reason yet. It fails with [ErrNotFound] if none matches,
// and with [ErrUnsupported] below log format 11.
func (c *Client) DisableMatches(
	ctx context.Context, pool, selector, why string, opts ...PoolOption,
) (changed []uint64, err error) {
	what := fmt.Sprintf("disable slots of %q", pool)
	if selector == "" { // the server would take slot 0
		return nil, fmt.Errorf("client: %s: %w: the selector is empty", what, ErrInvalid)
	}
	op := &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_DISABLE, Selector: selector, Why: why}
	a, err := c.sendPoolChange(ctx, what, op, opts)
	return SlotNumbers(a.GetSlots()), err
}
