package workload

import (
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// watch asks again and again for what has changed since its last answer.
type watch struct {
	client *machine.Client
	query  *dlmv1.WatchLocks
	pause  time.Duration // after each answer, as in a slow reader
	call   engine.Call
	denied bool // the last answer was a denial, which the model has judged
	ended  bool
}

func (a *actor) watch(op *spec.Op) {
	w := &watch{client: a.client, query: &dlmv1.WatchLocks{Holders: op.Which%2 == 0}, pause: op.Hold}
	if op.Lock == "leader" {
		w.query.Lock = op.Lock
	} else {
		w.query.Prefix = op.Lock
	}
	app := a.apps[a.client.ID()]
	app.watches = append(app.watches, w)
	w.ask()
	a.finish(op)
}

func (w *watch) ask() {
	if w.ended {
		return
	}
	q := w.query
	clone := &dlmv1.WatchLocks{Lock: q.Lock, Prefix: q.Prefix, Holders: q.Holders, After: q.After}
	read := &dlmv1.Read{Op: &dlmv1.Read_WatchLocks{WatchLocks: clone}}
	w.call = w.client.Engine.Query(w.client.LocalTime(), 0, read)
	w.client.Track(w.call, observe.Call{Read: read}, w.answered)
}

func (w *watch) answered(d engine.Completion) {
	if w.ended {
		return
	}
	w.denied = errors.Is(d.Err, engine.ErrDenied)
	if d.Err != nil {
		w.client.Later(100*time.Millisecond, w.ask)
		return
	}
	w.query.After = d.Read.GetResume()
	w.client.Later(w.pause, w.ask)
}

func (p *app) liveWatches() []*watch {
	if !p.client.Up() {
		return nil
	}
	return p.watches
}

// Watches yields the client and the current query of each watch that is permitted.
func (w *Workload) Watches(yield func(client int, query *dlmv1.WatchLocks) bool) {
	for id, app := range w.apps {
		for _, watch := range app.liveWatches() {
			if !watch.denied && !yield(id, watch.query) {
				return
			}
		}
	}
}

// EndWatches abandons all watches.
func (w *Workload) EndWatches() {
	for _, app := range w.apps {
		c := app.client
		for _, watch := range app.liveWatches() {
			watch.ended = true
			c.Later(0, func() { c.Engine.Abandon(c.LocalTime(), watch.call) })
		}
		app.watches = nil
	}
}
