package check

import "dlm/core"

// GroupChecker compares the servers of a cluster (G5):
//
//	state      at sampled log indexes all have the same lock table
//	majority   a response is sent only once a majority has its entry on disk
//
// LogChecker checks that their logs are equal, entry by entry.
type GroupChecker struct {
	w       Reporter
	states  map[uint64]uint64 // hash, by marked position
	Durable []uint64          // the last position on each server's disk
	// Of a group that changes: whether a majority of its members has a position, and up to where that was so once.
	Majority func(index uint64, durable []uint64) bool
	safe     uint64
}

// stateEvery is the distance between the indexes at which states are compared.
const stateEvery = 8

// NewGroupChecker returns a checker for a cluster of that many servers.
func NewGroupChecker(w Reporter, servers int) *GroupChecker {
	return &GroupChecker{w: w, states: map[uint64]uint64{}, Durable: make([]uint64, servers)}
}

// Applied checks the lock table of a server that has just applied an entry.
func (g *GroupChecker) Applied(server int, index uint64, table *core.Core) {
	if index%stateEvery != 0 || len(g.Durable) == 1 || table.Damaged() {
		return
	}
	hash, known := g.states[index]
	if !known {
		g.states[index] = table.Hash()
		return
	}
	g.w.Checked("G5 same state")
	if table.Hash() != hash {
		g.w.Fail("G5", "the state of server %d at position %d is not that which others had there", server, index)
	}
}

// Synced records the last index on a server's disk. It can decrease, when a new leader overwrites
// entries.
func (g *GroupChecker) Synced(server int, last uint64) { g.Durable[server] = last }

// Answered checks a response from a log index, just before it is sent.
func (g *GroupChecker) Answered(index uint64) {
	if len(g.Durable) == 1 {
		return
	}
	g.w.Checked("G5 majority")
	if g.Majority != nil {
		switch {
		case index <= g.safe:
		case g.Majority(index, g.Durable):
			g.safe = index
		default:
			g.w.Fail("G5", "an answer of position %d leaves, and no majority of the members has it on the disk: theirs end at %d", index, g.Durable)
		}
		return
	}
	have := 0
	for _, last := range g.Durable {
		if last >= index {
			have++
		}
	}
	if have <= len(g.Durable)/2 {
		g.w.Fail("G5", "an answer of position %d leaves, and %d of %d servers have it on the disk", index, have, len(g.Durable))
	}
}
