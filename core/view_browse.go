package core

import (
	"cmp"
	"iter"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/container"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
	"dlm/core/internal/request"
)

// A Browse is the read behind the web page. It is answered as if the cluster had only the locks that
// the caller may read. That includes where an answer ends: only readable records count against a limit,
// or else a short page would reveal the others.

// maxBrowsed limits the locks, holds and waiters that a Browse examines besides those that it returns.
const maxBrowsed = 200_000

// maxQueues is the maximum number of locks in the overview's list of the longest queues.
const maxQueues = 10

// browser answers one Browse.
type browser struct {
	c        *Core
	caller   string
	readable container.NameSet
	parties  int // how many holders, and as many waiters, to list of each lock; 0 = as in ListLocks
	budget   int // what is left of maxBrowsed
	answer   *dlmv1.ReadAnswer

	explainer *explainer // nil without Browse.explain
}

// browse answers a caller whose credential is valid.
func (c *Core) browse(caller string, r *dlmv1.Read) *dlmv1.ReadAnswer {
	return c.browseWithin(maxBrowsed, caller, r)
}

func (c *Core) browseWithin(budget int, caller string, r *dlmv1.Read) *dlmv1.ReadAnswer {
	a := c.readAnswer(r)
	f := checkReadEncoding(r)
	if f.Reason == dlmv1.Reason_REASON_OK {
		a.Browse = &dlmv1.BrowseAnswer{}
		b := browser{c: c, caller: caller, readable: c.permittedNames(caller, permission.Read), budget: budget, answer: a}
		f = b.view(r.GetBrowse())
	}
	a.Reason, a.Detail, a.Limit = f.Reason, f.Detail.String(), f.Limit
	return a
}

func (b *browser) view(op *dlmv1.Browse) reject.Rejection {
	if f := request.CheckSize("parties", op.GetParties(), maxPageItems); f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	b.parties = int(op.GetParties())
	if op.GetExplain() {
		b.explainer = b.c.newExplainer(b.readable.Has)
	}
	switch view := op.GetView().(type) {
	case *dlmv1.Browse_Locks:
		return b.locks(view.Locks)
	case *dlmv1.Browse_Sessions:
		return b.sessions(view.Sessions)
	case *dlmv1.Browse_History:
		return b.c.listHistory(b.answer, view.History, b.readable.Has)
	case *dlmv1.Browse_Session:
		b.session(view.Session)
		return reject.Rejection{}
	case *dlmv1.Browse_Overview:
		return b.overview(view.Overview)
	case *dlmv1.Browse_Fleets:
		return b.fleets(view.Fleets)
	case *dlmv1.Browse_Fleet:
		b.fleet(view.Fleet)
		return reject.Rejection{}
	}
	return reject.Unsupported("the read has no view that this version supports")
}

// examine counts one readable record, and reports whether the budget allows it.
func (b *browser) examine() bool {
	if b.budget == 0 {
		b.answer.Browse.Partial = true
		return false
	}
	b.budget--
	b.c.scanned++
	return true
}

func (b *browser) describe(l *lock) (info *dlmv1.LockInfo, size int) {
	if b.parties == 0 {
		info, size = b.c.lockInfo(&dlmv1.GetLock{Lock: l.name}, listedLockBytes, true)
	} else {
		info, size = b.c.briefLockInfo(l, b.parties)
	}
	if b.explainer != nil {
		size += b.explainer.explainNext(info, l)
		b.c.addFailedTry(info, l)
	}
	return info, size
}

func (b *browser) locks(op *dlmv1.ListLocks) reject.Rejection {
	n, f := pageLimit(op.GetLimit())
	if f.Reason == dlmv1.Reason_REASON_OK {
		names := b.readable.Narrow(op.GetPrefix(), op.GetAfter())
		b.addLocks(b.c.locks.names.in(names, &b.c.scanned), n)
	}
	return f
}

// addLocks puts a page of at most n locks into the answer.
func (b *browser) addLocks(locks iter.Seq[*lock], n int) {
	a, bytes := b.answer, 0
	for l := range locks {
		if len(a.Locks) == n || bytes > pageBytes {
			a.More = true
			return
		}
		info, size := b.describe(l)
		a.Locks = append(a.Locks, info)
		bytes += size
	}
}

