package fleet

import (
	"cmp"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/fleetvalue"
)

// Roll computes a member's share from its lookups of the members.
//
// A dead copy stays a member until its lease expires, and a crash loop leaves many of them. So the members
// answer each join, by publishing the newest token that they have seen. A dead copy never answers, and
// nobody gives up a partition for balance while an answer is missing.
type Roll struct {
	Own uint64 // the member's token

	seen  uint64
	share int
	// Every live member has had the time to see due. The same will be true of next at nextDue.
	due, next uint64
	nextDue   time.Duration
}

// Result is what a member concludes from a lookup.
type Result struct {
	Share     int
	Answer    fleetvalue.Member // the value to publish
	Members   int
	Witness   uint64 // the token of the oldest other member whose work does not fail, or 0
	AllUnwell bool
	Waits     bool // answers are missing, and their time has not run out
}

type member struct {
	fleetvalue.Member
	token   uint64
	answers bool // false for a worker of release 0.12
}

func (m member) hasSeen(token uint64) bool { return !m.answers || m.Seen >= token }
func (m member) isWell() bool              { return !m.Health.IsUnwell() }
func (m member) ignoresHealth() bool       { return !m.answers }

// Call evaluates a lookup in a fleet with n partitions. isMember is false if the holders lack this member.
func (r *Roll) Call(
	now time.Duration, n int, holders []*dlmv1.Holder, health fleetvalue.Health,
) (result Result, isMember bool) {
	members := membersOf(holders)
	own := r.rankAmong(members)
	if own < 0 {
		return Result{}, false
	}
	newest := members[len(members)-1].token
	r.seen = max(r.seen, newest)
	result.Answer = fleetvalue.Member{Seen: r.seen, Health: health}
	members[own].Member, members[own].answers = result.Answer, true
	result.Members = len(members)
	result.AllUnwell = !slices.ContainsFunc(members, member.isWell)

	isComplete := !slices.ContainsFunc(members, func(m member) bool { return !m.hasSeen(newest) })
	if isComplete {
		r.due, r.next = newest, 0
	} else {
		r.advance(now, newest, len(members))
		r.due = min(r.due, newest) // the others need not have seen a member that has left
		result.Waits = r.due < newest
	}
	if slices.ContainsFunc(members, r.isSilent) {
		members = slices.DeleteFunc(members, r.mayBeDead)
	}
	result.Witness = r.witnessAmong(members)

	share, isEligible := r.shareAmong(n, members)
	if isEligible && !isComplete {
		share = max(share, r.share)
	}
	r.share, result.Share = share, share
	return result, true
}

// membersOf returns the members, oldest first.
func membersOf(holders []*dlmv1.Holder) []member {
	members := make([]member, 0, len(holders))
	for _, h := range holders {
		if h.GetRevoked() {
			continue
		}
		value, answers := fleetvalue.ParseMember(h.GetValue())
		members = append(members, member{value, h.GetToken(), answers})
	}
	slices.SortFunc(members, func(a, b member) int { return cmp.Compare(a.token, b.token) })
	return members
}

func (r *Roll) rankAmong(members []member) int {
	return slices.IndexFunc(members, func(m member) bool { return m.token == r.Own })
}

// advance gives the members more than an interval to answer. So a slow cluster, or a watch that hangs,
// does not make a live member look dead, which would raise everybody's share.
func (r *Roll) advance(now time.Duration, newest uint64, members int) {
	if r.next != 0 {
		if now < r.nextDue {
			return
		}
		r.due = r.next
	}
	r.next, r.nextDue = newest, now+interval(members)+Pause
}

// isSilent reports whether a member has failed to answer in time.
func (r *Roll) isSilent(m member) bool { return m.token <= r.due && !m.hasSeen(r.due) }

// mayBeDead is asked only beside a silent member. The members that are too new to tell may then be further
// copies in a crash loop.
func (r *Roll) mayBeDead(m member) bool { return r.isSilent(m) || m.token > r.due && m.token != r.Own }

func (r *Roll) witnessAmong(members []member) uint64 {
	for _, m := range members {
		if m.token != r.Own && m.answers && m.Health == fleetvalue.Healthy {
			return m.token
		}
	}
	return 0
}

// shareAmong divides n partitions. isEligible is false if this member leaves its share to healthy ones.
// It cannot do that beside a worker of release 0.12, which would not take its part of that share.
//
// The oldest members get the remainder. So a join raises no other member's share, and a leave lowers
// none, which is why a change moves no more partitions than it must.
func (r *Roll) shareAmong(n int, members []member) (share int, isEligible bool) {
	if slices.ContainsFunc(members, member.isWell) && !slices.ContainsFunc(members, member.ignoresHealth) {
		members = slices.DeleteFunc(members, func(m member) bool { return !m.isWell() })
	}
	rank := r.rankAmong(members)
	if rank < 0 {
		return 0, false
	}
	share = n / len(members)
	if rank < n%len(members) {
		share++
	}
	return share, true
}
