package client

import (
	"maps"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/label"
)

// The search for a deadlock is a function of the listed locks. Apart from sorting, it takes linear time.
//
// A wait is stuck if it can never be granted. A hold is pinned if it is not released until a stuck
// wait ends. The search assumes that all waits are stuck. It frees the first wait of a queue if no
// pinned hold conflicts with it, and unpins the holds that rested on freed waits, until nothing changes.
// Each remaining wait then depends on another, so following them leads to a cycle.
//
// The server does not know which waits pin a hold. Each of pinRules is one guess, and the first that
// yields a cycle decides the report.

const threadsDoubt = "the holders have other threads or commands, which may still release these locks"

var pinRules = []struct {
	pin   func(*waitSearch, *pinnedHold)
	doubt string
}{
	{(*waitSearch).pinByOwnWait, ""},
	{(*waitSearch).pinByAnyThread, threadsDoubt},
	{(*waitSearch).pinByUnidentified, "the labels do not show whether these holders and waiters belong together"},
}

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
	*dlmv1.Waiter
	lock    string
	queue   *lockQueue
	acquire *waitingAcquire
	clear   bool // nothing blocks it at this lock
}

func idOf(w *dlmv1.Waiter) waitID { return waitID{w.GetSession(), w.GetSequence()} }

// competesFor reports whether the wait is for another hold of a lock, and not an upgrade.
func (w *wait) competesFor(lock string) bool { return w.lock == lock && w.GetReplaces() == 0 }

// party is a holder or a waiter.
type party interface {
	GetSession() uint64
	GetLabel() string
	GetWho() string
}

// process identifies the process of a session. Without a default label, a session is its own.
// Containers can share a host name and a process ID, so the program counts too.
type process struct {
	who, program, host, pid string
	session                 uint64
}

func processOf(p party) (process, label.Process) {
	named, ok := label.Parse(p.GetLabel())
	if !ok {
		return process{session: p.GetSession()}, named
	}
	return process{who: p.GetWho(), program: named.Program, host: named.Host, pid: named.PID}, named
}

// waitGraph has the locks that have waiters.
type waitGraph struct {
	locks   []*dlmv1.LockInfo
	endless map[waitID]bool // the waits that have no timeout
}

func newWaitGraph(locks []*dlmv1.LockInfo) *waitGraph {
	g := &waitGraph{locks: locks, endless: map[waitID]bool{}}
	for _, l := range locks {
		for _, w := range l.GetWaiters() {
			if w.GetWaitDeadline() == 0 {
				g.endless[idOf(w)] = true
			}
		}
	}
	return g
}

// ignoreWaitsNotIn treats the waits that have begun since an earlier read as ones that may end.
func (g *waitGraph) ignoreWaitsNotIn(earlier *waitGraph) {
	maps.DeleteFunc(g.endless, func(id waitID, _ bool) bool { return !earlier.endless[id] })
}

// report returns the cycle of the first rule that yields one.
func (g *waitGraph) report() DeadlockReport {
	for _, rule := range pinRules {
		s := g.search(rule.pin)
		cycle := s.cycle()
		if cycle == nil {
			continue
		}
		report := DeadlockReport{Doubt: rule.doubt}
		for _, b := range cycle {
			report.Cycle = append(report.Cycle, b.describe())
		}
		if report.Doubt == "" && slices.ContainsFunc(cycle, s.threadsCompete) {
			report.Doubt = threadsDoubt
		}
		return report
	}
	return DeadlockReport{}
}

// waitsBehindOwnHold returns the waits that conflict with a hold of their own session. They are
// threads that take turns with a lock, so they pin no hold.
func waitsBehindOwnHold(locks []*dlmv1.LockInfo) map[waitID]bool {
	behind := map[waitID]bool{}
	for _, l := range locks {
		held := map[uint64]dlmv1.Mode{}
		for _, h := range l.GetHolders() {
			held[h.GetSession()] = h.GetMode()
		}
		for _, w := range l.GetWaiters() {
			mode, holds := held[w.GetSession()]
			exclusive := mode == dlmv1.Mode_MODE_EXCLUSIVE || w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE
			if holds && exclusive && w.GetReplaces() == 0 {
				behind[idOf(w)] = true
			}
		}
	}
	return behind
}