func (b *browser) overview(op *dlmv1.Browse_Ranking) reject.Rejection {
	n, f := pageLimit(op.GetLimit())
	if f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	if f := request.CheckSize("queues", op.GetQueues(), maxQueues); f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	names, out := b.readable.Narrow(op.GetPrefix(), ""), b.answer.Browse
	out.Locks = uint64(b.c.locks.names.count(names, &b.c.scanned))
	out.MayRead = b.readable.Patterns()
	out.MayRevoke = b.c.permittedNames(b.caller, permission.Revoke).Patterns()
	out.MayChangePools = b.c.permittedNames(b.caller, permission.Pools).Patterns()
	fleetLocks := b.addFleets(op.GetPrefix(), n)
	b.addContended(names, fleetLocks, n, int(op.GetQueues()))
	b.addStuck(names, n)
	b.addPools(names, fleetLocks, n)
	f = b.c.listHistory(b.answer, &dlmv1.ListHistory{Losses: true, Limit: uint64(n)}, names.Has)
	b.answer.More = false // an overview has no next page
	return f
}

// rank inserts an item into a sorted list, of which it keeps the first n.
func rank[T any](first []T, n int, item T, order func(x, y T) int) []T {
	if len(first) == n && (n == 0 || order(item, first[n-1]) > 0) {
		return first
	}
	at, _ := slices.BinarySearchFunc(first, item, order)
	return slices.Insert(first[:min(len(first), n-1)], at, item)
}

func longestWaitFirst(x, y *lock) int { return cmp.Compare(x.waiters.First.id, y.waiters.First.id) }

// longestQueueFirst breaks ties in the reverse order of longestWaitFirst. Otherwise the locks of
// applications' leader elections, whose standby candidates wait indefinitely, would fill both rankings.
func longestQueueFirst(x, y *lock) int {
	return cmp.Or(cmp.Compare(y.waiters.Len, x.waiters.Len), longestWaitFirst(y, x))
}

// addContended counts the contended locks, and lists the longest waits and the longest queues.
func (b *browser) addContended(names container.NameSet, fleetLocks map[string]bool, waits, queues int) {
	out, bytes := b.answer.Browse, 0
	var byWait, byQueue []*lock
	for l := range b.c.locks.contended.In(names) {
		if !b.examine() {
			break
		}
		if fleetLocks[l.name] {
			continue
		}
		out.ContendedLocks++
		out.Waiters += uint64(l.waiters.Len)
		byWait = rank(byWait, waits, l, longestWaitFirst)
		byQueue = rank(byQueue, queues, l, longestQueueFirst)
	}
	for _, l := range byQueue {
		if bytes > pageBytes {
			break
		}
		info, size := b.describe(l)
		out.LongestQueues = append(out.LongestQueues, info)
		bytes += size
	}
	b.addLocks(slices.Values(byWait), waits)
}

// addStuck counts the stuck holds (see index_stuck.go), and lists the newest n. The oldest are often
// harmless: an application's elected leader whose rivals poll the lock.
func (b *browser) addStuck(names container.NameSet, n int) {
	out, bytes := b.answer.Browse, 0
	var newest []*hold
	for l := range b.c.locks.suspects.In(names) {
		if !b.examine() {
			break
		}
		if h := b.c.stuckHold(l); h != nil {
			out.StuckHolds++
			newest = rank(newest, n, h, func(x, y *hold) int { return cmp.Compare(y.token, x.token) })
		}
	}
	for _, h := range newest {
		if bytes > pageBytes {
			break
		}
		item := &dlmv1.SessionLock{Lock: &dlmv1.LockInfo{Lock: h.lock.name}, Holder: holderInfo(h)}
		item.Holder.FailedTry = h.options.blockedAt
		out.Stuck = append(out.Stuck, item)
		bytes += item.SizeVT()
	}
}

// addPools counts the pools, and lists at most n full ones, n blocked ones and n with disabled slots.
func (b *browser) addPools(names container.NameSet, fleetLocks map[string]bool, n int) {
	a, bytes := b.answer, 0
	var withDisabled []*dlmv1.PoolInfo
	addTo := func(list *[]*dlmv1.PoolInfo, info *dlmv1.PoolInfo) {
		if len(*list) < n && bytes <= pageBytes {
			*list = append(*list, info)
			bytes += info.SizeVT()
		}
	}
	for _, p := range b.c.pools {
		b.c.scanned++
		if !names.Has(p.name) {
			continue
		}
		a.Browse.Pools++
		info := b.c.poolInfo(p)
		b.c.scanned += uint64(len(info.Held))
		switch {
		case info.Blocked():
			a.Browse.BlockedPools++
			addTo(&a.Browse.Blocked, info)
		case fleetLocks[p.name]:
			continue
		case !info.HasFreeSlot():
			a.Browse.FullPools++
			addTo(&a.Pools, info)
		}
		a.Browse.DisabledSlots += uint64(len(info.Disabled))
		if len(info.Disabled) > 0 && len(withDisabled) < n {
			withDisabled = append(withDisabled, info)
		}
	}
	for _, info := range withDisabled { // last, so that they take no room from a blocked pool
		addTo(&a.Browse.WithDisabled, info)
	}
}
