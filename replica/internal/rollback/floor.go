// Package rollback keeps tokens unique when servers restart from older copies of their data, such
// as virtual machine snapshots. A server cannot tell such a copy from its latest state, so the
// cluster treats every restart as a possible rollback.
//
// Committed entries can only be lost in an election in which a member with an older copy votes.
// So a leader that a restarted member has elected, be it the leader itself, moves the token counter
// up to the wall clock. A member counts as restarted until it has applied a batch of a running
// leader. That leader has raised the counter, if it had to, with its first batch.
//
// The time is the latest that a majority of the voters has reached. A minority of clocks that are
// ahead therefore never moves the counter.
package rollback

import (
	"slices"

	"dlm/core"
)

// Vote is what a member reports with its vote.
type Vote struct {
	Voter      uint64
	Restarted  bool
	WallMillis int64 // since 1970
}

// Election collects the votes of this member's latest campaign. The zero value has none.
type Election struct {
	term  uint64
	votes []Vote
}

// Add records a vote for this member, which may be its own.
func (e *Election) Add(term uint64, v Vote) {
	if term > e.term {
		e.term, e.votes = term, nil
	}
	known := slices.ContainsFunc(e.votes, func(o Vote) bool { return o.Voter == v.Voter })
	if term == e.term && !known {
		e.votes = append(e.votes, v)
	}
}

// Floor returns the lowest token that the winner may grant, or 0 if the counter can just continue.
// voters is the number of the cluster's voters.
func (e *Election) Floor(voters int) uint64 {
	var clocks []uint64
	restarted := false
	for _, v := range e.votes {
		restarted = restarted || v.Restarted
		clocks = append(clocks, core.PlausibleMillis(v.WallMillis))
	}
	if !restarted {
		return 0
	}
	slices.Sort(clocks)
	majority := min(voters/2+1, len(clocks)) // the voters may have changed since the election
	return core.FirstToken(clocks[len(clocks)-majority])
}
