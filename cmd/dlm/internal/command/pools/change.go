package pools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/lockview"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// ChangeView is what a change of a pool prints.
type ChangeView struct {
	Pool     string `json:"pool" doc:"pool name"`
	Rejected uint64 `json:"rejected_waiters" doc:"number of waiters that the change has rejected"`
	After    *View  `json:"after,omitempty" doc:"the pool after the change and any wait, if it exists and could be read"`

	Selected *selection `json:"selected,omitempty" doc:"with --select, and for enable with --why or without slots: what happened to the chosen slots"`
}

// change is one run of a subcommand that changes a pool.
type change struct {
	g    *cli.Globals
	out  output.Format
	wait waitFlag

	pool         string
	drain        drain  // what --wait waits for
	done         string // describes the change, without its slots
	doneIfAbsent string // optional; replaces done if the pool did not exist, to reveal a typo

	// The rest is for disable and enable.
	enables          bool
	reportsSelection bool            // the report says which of the chosen slots have changed
	words            []string        // the slots as typed
	selector         string          // --select, given instead of words
	before           client.PoolInfo // the pool before the change; read only for names or a selector
	matches          []client.Slot   // the slots that the selector matches
	slots            []uint64        // the chosen slots, in ascending order; none for the whole pool
	changed          []uint64        // the slots that have gained or lost a reason for being disabled
}

// request sends a change, and returns the number of waiters that it has rejected.
type request func(ctx context.Context, c *client.Client, by client.PoolOption) (uint64, error)

func (ch *change) run(send request) error {
	return ch.g.WithClient(func(ctx context.Context, c *client.Client) error {
		rejected, err := ch.apply(ctx, c, send)
		if err != nil {
			return withAdvice(err)
		}
		v := ChangeView{Pool: ch.pool, Rejected: rejected, After: ch.read(ctx, c)}
		if len(ch.slots) > 0 {
			ch.drain = disabledSlots(ch.slots, describeSlots(v.After, ch.slots))
		}
		switch {
		case ch.reportsSelection:
			v.Selected = ch.selectionIn(v.After)
			ch.done += " " + lockview.ListSlots(v.Selected.Changed)
		case len(ch.slots) > 0:
			ch.done += " " + ch.drain.what
		}
		for _, slot := range ch.slots {
			if v.After != nil && slot >= v.After.Size {
				fmt.Fprintf(stdio.Stderr, "dlm: warning: the pool has size %d and slots are numbered from 0, "+
					"so slot %d is out of service anyway until the pool grows\n", v.After.Size, slot)
			}
		}
		warnIfBlocked(ctx, c, v.After)
		report := func() error { return ch.out.Print(v, func(w io.Writer) { v.table(w, ch.done) }) }
		switch {
		case !ch.wait.given:
			return report()
		case ch.out == "json": // one document, also if the wait fails
			err = ch.awaitDrain(ctx, c)
			v.After = ch.read(ctx, c)
			return cmp.Or(err, report())
		}
		if err := report(); err != nil {
			return err
		}
		if err := ch.awaitDrain(ctx, c); err != nil {
			return err
		}
		_, err = fmt.Println("drained", ch.drain.what)
		return err
	})
}

func (ch *change) apply(ctx context.Context, c *client.Client, send request) (rejected uint64, err error) {
	if ch.doneIfAbsent != "" {
		if _, err := ch.lookUp(ctx, c); errors.Is(err, client.ErrNotFound) {
			ch.done = ch.doneIfAbsent
		}
	}
	return send(ctx, c, client.PoolBy(cli.Operator()))
}

func (ch *change) lookUp(ctx context.Context, c *client.Client) (client.PoolInfo, error) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	return c.GetPool(ctx, ch.pool)
}

// read returns the pool as it is now, or nil.
func (ch *change) read(ctx context.Context, c *client.Client) *View {
	p, err := ch.lookUp(ctx, c)
	if err != nil {
		return nil
	}
	return new(viewOf(p))
}

func (v ChangeView) table(w io.Writer, done string) {
	if p := v.After; p != nil {
		done += fmt.Sprintf(" (%d in service, %d taken, %d draining, %d waiting)",
			p.InService, p.Taken, p.Draining, p.Waiters)
	}
	output.Line(w, human.Printable(v.Pool)+": "+done)
	v.Selected.skippedLines(w)
	if v.After != nil && v.After.InService == 0 {
		output.Line(w, "the pool is paused: jobs wait until a slot is in service")
	}
	if v.Rejected > 0 {
		output.Line(w, "rejected "+output.Count(int(v.Rejected), "waiter")+" that the pool cannot serve")
	}
}
