// Package rollback keeps tokens unique when servers restart from older copies of their data, such
// as virtual machine snapshots. A server cannot tell such a copy from its latest state, so the
// cluster treats every restart as a possible rollback.
//
// Committed entries can only be lost in an election in which a member with an older copy votes. So if
// any of a leader's votes, including its own, came from a restarted member, the leader raises the token
// counter to a floor that it derives from the wall clock. A member counts as restarted until it has
// applied a batch of a running leader. That leader has raised the counter, if it had to, with its first
// batch.
//
// The leader uses the latest time that a majority of the voters has reached, so a minority of wrong
// clocks has no effect. If the clocks that came with the votes disagree, that time depends on those of
// the other voters. The leader then waits for them, for at most MaxWait.
package rollback

import (
	"slices"
	"time"

	"dlm/core"
)

const (
	// MaxWait is how long a new leader waits for more clocks. It serves no request meanwhile.
	MaxWait = 2 * time.Second
	// sameMillis is the largest difference at which two clocks agree.
	sameMillis = 1000
	// maxLeadMillis is how far the floor may go beyond the time that a majority has reached, to follow
	// a clock that is ahead. It covers a clock that is set to any time zone.
	maxLeadMillis = 24 * 3600 * 1000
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

// Add records a vote for this member, which may be its own, or the clock of a voter that follows it.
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
// voters is the number of the cluster's voters, and lastToken the counter.
//
// If the floor is not certain, more clocks could change it. Floor then returns the higher guess, which
// is safer: a counter that is ahead for a while repeats a token only after another rollback.
func (e *Election) Floor(voters int, lastToken uint64) (floor uint64, certain bool) {
	var clocks []uint64
	restarted := false
	for _, v := range e.votes {
		restarted = restarted || v.Restarted
		clocks = append(clocks, core.PlausibleMillis(v.WallMillis))
	}
	if !restarted {
		return 0, true
	}
	slices.Sort(clocks)
	majority := min(voters/2+1, len(clocks)) // the voters may have changed since the election
	unknown := min(max(voters-len(clocks), 0), majority-1)

	// The unknown clocks may all be behind the known ones, or all ahead of them.
	earliest, latest := clocks[len(clocks)-majority], clocks[len(clocks)-majority+unknown]
	switch {
	case latest-earliest <= sameMillis:
		return core.FirstToken(earliest), true
	case core.FirstToken(earliest) <= lastToken: // the counter is already beyond the earlier clock
		return core.FirstToken(latest), false
	}
	return core.FirstToken(min(latest, earliest+maxLeadMillis)), false
}
