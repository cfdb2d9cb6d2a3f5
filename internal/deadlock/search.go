package deadlock

import "slices"

// waitSearch is the state of one search, under one of pinRules. A wait is stuck if it can never be
// granted, and a hold is pinned if it is not released until a stuck wait ends. graph.go describes the
// algorithm.
type waitSearch struct {
	queues   []*lockQueue
	acquires []*waitingAcquire
	changed  []*lockQueue // their first waits may have become free

	lists     []*waitList
	bySession map[uint64]*waitList
	byProcess map[process]*waitList
	nestedIn  map[uint64]*waitList // waits of commands that run under 'dlm lock', by that outer session
	libraries map[string]*waitList // of programs that use a library, by host
	unnamed   map[string]*waitList // of sessions whose label names no process, by principal
}

// lockQueue is a lock during a search.
type lockQueue struct {
	*Lock
	search *waitSearch
	waits  []*wait // in the order of serving, from the first that may be stuck
	holds  []*pinnedHold
	// The holds that are pinned: how many, how many of them exclusive, and their permits.
	pinned, exclusive int
	weight            uint64
	upgraded          *pinnedHold // the hold that an upgrade waits to replace, or nil

	named *claimQueue // nil unless it is a named pool
}

// pinnedHold is a hold that may be pinned.
type pinnedHold struct {
	*Holder
	queue *lockQueue
	pins  []*pin
	left  int // number of pins that have not ended
}

// search finds the stuck waits under a rule.
func (g *Graph) search(rule func(*waitSearch, *pinnedHold), h horizon) *waitSearch {
	s := &waitSearch{
		bySession: map[uint64]*waitList{}, byProcess: map[process]*waitList{}, nestedIn: map[uint64]*waitList{},
		libraries: map[string]*waitList{}, unnamed: map[string]*waitList{},
	}
	s.addWaits(g)
	for _, l := range s.lists {
		l.sortWaits()
	}
	for _, q := range s.queues {
		q.addHolds(rule, h)
	}
	for _, l := range s.lists {
		l.begin()
	}
	for _, a := range s.acquires {
		if w := a.waits[0].Waiter; !g.lasting[idOf(w)] || h.includes(w.WaitDeadline) {
			s.free(a)
		}
	}
	for _, q := range s.queues {
		if q.Pool != nil && q.Pool.Named {
			q.named = newClaimQueue(q)
		}
	}
	s.changed = slices.Clone(s.queues)
	for len(s.changed) > 0 {
		q := s.changed[0]
		s.changed = s.changed[1:]
		q.serve()
	}
	return s
}

func (s *waitSearch) addWaits(g *Graph) {
	behindOwn, acquires := waitsBehindOwnHold(g.locks), map[waitID]*waitingAcquire{}
	for _, l := range g.locks {
		q := &lockQueue{Lock: l, search: s}
		s.queues = append(s.queues, q)
		for _, waiter := range l.Waiters {
			id := idOf(waiter)
			if acquires[id] == nil {
				acquires[id] = &waitingAcquire{stuck: true}
				s.acquires = append(s.acquires, acquires[id])
			}
			w := q.add(waiter, acquires[id])
			if !behindOwn[id] {
				s.index(w)
			}
		}
	}
}

func (q *lockQueue) add(waiter *Waiter, a *waitingAcquire) *wait {
	w := &wait{Waiter: waiter, lock: q.Name, queue: q, acquire: a, place: len(q.waits)}
	a.waits = append(a.waits, w)
	a.blocked++
	if w.Replaces != 0 { // a lock has one upgrade at most, which is served first
		q.waits = slices.Insert(q.waits, 0, w)
	} else {
		q.waits = append(q.waits, w)
	}
	return w
}

