package web

import (
	"cmp"

	dlmv1 "dlm/api/dlm/v1"
)

// This file has the endpoints for the overview and for one session's holds and waits. They show only
// what the caller may read, and the lock table does the filtering.

// briefParties is how many holders and waiters a summary lists for each lock.
const briefParties = 3

// rankedQueues is how many locks the overview lists as having the longest queues.
const rankedQueues = 5

type readableIn struct {
	Readable boolean `json:"readable" doc:"Leave out what the caller may not read, instead of failing. Unless it may read all locks, sessions have only their ID, label, client, holds and waits, and 0 in the other fields."`
}

type partialOut struct {
	Partial bool `json:"partial,omitempty" doc:"True if the caller may read more than one request examines, so that lists and counts may be incomplete."`
}

func browse(op *dlmv1.Browse) *dlmv1.Read {
	op.Explain = true
	return &dlmv1.Read{Op: &dlmv1.Read_Browse{Browse: op}}
}

type overviewIn struct {
	Prefix string `json:"prefix" doc:"Consider only names with this prefix."`
	Limit  number `json:"limit" doc:"Maximum length of each list. Default 100, at most 1000."`

	Deadlock boolean `json:"deadlock" doc:"Also search the readable locks for a deadlock. It cannot be combined with prefix."`
}

type overviewOut struct {
	ClusterID string         `json:"cluster_id" doc:"Cluster ID in hexadecimal."`
	Caller    string         `json:"caller,omitempty" doc:"Name under which the caller is authenticated."`
	Members   []memberInfo   `json:"members" doc:"The cluster's members, as the leader sees them."`
	Features  []string       `json:"features" doc:"Optional features, as in the status."`
	May       permittedNames `json:"may" doc:"The names for which the caller has each permission. A final * makes a name a prefix."`
	Counts    readableCounts `json:"counts" doc:"Totals of what the caller may read."`
	Contended []lockInfo     `json:"contended" doc:"Locks with waiters, longest wait first. Each lists its first three holders and waiters."`
	Queues    []lockInfo     `json:"longest_queues" doc:"Up to five locks with the most waiters. Of equally long queues, the one with the shortest wait is first."`
	Stuck     []stuckHold    `json:"stuck" doc:"Holds that made a try fail in the last 25 hours, when they were over an hour old. Newest first."`
	FullPools []*poolInfo    `json:"full_pools" doc:"Pools without a free slot, in order of name."`
	Blocked   []*poolInfo    `json:"blocked_pools" doc:"Named pools with shortages, and other pools with a free slot whose next waiter needs more slots than are in service, in order of name."`
	Disabled  []*poolInfo    `json:"pools_with_disabled" doc:"Pools that have disabled slots, in order of name."`
	Losses    []agedLoss     `json:"losses" doc:"The latest losses, newest first."`
	Fleets    []fleetInfo    `json:"fleets" doc:"Fleets without their workers, the sick ones first. Their locks and pools count as neither contended, full nor disabled."`
	Stopped   []stoppedFleet `json:"stopped_fleets" doc:"Fleets with a fixed number of partitions that have lost their last worker in the last hour, latest first."`
	partialOut

	Deadlock *deadlockSearch `json:"deadlock,omitempty" doc:"The search, if requested. It is up to 3 s old. A busy server sends one of up to 15 s, or none."`
}

type stuckHold struct {
	Lock   string `json:"lock" doc:"Lock name."`
	Holder party  `json:"holder" doc:"The hold."`
}

type agedLoss struct {
	endedHold
	AgeSecs float64 `json:"age_seconds" doc:"Time since the loss."`
}

type permittedNames struct {
	Read   []string `json:"read" doc:"Locks and pools that the caller may read."`
	Revoke []string `json:"revoke" doc:"Locks that it may revoke. Revoking a session needs *."`
	Pools  []string `json:"pools" doc:"Pools that it may define, change and remove."`
}

type readableCounts struct {
	Locks     uint64 `json:"locks" doc:"Locks that are held, have waiters or are in a lock-delay."`
	Contended uint64 `json:"contended" doc:"Locks that have waiters."`
	Waiters   uint64 `json:"waiters" doc:"Waiters of those locks."`
	Pools     uint64 `json:"pools" doc:"Pools."`
	FullPools uint64 `json:"full_pools" doc:"Pools without a free slot."`
	Blocked   uint64 `json:"blocked_pools" doc:"Blocked pools."`
	Stuck     uint64 `json:"stuck" doc:"Stuck holds."`
	Disabled  uint64 `json:"disabled_slots" doc:"Disabled slots of those pools, including the ones that still have a holder."`
	Fleets    uint64 `json:"fleets" doc:"Fleets."`
	Sick      uint64 `json:"sick_fleets" doc:"Sick fleets."`
}

