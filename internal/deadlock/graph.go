// Package deadlock finds a wait-for cycle in a list of locks, for the client and the web page.
package deadlock

import (
	"maps"
	"time"

	"dlm/internal/label"
)

// The search for a deadlock is a function of the listed locks. Apart from sorting, it takes linear time.
//
// A wait is stuck if it can never be granted. A hold is pinned if it is not released until a stuck wait
// ends. The search assumes that all waits are stuck. It frees the first wait of a queue if no pinned
// hold conflicts with it, and unpins the holds that only freed waits had pinned, until nothing changes.
// Each remaining wait then depends on another, so following them leads to a cycle.
//
// The server does not know which waits pin a hold. Each of pinRules is one guess, and
// Graph.Report chooses among their cycles.

// MinAge is how long a cycle must last. The threads of busy processes form short-lived cycles.
const MinAge = 3 * time.Second

// waitID identifies an acquire, which may be in the queues of several locks.
type waitID struct{ session, sequence uint64 }

// waitingAcquire is an acquire with its places in the queues.
type waitingAcquire struct {
	stuck   bool
	waits   []*wait
	blocked int         // number of waits that are blocked
	lists   []*waitList // the lists that contain one of the waits
}

// wait is an acquire's place in the queue of one lock.
type wait struct {
	*Waiter
	lock    string
	queue   *lockQueue
	acquire *waitingAcquire
	place   int  // in the queue of a named pool
	clear   bool // nothing blocks it at this lock
}

func idOf(w *Waiter) waitID { return waitID{w.Session, w.Sequence} }

// competesFor reports whether the wait is for another hold of a lock, and not an upgrade.
func (w *wait) competesFor(lock string) bool { return w.lock == lock && w.Replaces == 0 }

// party is a holder or a waiter.
type party interface{ owner() owner }

// owner is the session of a party.
type owner struct {
	session    uint64
	label, who string
}

func (h *Holder) owner() owner { return owner{h.Session, h.Label, h.Who} }
func (w *Waiter) owner() owner { return owner{w.Session, w.Label, w.Who} }

// process identifies the process of a session. A session whose label does not name a process (see
// package label) counts as a process of its own. Containers can share a host name and a process ID, so
// the program counts too.
type process struct {
	who, program, host, pid string
	session                 uint64
}

func processOf(p party) (process, label.Process) {
	o := p.owner()
	named, ok := label.Parse(o.label)
	if !ok {
		return process{session: o.session}, named
	}
	return process{who: o.who, program: named.Program, host: named.Host, pid: named.PID}, named
}

// Graph has the locks that have waiters.
type Graph struct {
	locks   []*Lock
	lasting map[waitID]bool // the waits that are old enough for a cycle
	horizon horizon
	now     uint64 // set with a horizon other than never
}

// NewGraph takes the locks that have waiters. A search knows nothing of any other lock.
func NewGraph(locks []*Lock) *Graph {
	g := &Graph{locks: locks, lasting: map[waitID]bool{}, horizon: never}
	for _, l := range locks {
		for _, w := range l.Waiters {
			g.lasting[idOf(w)] = true
		}
	}
	return g
}

// IgnoreWaitsNotIn treats the waits that have begun since an earlier read as ones that may end.
func (g *Graph) IgnoreWaitsNotIn(earlier *Graph) {
	maps.DeleteFunc(g.lasting, func(id waitID, _ bool) bool { return !earlier.lasting[id] })
}

// IgnoreYoungWaits treats the waits that have not lasted MinAge at a cluster time as ones that may end.
// The rest of a cycle is at least as old, because only a wait that began during a hold can pin it.
func (g *Graph) IgnoreYoungWaits(now uint64) {
	for _, l := range g.locks {
		for _, w := range l.Waiters {
			if !HasLasted(w.Since, now) {
				delete(g.lasting, idOf(w))
			}
		}
	}
}

// HasLasted reports whether a wait is old enough to be part of a deadlock. It takes cluster times.
func HasLasted(since, now uint64) bool { return since+uint64(MinAge) <= now }

// waitsBehindOwnHold returns the waits that conflict with a hold of their own session. They come from
// threads of one process that compete for a lock, so they pin no hold.
func waitsBehindOwnHold(locks []*Lock) map[waitID]bool {
	behind := map[waitID]bool{}
	for _, l := range locks {
		held := map[uint64]Mode{}
		for _, h := range l.Holders {
			held[h.Session] = h.Mode
		}
		for _, w := range l.Waiters {
			mode, holds := held[w.Session]
			exclusive := mode == Exclusive || w.Mode == Exclusive
			if holds && exclusive && w.Replaces == 0 {
				behind[idOf(w)] = true
			}
		}
	}
	return behind
}
