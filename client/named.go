package client

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/inventory"
)

// A Slot is a slot of a named pool; see [Client.ApplyInventory].
type Slot struct {
	Number     uint64
	Name       string
	Attributes map[string]string
	// Dirty is true unless the previous holder called [Lock.MarkClean] before it released the slot. It is
	// also true if the slot has been enabled since, or has got other attributes.
	Dirty bool
}

// Select is like [Pool], but takes only named slots that meet all terms of a selector, such as
// "os=android,name!=pixel-a". A missing attribute counts as empty. [Lock.NamedSlots] returns the slots.
//
// The terms "version>=13" and "version<17.5" compare numbers separated by dots, part by part. An
// attribute of any other form matches neither. Until all servers run release 0.11, such terms fail with
// [ErrUnsupported].
//
// The call fails with [ErrPermits] if too few slots match, and waits while they are disabled. It takes
// one pool. With [Reentrant], it fails with [ErrAlreadyHeld] if the session holds only other slots.
// Several Select options must all be met.
func Select(selector string) LockOption {
	return func(o *lockOptions) {
		Pool()(o)
		if o.acquire.Selector != "" {
			o.acquire.Selector += ","
		}
		o.acquire.Selector += selector
		if selector == "" { // probably an unset variable
			o.err = fmt.Errorf("client: select: %w: the selector is empty; use Pool for any slot", ErrInvalid)
		} else if err := inventory.Selector(o.acquire.Selector).Check(); err != nil {
			o.err = fmt.Errorf("client: select: %w: %w", ErrInvalid, err)
		}
	}
}

// EvenDisabled takes a slot also while it is disabled, as for the test of a repair. The slot stays
// disabled. It needs a [Select] with a term such as "name=pixel-a", and the pools permission. Below log
// format 12, the call fails with [ErrUnsupported].
func EvenDisabled() LockOption { return func(o *lockOptions) { o.acquire.EvenDisabled = true } }

// NamedSlots describes the hold's [Lock.Slots] as of the grant. It returns nil if they have no names.
func (lk *Lock) NamedSlots() []Slot {
	if ranges := lk.slots.Load(); ranges != nil {
		return NamedSlots(*ranges)
	}
	return nil
}

// NamedSlots returns the named slots in ranges, which come from a holder in a [LockInfo] or from the
// inventory of a [PoolInfo].
func NamedSlots(ranges []*dlmv1.SlotRange) (slots []Slot) {
	for _, r := range ranges {
		if slot := slotOf(r.GetFirst(), r.GetNamed()); slot != nil {
			slots = append(slots, *slot)
		}
	}
	return slots
}

func slotOf(number uint64, s *dlmv1.NamedSlot) *Slot {
	if s == nil {
		return nil
	}
	attributes := maps.Collect(inventory.Attributes(s.GetAttributes()).All())
	return &Slot{Number: number, Name: s.GetName(), Attributes: attributes, Dirty: s.GetDirty()}
}

// MarkClean makes the following [Lock.Unlock], HandOver or Close tell the next holder that the named
// slots need no cleanup. Call it after your own cleanup. The slots stay dirty if the hold is lost, or
// if another caller of a [Reentrant] hold does not call it.
//
// It returns [ErrInvalid] if the hold has no named slots, and [Lock.Err] if it has ended.
func (lk *Lock) MarkClean() error {
	return lk.markSlots(func(l *loop) {
		if !lk.markedClean {
			l.engine.MarkClean(lk.s.id, lk.Token())
		}
		lk.markedClean = true
	})
}

// MarkDisabled makes the following [Lock.Unlock], HandOver or Close disable the named slots, before any
// waiter gets them. It needs no pools permission. The reason why is truncated to 256 bytes. The errors
// are those of [Lock.MarkClean].
func (lk *Lock) MarkDisabled(why string) error {
	return lk.markSlots(func(l *loop) { l.engine.MarkDisabled(lk.s.id, lk.Token(), cutReason(why)) })
}

// DisableSlots is like [Lock.MarkDisabled], but disables the named slots at once. So they stay out of
// service also if the hold is lost later. The hold continues.
//
// It disables nothing if the hold is already lost. Below log format 12, it fails with [ErrUnsupported].
func (lk *Lock) DisableSlots(ctx context.Context, why string) error {
	what := func(token uint64) string { return fmt.Sprintf("disable the slots of %q (token %d)", lk.name, token) }
	_, err := lk.fenced(ctx, what, func(token uint64) *dlmv1.Request {
		op := &dlmv1.DisableHeld{Lock: lk.name, Token: token, Why: cutReason(why)}
		return &dlmv1.Request{Op: &dlmv1.Request_DisableHeld{DisableHeld: op}}
	})
	return needsFormat12(err)
}

func cutReason(why string) string {
	return strings.ToValidUTF8(why[:min(len(why), dlmv1.MaxSlotTextBytes)], "")
}

func (lk *Lock) markSlots(mark func(*loop)) error {
	if ranges := lk.slots.Load(); ranges == nil || !dlmv1.HasNames(*ranges) {
		return fmt.Errorf("client: mark the slots of %q: %w: the hold has no named slots", lk.name, ErrInvalid)
	}
	lk.s.c.onLoop(func(l *loop, _ time.Duration) {
		if !lk.ended.Load() {
			mark(l)
		}
	})
	if err := lk.Err(); err != nil {
		return fmt.Errorf("client: mark the slots of %q: %w", lk.name, err)
	}
	return nil
}