func (h *Handler) overview(c *call, in *overviewIn) (*overviewOut, error) {
	if in.Deadlock && in.Prefix != "" {
		return nil, invalid("deadlock cannot be combined with prefix")
	}
	view := &dlmv1.Browse_Overview{Overview: &dlmv1.Browse_Ranking{Prefix: in.Prefix, Limit: uint64(in.Limit)}}
	view.Overview.Queues = min(cmp.Or(uint64(in.Limit), rankedQueues), rankedQueues)
	a, err := h.Calls.Query(c, browse(&dlmv1.Browse{View: view, Parties: briefParties}))
	if err != nil {
		return nil, err
	}
	status, err := h.status(c, nil)
	if err != nil {
		return nil, err
	}
	members, err := h.members(c, nil)
	if err != nil {
		return nil, err
	}
	out := overviewOf(a)
	out.ClusterID, out.Caller, out.Members = status.ClusterID, status.Caller, members.Members
	out.Features = status.Features
	if in.Deadlock {
		out.Deadlock = h.deadlockFor(c, a)
	}
	return out, nil
}

func overviewOf(a *dlmv1.ReadAnswer) *overviewOut {
	b := a.GetBrowse()
	out := &overviewOut{
		May: permittedNames{
			Read:   append([]string{}, b.GetMayRead()...),
			Revoke: append([]string{}, b.GetMayRevoke()...),
			Pools:  append([]string{}, b.GetMayChangePools()...),
		},
		Counts: readableCounts{
			Locks: b.GetLocks(), Contended: b.GetContendedLocks(), Waiters: b.GetWaiters(),
			Pools: b.GetPools(), FullPools: b.GetFullPools(), Blocked: b.GetBlockedPools(), Stuck: b.GetStuckHolds(),
			Disabled: b.GetDisabledSlots(), Fleets: b.GetFleetCount(), Sick: b.GetSickFleets(),
		},
		Contended: []lockInfo{}, FullPools: poolPage(a.GetPools()), Losses: []agedLoss{},
		Queues: []lockInfo{}, Stuck: []stuckHold{}, Blocked: poolPage(b.GetBlocked()),
		Disabled: poolPage(b.GetWithDisabled()),
		Fleets:   fleetsOf(a), Stopped: stoppedFleetsOf(a),
		partialOut: partialOut{b.GetPartial()},
	}
	for _, l := range a.GetLocks() {
		out.Contended = append(out.Contended, lockOf(l, a.GetStamp()))
	}
	for _, l := range b.GetLongestQueues() {
		out.Queues = append(out.Queues, lockOf(l, a.GetStamp()))
	}
	for _, x := range b.GetStuck() {
		out.Stuck = append(out.Stuck, stuckHold{x.GetLock().GetLock(), holderOf(x.GetHolder(), a.GetStamp())})
	}
	for _, e := range a.GetHistory() {
		out.Losses = append(out.Losses, agedLoss{endedHoldOf(e), secs(e.GetEnded(), a.GetStamp())})
	}
	return out
}

type sessionLocksOut struct {
	Session *sessionInfo  `json:"session,omitempty" doc:"The session's entry in the list of readable sessions. Absent if it has none."`
	Waits   []sessionLock `json:"waits" doc:"The session's waits for locks that the caller may read."`
	Holds   []sessionLock `json:"holds" doc:"Its holds of such locks, including kept ones."`
	More    bool          `json:"more,omitempty" doc:"True if it has more of them than are listed."`
	partialOut
}

type sessionLock struct {
	Lock     lockInfo `json:"lock" doc:"The lock, with its first three holders and waiters."`
	Own      party    `json:"own" doc:"The session's own hold or wait."`
	Position uint64   `json:"position,omitempty" doc:"The wait's place in the queue, from 1. Absent if it is too far back to be counted."`
}

func (h *Handler) sessionLocks(c *call, _ *empty) (*sessionLocksOut, error) {
	var id number
	if err := id.UnmarshalJSON([]byte(c.name)); err != nil {
		return nil, invalid("session ID: %v", err)
	}
	view := &dlmv1.Browse_Session{Session: uint64(id)}
	a, err := h.Calls.Query(c, browse(&dlmv1.Browse{View: view, Parties: briefParties}))
	if err != nil {
		return nil, err
	}
	out := &sessionLocksOut{Waits: []sessionLock{}, Holds: []sessionLock{}, More: a.GetMore()}
	out.Partial = a.GetBrowse().GetPartial()
	stamp := a.GetStamp()
	if found := a.GetSessions(); len(found) > 0 {
		out.Session = new(sessionOf(found[0], stamp))
	}
	for _, x := range a.GetBrowse().GetSessionLocks() {
		lock := lockOf(x.GetLock(), stamp)
		if x.GetHolder() != nil {
			out.Holds = append(out.Holds, sessionLock{Lock: lock, Own: holderOf(x.GetHolder(), stamp)})
		} else {
			own := explainedWaiterOf(x.GetWaiter(), x.GetExplanation(), stamp)
			out.Waits = append(out.Waits, sessionLock{Lock: lock, Own: own, Position: x.GetPosition()})
		}
	}
	return out, nil
}
