package placement

import (
	"cmp"
	"slices"
	"time"
)

// This file compares the members' disks, and chooses the best successor for a leader.

// Disk is the condition of a member's disk.
type Disk struct {
	// Level is 0 with enough free space. At each higher level, more kinds of request are refused.
	Level uint64
	// Sync is how long a write to the log takes. 0 = unknown: the member has hardly written yet, or
	// its release does not report it.
	Sync time.Duration
}

// A disk is clearly slower than another if it takes slowFactor times as long, plus slowMargin. The
// margin keeps the noise between two fast disks from counting.
const (
	slowFactor = 3
	slowMargin = 20 * time.Millisecond
)

// slower reports whether both latencies are known, and a is clearly the longer one.
func slower(a, b time.Duration) bool { return b > 0 && a > slowFactor*b+slowMargin }

// worse reports whether d is clearly worse than o. Space comes first, because a slow leader still
// serves the requests that a full one refuses.
func (d Disk) worse(o Disk) bool {
	return d.Level > o.Level || d.Level == o.Level && slower(d.Sync, o.Sync)
}

// Latency keeps the durations of a member's latest writes to its log. The zero value is empty.
type Latency struct {
	latest [5]time.Duration
	count  int
	doneAt time.Duration // of the last one
}

// Add records a write that has just ended.
func (l *Latency) Add(now, took time.Duration) {
	l.latest[l.count%len(l.latest)] = max(took, 1)
	l.count, l.doneAt = l.count+1, now
}

// Usual returns the median of the latest writes, so that one outlier does not count. It is 0 until
// there are three.
func (l *Latency) Usual() time.Duration {
	if l.count < 3 {
		return 0
	}
	latest := l.latest
	known := latest[:min(l.count, len(latest))]
	slices.Sort(known)
	return known[(len(known)-1)/2]
}

// LongWrite is the duration from which a member reports a single write to the leader. It may be the
// beginning of a stall on all members.
// The leader must learn of that before it concludes that only its own disk is stalled.
const LongWrite = 100 * time.Millisecond

// Current returns the usual duration of a write, or that of a long write which is running or has just
// ended. pending is how long the running write has taken so far.
func (l *Latency) Current(now, pending time.Duration) time.Duration {
	if l.count > 0 && now < l.doneAt+persistence {
		pending = max(pending, l.latest[(l.count-1)%len(l.latest)])
	}
	if pending >= LongWrite {
		return max(l.Usual(), pending)
	}
	return l.Usual()
}

// Peer is what the leader knows of one member, which may be itself.
type Peer struct {
	Responds bool   // it was heard within the election timeout
	Match    uint64 // the last log index that it has acknowledged
	Disk     Disk
	// RoundTrip is the time from the leader to the member and back. 0 = unknown.
	RoundTrip time.Duration
	Wait      time.Duration // how long work waits for a processor there
	Cooldown  time.Duration // how long leadership should stay, because this member has just moved it
}

// majority returns the voters that satisfy a condition, excluding the leader. It returns nil unless
// they are a quorum without the leader. Only then does another leader help: if every quorum includes a
// bad disk, commits wait for one whoever leads.
func (v *View) majority(match func(id uint64, p Peer) bool) []uint64 {
	matching := func(voters []uint64) []uint64 {
		excluded := func(id uint64) bool { return id == v.Self || !match(id, v.Peers[id]) }
		return slices.DeleteFunc(slices.Clone(voters), excluded)
	}
	ids := matching(v.Voters)
	if len(ids) <= len(v.Voters)/2 || len(v.Outgoing) > 0 && len(matching(v.Outgoing)) <= len(v.Outgoing)/2 {
		return nil
	}
	return ids
}

// others returns the present and outgoing voters other than the leader.
func (v *View) others() []uint64 {
	ids := slices.Compact(slices.Sorted(slices.Values(slices.Concat(v.Voters, v.Outgoing))))
	return slices.DeleteFunc(ids, func(id uint64) bool { return id == v.Self })
}

// SlowDisk reports whether a member's disk is clearly slower than those of a majority of the voters.
func (v *View) SlowDisk(id uint64) bool {
	faster := 0
	for _, other := range v.Voters {
		if slower(v.Peers[id].Disk.Sync, v.Peers[other].Disk.Sync) {
			faster++
		}
	}
	return faster > len(v.Voters)/2
}

// Successor returns the voter that should lead next, or 0 if none responds.
func (v *View) Successor() uint64 {
	excluded := func(id uint64) bool { return id == v.Self || !v.Peers[id].Responds }
	return v.best(slices.DeleteFunc(slices.Clone(v.Voters), excluded))
}

// HealthySuccessor returns the Successor, or 0 until it has caught up. A transfer to a lagging member
// would block all proposals. That member may need a snapshot to catch up, and the members take one only
// when the leader has proposed a checkpoint.
func (v *View) HealthySuccessor() uint64 {
	if id := v.Successor(); v.Healthy[id] {
		return id
	}
	return 0
}

// sameSite is the resolution at which round trips are compared.
const sameSite = 10 * time.Millisecond

// best returns the candidate with the longest log, and among equals the nearest, or 0 if there is none.
// It avoids unhealthy members, and those that would hand leadership on again, possibly back: one that is
// to be removed, or whose disk is clearly worse than another candidate's.
func (v *View) best(candidates []uint64) uint64 {
	if len(candidates) == 0 {
		return 0
	}
	handicap := func(id uint64) int {
		hasBetterDisk := func(other uint64) bool { return v.Peers[id].Disk.worse(v.Peers[other].Disk) }
		switch {
		case v.Leaving[id]:
			return 3
		case !v.Healthy[id]:
			return 2
		case slices.ContainsFunc(candidates, hasBetterDisk):
			return 1
		}
		return 0
	}
	return slices.MinFunc(candidates, func(a, b uint64) int {
		p, q := v.Peers[a], v.Peers[b]
		return cmp.Or(
			cmp.Compare(handicap(a), handicap(b)),
			cmp.Compare(q.Match, p.Match), // the longer log
			cmp.Compare(p.RoundTrip/sameSite, q.RoundTrip/sameSite),
			cmp.Compare(a, b),
		)
	})
}