// index records a wait that may pin holds.
func (s *waitSearch) index(w *wait) {
	p, named := processOf(w)
	listIn(s, s.bySession, w.Session).add(w)
	listIn(s, s.byProcess, p).add(w)
	for _, outer := range named.Under {
		listIn(s, s.nestedIn, outer).add(w)
	}
	switch {
	case named.PID == "":
		listIn(s, s.unnamed, w.Who).add(w)
	case !named.Command:
		listIn(s, s.libraries, named.Host).add(w)
	}
}

func listIn[K comparable](s *waitSearch, lists map[K]*waitList, key K) *waitList {
	if lists[key] == nil {
		lists[key] = &waitList{}
		s.lists = append(s.lists, lists[key])
	}
	return lists[key]
}

// addHolds pins the holds that do not end by themselves within the horizon.
func (q *lockQueue) addHolds(rule func(*waitSearch, *pinnedHold), within horizon) {
	for _, holder := range q.Holders {
		if holder.Revoked || holder.Kept || within.includes(holder.HoldDeadline) {
			continue
		}
		h := &pinnedHold{Holder: holder, queue: q}
		q.holds = append(q.holds, h)
		if len(q.waits) > 0 && q.waits[0].upgrades(h) {
			q.upgraded = h
		}
		rule(q.search, h)
	}
}

func (w *wait) upgrades(h *pinnedHold) bool {
	return w.Replaces != 0 && w.Replaces == h.Token
}

// pinCommand applies pinByOwnWait only to the holds of dlm commands, which have no other thread that
// could release them.
func (s *waitSearch) pinCommand(h *pinnedHold) {
	if _, named := processOf(h); named.Command {
		s.pinByOwnWait(h)
	}
}

// pinByOwnWait pins a hold while a command that runs under it has a stuck wait, or while all waits that
// may be the holder's own are stuck. Those are the waits that its session began during the hold or, if
// there are none, those of its process.
func (s *waitSearch) pinByOwnWait(h *pinnedHold) {
	s.nestedIn[h.Session].pinWhileAny(h, true)
	own := s.bySession[h.Session]
	if !own.beganDuring(h) {
		p, _ := processOf(h)
		own = s.byProcess[p]
	}
	own.pinWhileAll(h)
}

// pinByAnyThread pins a hold if any wait of its process or its nested commands is stuck.
func (s *waitSearch) pinByAnyThread(h *pinnedHold) {
	p, _ := processOf(h)
	s.byProcess[p].pinWhileAny(h, false)
	s.nestedIn[h.Session].pinWhileAny(h, false)
}

// pinByUnidentified pins a hold like pinByAnyThread, and also by the waits whose labels cannot rule out
// that they are the holder's. A program that uses a library does not say whether it runs under 'dlm
// lock'.
func (s *waitSearch) pinByUnidentified(h *pinnedHold) {
	s.pinByAnyThread(h)
	switch _, named := processOf(h); {
	case named.PID == "":
		s.unnamed[h.Who].pinWhileAny(h, true)
	case named.Command:
		s.libraries[named.Host].pinWhileAny(h, true)
	}
}

func (h *pinnedHold) newPin(l *waitList) *pin {
	p := &pin{hold: h, list: l}
	h.pins = append(h.pins, p)
	h.left++
	if q := h.queue; h.left == 1 {
		q.pinned++
		q.exclusive += exclusiveCount(h.Mode)
		q.weight += h.Weight
	}
	return p
}

// unpin is called when a pin has ended.
func (h *pinnedHold) unpin() {
	h.left--
	if q := h.queue; h.left == 0 {
		q.pinned--
		q.exclusive -= exclusiveCount(h.Mode)
		q.weight -= h.Weight
		if q.named != nil {
			q.named.unpin(h)
		}
		q.search.changed = append(q.search.changed, q)
	}
}

func exclusiveCount(mode Mode) int {
	if mode == Exclusive {
		return 1
	}
	return 0
}

// conflicts reports whether the pinned holds keep a wait from the lock.
func (q *lockQueue) conflicts(w *wait) bool {
	others := q.pinned
	if own := q.upgraded; own != nil && own.left > 0 && w.upgrades(own) {
		others--
	}
	if others == 0 {
		return false
	}
	if w.needsSlots() {
		return w.lacksSlots()
	}
	exclusive := q.exclusive > 0 || w.Mode == Exclusive
	return exclusive || w.Weight > q.Permits-min(q.Permits, q.weight)
}

