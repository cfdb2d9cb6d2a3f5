package web

import (
	"context"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/deadlock"
)

// This file searches for deadlocks, for the overview. A search reads one snapshot of the contended
// locks, longest wait first, with the caller's permissions. The lock table also limits the size of that
// snapshot.
const (
	searchedLocks   = 1000
	searchedParties = 1000 // holders of each lock, and as many waiters
	fewerParties    = 10   // replaces searchedParties if long queues have left no room for other locks
)

type deadlockSearch struct {
	Cycle   []blockedWait `json:"cycle" doc:"One wait-for cycle that has lasted 3 s, or empty. Each wait is blocked by the process of the next, and the last by that of the first."`
	Doubt   string        `json:"doubt,omitempty" doc:"Why the cycle may be ordinary contention. Absent if it is a deadlock."`
	EndsIn  float64       `json:"ends_in_seconds,omitempty" doc:"Time until the earliest timeout or hold limit in the cycle, if it has one. Such a cycle has a doubt, and is reported only if this is over a minute."`
	Partial bool          `json:"partial,omitempty" doc:"True if a limit has kept some readable locks, holders or waiters out of the search."`
}

type blockedWait struct {
	Lock   string `json:"lock" doc:"Lock name."`
	Waiter *party `json:"waiter" doc:"The waiter."`
	Holder *party `json:"holder,omitempty" doc:"The hold that blocks it. Revoking that breaks the cycle."`
	Behind *party `json:"behind,omitempty" doc:"The earlier waiter that blocks it, if no hold does."`
}

// deadlockFor returns a recent search for the caller who has just read an overview, or nil. A failed
// search leaves the rest of the overview valid.
func (h *Handler) deadlockFor(c *call, overview *dlmv1.ReadAnswer) *deadlockSearch {
	if !hasLastingWait(overview) {
		return &deadlockSearch{Cycle: []blockedWait{}, Partial: overview.GetBrowse().GetPartial()}
	}
	readable := overview.GetBrowse().GetMayRead()
	return h.searches.get(c, readable, func() *deadlockSearch { return h.searchDeadlock(c, readable) })
}

func hasLastingWait(overview *dlmv1.ReadAnswer) bool {
	locks := overview.GetLocks() // the first has the longest wait
	lasting := func(w *dlmv1.Waiter) bool { return deadlock.HasLasted(w.GetSince(), overview.GetStamp()) }
	return len(locks) > 0 && slices.ContainsFunc(locks[0].GetWaiters(), lasting)
}

// searchDeadlock returns nil if a read fails, or if the caller's permissions have changed: the result
// is shared with all who may read exactly these names.
func (h *Handler) searchDeadlock(ctx context.Context, readable []string) (found *deadlockSearch) {
	for _, parties := range []uint64{searchedParties, fewerParties} {
		view := &dlmv1.Browse_Overview{Overview: &dlmv1.Browse_Ranking{Limit: searchedLocks}}
		op := &dlmv1.Browse{View: view, Parties: parties}
		a, err := h.Calls.Query(ctx, &dlmv1.Read{Op: &dlmv1.Read_Browse{Browse: op}})
		if err != nil || !slices.Equal(a.GetBrowse().GetMayRead(), readable) {
			return nil
		}
		found = searchSnapshot(a)
		if len(found.Cycle) > 0 || !crowdedByQueues(a) {
			break
		}
	}
	return found
}

func omitsLocks(a *dlmv1.ReadAnswer) bool {
	return uint64(len(a.GetLocks())) < a.GetBrowse().GetContendedLocks()
}

// crowdedByQueues reports whether a snapshot with fewerParties would have room for more locks.
func crowdedByQueues(a *dlmv1.ReadAnswer) bool {
	long := func(l *dlmv1.LockInfo) bool { return max(len(l.GetHolders()), len(l.GetWaiters())) > fewerParties }
	return omitsLocks(a) && len(a.GetLocks()) < searchedLocks && slices.ContainsFunc(a.GetLocks(), long)
}

func searchSnapshot(a *dlmv1.ReadAnswer) *deadlockSearch {
	out := &deadlockSearch{Cycle: []blockedWait{}, Partial: omitsLocks(a)}
	var locks []*deadlock.Lock
	byName := map[string]*dlmv1.LockInfo{}
	for _, l := range a.GetLocks() {
		locks = append(locks, deadlock.LockOf(l))
		byName[l.GetLock()] = l
		if l.GetUnlistedHolders()+l.GetUnlistedWaiters() > 0 {
			out.Partial = true
		}
	}
	graph := deadlock.NewGraph(locks)
	graph.IgnoreYoungWaits(a.GetStamp())
	graph.IncludeDistantDeadlines(a.GetStamp())
	report := graph.Report()
	out.Doubt = report.Doubt
	out.EndsIn = report.EndsIn.Seconds()
	for _, step := range report.Cycle {
		out.Cycle = append(out.Cycle, blockedWaitOf(step, byName[step.Lock], a.GetStamp()))
		// An unlisted waiter may be another thread of a process in the cycle.
		if out.Doubt == "" && byName[step.Lock].GetUnlistedWaiters() > 0 {
			out.Doubt = "the search has read only a part of a queue in this cycle"
		}
	}
	return out
}

func blockedWaitOf(step deadlock.Step, l *dlmv1.LockInfo, stamp uint64) blockedWait {
	waiter := func(session uint64) *party {
		i := slices.IndexFunc(l.GetWaiters(), func(w *dlmv1.Waiter) bool { return w.GetSession() == session })
		return new(waiterOf(l.GetWaiters()[i], stamp))
	}
	v := blockedWait{Lock: step.Lock, Waiter: waiter(step.Session)}
	if step.BlockerToken == 0 {
		v.Behind = waiter(step.BlockedBy)
		return v
	}
	i := slices.IndexFunc(l.GetHolders(), func(h *dlmv1.Holder) bool { return h.GetToken() == step.BlockerToken })
	v.Holder = new(holderOf(l.GetHolders()[i], stamp))
	return v
}
