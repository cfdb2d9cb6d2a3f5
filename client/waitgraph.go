package client

import (
	"maps"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/label"
)

// The search for a deadlock is a function of the listed locks.
//
// A wait is stuck if it can never be granted. A hold is pinned if it is not released until a stuck
// wait ends. The search assumes that all waits are stuck, and then removes those that neither a pinned
// hold nor a stuck wait blocks, until none can be removed. Each remaining wait then depends on another,
// so following them leads to a cycle.
//
// The server does not know which waits pin a hold. Each pinRule is one guess, and the first that
// yields a cycle decides the report.

// pinRule returns the stuck wait that pins a hold of a lock, or nil.
type pinRule func(g *waitGraph, lock string, h *dlmv1.Holder) *wait

var pinRules = []struct {
	pin   pinRule
	doubt string
}{
	{(*waitGraph).pinnedByOwnWait, ""},
	{(*waitGraph).pinnedByAnyThread, "the holders have other threads or commands, which may still release these locks"},
	{(*waitGraph).pinnedByStranger, "the labels do not show whether these holders and waiters belong together"},
}

// waitID identifies an acquire, which may be in the queues of several locks.
type waitID struct{ session, sequence uint64 }

// wait is an acquire's place in the queue of one lock.
type wait struct {
	*dlmv1.Waiter
	lock string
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
type process struct {
	who, host, pid string
	session        uint64
}

func processOf(p party) (process, label.Process) {
	named, ok := label.Parse(p.GetLabel())
	if !ok {
		return process{session: p.GetSession()}, named
	}
	return process{who: p.GetWho(), host: named.Host, pid: named.PID}, named
}

// waitGraph has the locks that have waiters, and indexes their waits.
type waitGraph struct {
	locks     []*dlmv1.LockInfo
	bySession map[uint64][]*wait
	byProcess map[process][]*wait
	nestedIn  map[uint64][]*wait // by the session of an enclosing command
	libraries map[string][]*wait // of programs that use a library, by host
	unnamed   map[string][]*wait // of sessions without a default label, by principal

	endless map[waitID]bool // the waits that have no timeout
	stuck   map[waitID]bool // those that the search has not yet removed
}

func newWaitGraph(locks []*dlmv1.LockInfo) *waitGraph {
	g := &waitGraph{
		locks: locks, endless: map[waitID]bool{},
		bySession: map[uint64][]*wait{}, byProcess: map[process][]*wait{}, nestedIn: map[uint64][]*wait{},
		libraries: map[string][]*wait{}, unnamed: map[string][]*wait{},
	}
	behindOwn := waitsBehindOwnHold(locks)
	for _, l := range locks {
		for _, w := range l.GetWaiters() {
			if w.GetWaitDeadline() == 0 {
				g.endless[idOf(w)] = true
			}
			if !behindOwn[idOf(w)] {
				g.index(&wait{w, l.GetLock()})
			}
		}
	}
	return g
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

// index records a wait that may pin holds.
func (g *waitGraph) index(w *wait) {
	p, named := processOf(w)
	g.bySession[w.GetSession()] = append(g.bySession[w.GetSession()], w)
	g.byProcess[p] = append(g.byProcess[p], w)
	for _, outer := range named.Under {
		g.nestedIn[outer] = append(g.nestedIn[outer], w)
	}
	switch {
	case named.PID == "":
		g.unnamed[w.GetWho()] = append(g.unnamed[w.GetWho()], w)
	case !named.Command:
		g.libraries[named.Host] = append(g.libraries[named.Host], w)
	}
}

// ignoreWaitsNotIn treats the waits that have begun since an earlier read as ones that may end.
func (g *waitGraph) ignoreWaitsNotIn(earlier *waitGraph) {
	maps.DeleteFunc(g.endless, func(id waitID, _ bool) bool { return !earlier.endless[id] })
}

// since returns the waits that began during a hold. The thread of an earlier wait was already blocked
// at the grant, so it is not the holder.
func since(h *dlmv1.Holder, waits []*wait) []*wait {
	return slices.DeleteFunc(slices.Clone(waits), func(w *wait) bool { return w.GetSince() < h.GetGranted() })
}

// firstStuck returns a stuck wait that does not compete for the lock except, or nil.
func (g *waitGraph) firstStuck(waits []*wait, except string) *wait {
	for _, w := range waits {
		if g.stuck[idOf(w.Waiter)] && !w.competesFor(except) {
			return w
		}
	}
	return nil
}

// pinnedByOwnWait pins a hold if a nested command is stuck, or if every wait that may be the holder's
// own is.
func (g *waitGraph) pinnedByOwnWait(lock string, h *dlmv1.Holder) *wait {
	if w := g.firstStuck(since(h, g.nestedIn[h.GetSession()]), lock); w != nil {
		return w
	}
	waits := since(h, g.bySession[h.GetSession()])
	if len(waits) == 0 {
		p, _ := processOf(h)
		waits = since(h, g.byProcess[p])
	}
	for _, w := range waits {
		if !g.stuck[idOf(w.Waiter)] || w.competesFor(lock) {
			return nil
		}
	}
	return g.firstStuck(waits, "")
}

// pinnedByAnyThread pins a hold if any wait of its process or its nested commands is stuck.
func (g *waitGraph) pinnedByAnyThread(_ string, h *dlmv1.Holder) *wait {
	p, _ := processOf(h)
	return g.firstStuck(since(h, slices.Concat(g.byProcess[p], g.nestedIn[h.GetSession()])), "")
}

// pinnedByStranger also considers the waits whose labels cannot rule out that they are the holder's.
// A program that uses a library does not say whether it runs under 'dlm lock'.
func (g *waitGraph) pinnedByStranger(lock string, h *dlmv1.Holder) *wait {
	if w := g.pinnedByAnyThread(lock, h); w != nil {
		return w
	}
	_, named := processOf(h)
	switch {
	case named.PID == "":
		return g.firstStuck(since(h, g.unnamed[h.GetWho()]), lock)
	case named.Command:
		return g.firstStuck(since(h, g.libraries[named.Host]), lock)
	}
	return nil
}

// report returns the cycle of the first rule that yields one.
func (g *waitGraph) report() DeadlockReport {
	for _, rule := range pinRules {
		cycle := g.findCycle(rule.pin)
		if cycle == nil {
			continue
		}
		report := DeadlockReport{Doubt: rule.doubt}
		for _, b := range cycle {
			report.Cycle = append(report.Cycle, Stuck{
				Session: b.wait.GetSession(), Label: b.wait.GetLabel(), Lock: b.wait.lock,
				BlockedBy: b.by.GetSession(), blockerLabel: b.by.GetLabel(),
			})
		}
		if report.Doubt == "" && g.threadsCompete(cycle) {
			report.Doubt = pinRules[1].doubt
		}
		return report
	}
	return DeadlockReport{}
}

// threadsCompete reports whether a process in the cycle is queued for the lock with which it blocks
// another process. Its threads then take turns with that lock, as those of a busy server do.
func (g *waitGraph) threadsCompete(cycle []block) bool {
	return slices.ContainsFunc(cycle, func(b block) bool {
		_, held := b.by.(*dlmv1.Holder)
		blocker, _ := processOf(b.by)
		waiter, _ := processOf(b.wait)
		competes := func(w *wait) bool { return w.competesFor(b.wait.lock) }
		return held && blocker != waiter && slices.ContainsFunc(g.byProcess[blocker], competes)
	})
}

// block says that a holder or an earlier waiter blocks a wait, until another wait ends.
type block struct {
	wait  *wait
	by    party
	until waitID
}

func (g *waitGraph) findCycle(pin pinRule) []block {
	g.stuck = maps.Clone(g.endless)
	for {
		var blocks []block
		for _, l := range g.locks {
			blocks = append(blocks, g.blocksOf(l, pin)...)
		}
		blocked := map[waitID]block{}
		for _, b := range slices.Backward(blocks) { // the first lock of an acquire counts
			blocked[idOf(b.wait.Waiter)] = b
		}
		if len(blocks) == 0 {
			return nil
		}
		if len(blocked) == len(g.stuck) {
			return cycleFrom(idOf(blocks[0].wait.Waiter), blocked)
		}
		maps.DeleteFunc(g.stuck, func(id waitID, _ bool) bool { return blocked[id].wait == nil })
	}
}

// cycleFrom follows the blocks from a wait until one repeats.
func cycleFrom(id waitID, blocked map[waitID]block) []block {
	var path []block
	visited := map[waitID]int{}
	for {
		if i, ok := visited[id]; ok {
			return path[i:]
		}
		visited[id] = len(path)
		path = append(path, blocked[id])
		id = blocked[id].until
	}
}

// blocksOf returns a block for each stuck wait of a lock that has one.
func (g *waitGraph) blocksOf(l *dlmv1.LockInfo, pin pinRule) (blocks []block) {
	var pinned []pinnedHold
	for _, h := range l.GetHolders() {
		if h.GetRevoked() || h.GetHoldDeadline() != 0 {
			continue
		}
		if w := pin(g, l.GetLock(), h); w != nil {
			pinned = append(pinned, pinnedHold{h, idOf(w.Waiter)})
		}
	}
	var ahead *dlmv1.Waiter // a stuck wait, which no later one overtakes
	for _, w := range l.GetWaiters() {
		if w.GetReplaces() != 0 && g.stuck[idOf(w)] {
			ahead = w // an upgrade is served first, wherever it is listed
		}
	}
	for _, w := range l.GetWaiters() {
		if !g.stuck[idOf(w)] {
			continue
		}
		h := conflictingHold(l, w, pinned)
		switch {
		case h != nil:
			blocks = append(blocks, block{&wait{w, l.GetLock()}, h.Holder, h.until})
		case ahead != nil && w.GetReplaces() == 0:
			blocks = append(blocks, block{&wait{w, l.GetLock()}, ahead, idOf(ahead)})
		}
		// An acquire of several locks may be blocked at another one.
		if ahead == nil && (h != nil || w.GetTogether() > 0) {
			ahead = w
		}
	}
	return blocks
}

// pinnedHold is a hold that lasts until a stuck wait ends.
type pinnedHold struct {
	*dlmv1.Holder
	until waitID
}

// conflictingHold returns one of the pinned holds if they keep a waiter from the lock, or else nil.
func conflictingHold(l *dlmv1.LockInfo, w *dlmv1.Waiter, pinned []pinnedHold) *pinnedHold {
	free := l.GetPermits()
	for i, h := range pinned {
		if w.GetReplaces() != 0 && h.GetToken() == w.GetReplaces() {
			continue
		}
		free -= min(free, h.GetWeight())
		exclusive := h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE || w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE
		if exclusive || w.GetWeight() > free {
			return &pinned[i]
		}
	}
	return nil
}
