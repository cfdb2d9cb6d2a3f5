package check

import "dlm/core"

// GroupChecker holds the servers of a group against each other (G5):
//
//	state      at marked positions of the log all have the same lock table
//	majority   an answer leaves only when a majority has its entry on the disk: then it outlives any minority
//
// That their logs are the same, entry by entry, is the LogChecker's.
type GroupChecker struct {
	w       Reporter
	states  map[uint64]uint64 // hash, by marked position
	Durable []uint64          // the last position on each server's disk
	// Of a group that changes: whether a majority of its members has a position, and up to where that was so once.
	Majority func(index uint64, durable []uint64) bool
	safe     uint64
}

// stateEvery is the distance of marked positions.
const stateEvery = 8

func NewGroupChecker(w Reporter, servers int) *GroupChecker {
	return &GroupChecker{w: w, states: map[uint64]uint64{}, Durable: make([]uint64, servers)}
}

// Applied looks at the lock table of a server that has just applied an entry.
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

// Synced notes that the log on a server's disk ends at a position now: entries of another leader may have taken the place of later ones.
func (g *GroupChecker) Synced(server int, last uint64) { g.Durable[server] = last }

// Answered is called before an answer leaves that tells of a position of the log.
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