// serve frees the first waits. It stops at a stuck one, which no later one overtakes.
func (q *lockQueue) serve() {
	if q.named != nil {
		q.named.serve()
		return
	}
	for len(q.waits) > 0 {
		w := q.waits[0]
		if w.acquire.stuck && !w.clear && !q.conflicts(w) {
			w.clear = true
			w.acquire.blocked--
		}
		if w.acquire.stuck && w.acquire.blocked > 0 {
			return
		}
		q.search.free(w.acquire)
		q.waits = q.waits[1:]
	}
}

// free notes that an acquire is not stuck.
func (s *waitSearch) free(a *waitingAcquire) {
	if !a.stuck {
		return
	}
	a.stuck = false
	for _, l := range a.lists {
		l.freed(a.waits[0].Since)
	}
	for _, w := range a.waits {
		s.changed = append(s.changed, w.queue)
	}
}

// block says that a holder or an earlier waiter blocks a wait, until another acquire ends.
type block struct {
	wait  *wait
	by    party
	token uint64 // of the holder; 0 for a waiter
	until *waitingAcquire
}

func (b block) describe() Step {
	return Step{
		Session: b.wait.Session, Label: b.wait.Label, Lock: b.wait.lock,
		BlockedBy: b.by.owner().session, BlockerLabel: b.by.owner().label, BlockerToken: b.token,
	}
}

// cycle follows the blocks from the first stuck acquire until one repeats. It is nil if none is stuck.
func (s *waitSearch) cycle() []block {
	i := slices.IndexFunc(s.acquires, func(a *waitingAcquire) bool { return a.stuck })
	if i < 0 {
		return nil
	}
	var path []block
	visited := map[*waitingAcquire]int{}
	for a := s.acquires[i]; ; a = path[len(path)-1].until {
		if start, ok := visited[a]; ok {
			return path[start:]
		}
		visited[a] = len(path)
		path = append(path, a.block())
	}
}

// block returns what blocks a stuck acquire at the first lock where something does.
func (a *waitingAcquire) block() block {
	w := a.waits[slices.IndexFunc(a.waits, func(w *wait) bool { return !w.clear })]
	q := w.queue
	if ahead := q.waitInTheWay(w); ahead != nil {
		return block{wait: w, by: ahead, until: ahead.acquire}
	}
	h := q.holds[slices.IndexFunc(q.holds, w.blockedBy)]
	p := h.pins[slices.IndexFunc(h.pins, func(p *pin) bool { return !p.ended })]
	return block{wait: w, by: h, token: h.Token, until: p.wait().acquire}
}

// waitInTheWay returns the earlier wait that blocks a wait, or nil if the pinned holds do.
func (q *lockQueue) waitInTheWay(w *wait) *wait {
	switch {
	case q.named != nil:
		return q.named.claimant(w)
	case q.conflicts(w):
		return nil
	}
	return q.waits[0]
}

// blockedBy reports whether a hold is one of those that conflict with a blocked wait.
func (w *wait) blockedBy(h *pinnedHold) bool {
	if h.left == 0 || w.upgrades(h) {
		return false
	}
	if named := w.queue.named; named != nil {
		return named.claims[w.place].Overlaps(slotsOf(h))
	}
	return !w.needsSlots() || w.usableOf(h) > 0
}

// threadsCompete reports whether a process is queued for the lock with which it blocks another process.
// Its threads then compete for that lock, as those of a busy server do.
func (s *waitSearch) threadsCompete(b block) bool {
	_, held := b.by.(*pinnedHold)
	blocker, _ := processOf(b.by)
	waiter, _ := processOf(b.wait)
	return held && blocker != waiter && s.byProcess[blocker].competesFor(b.wait.lock, 0)
}
