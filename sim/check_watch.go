package sim

import (
	"errors"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/check"
	"dlm/sim/plan"
)

// sight is what an actor knows that watches.
type sight struct {
	c    *client
	op   *dlmv1.WatchLocks
	call engine.Call
	// denied: by the rights that apply now, which the log's checker judges.
	denied bool
	over   bool
}

// watch asks again and again, each time for what is newer than the last answer.
func (a *actor) watch(op *plan.Op) {
	w := &sight{c: a.c, op: &dlmv1.WatchLocks{Holders: op.Which%2 == 0}}
	if op.Lock == "leader" {
		w.op.Lock = op.Lock
	} else {
		w.op.Prefix = op.Lock
	}
	a.c.sights = append(a.c.sights, w)
	w.ask(op)
	a.finished(op)
}

func (w *sight) ask(op *plan.Op) {
	asks := &dlmv1.WatchLocks{Lock: w.op.Lock, Prefix: w.op.Prefix, Holders: w.op.Holders, After: w.op.After}
	r := &dlmv1.Read{Op: &dlmv1.Read_WatchLocks{WatchLocks: asks}}
	w.call = w.c.engine.Query(w.c.read(), 0, r)
	w.c.made(w.call, 0, asked{read: r}, func(d engine.Completion) {
		if w.over {
			return
		}
		w.denied = errors.Is(d.Err, engine.ErrDenied)
		pause := op.Hold // a slow reader
		if d.Err != nil {
			pause = 100 * time.Millisecond
		} else {
			w.op.After = d.Read.GetResume()
		}
		w.c.later(pause, func() {
			if !w.over {
				w.ask(op)
			}
		})
	})
}

// missed is the first lock of which a live watcher has not heard the last; "" = there is none.
func (w *World) missed() string {
	for _, c := range w.clients {
		for _, s := range c.sights {
			if s.denied {
				continue
			}
			w.checked("L3 watch")
			for _, k := range w.logCheck.Locks {
				if check.Matches(s.op, k.Name) && k.ChangedSince(s.op, w.logCheck.Index) {
					return fmt.Sprintf("client %d watches %v, and has not heard how %q is now", c.id, s.op, k.Name)
				}
			}
		}
	}
	return ""
}

// endWatches requires that whoever watches has heard of the last change (L3), and ends that.
func (w *World) endWatches() {
	if !w.runUntil(w.sim.Now()+queuedRetryMost+time.Second+drainSlack, func() bool { return w.missed() == "" }) {
		w.fail("L3", "%s", w.missed())
	}
	for _, c := range w.clients {
		for _, s := range c.sights {
			s.over = true
			c.later(0, func() { c.engine.Abandon(c.read(), s.call) })
		}
		c.sights = nil
	}
}
