package sim

import "dlm/core"

// groupChecker holds the servers of a group against each other (G5):
//
//	state      at marked positions of the log all have the same lock table
//	majority   an answer leaves only when a majority has its entry on the disk: then it outlives any minority
//
// That their logs are the same, entry by entry, is the logChecker's.
type groupChecker struct {
	w       Reporter
	states  map[uint64]uint64 // hash, by marked position
	durable []uint64          // the last position on each server's disk
	// Of a group that changes: whether a majority of its members has a position, and up to where that was so once.
	majority func(index uint64, durable []uint64) bool
	safe     uint64
}

// stateEvery is the distance of marked positions.
const stateEvery = 8

func newGroupChecker(w Reporter, servers int) *groupChecker {
	return &groupChecker{w: w, states: map[uint64]uint64{}, durable: make([]uint64, servers)}
}

// applied looks at the lock table of a server that has just applied an entry.
func (g *groupChecker) applied(server int, index uint64, table *core.Core) {
	if index%stateEvery != 0 || len(g.durable) == 1 || table.Damaged() {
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

// synced notes that the log on a server's disk ends at a position now: entries of another leader may have taken the place of later ones.
func (g *groupChecker) synced(server int, last uint64) { g.durable[server] = last }

// answered is called before an answer leaves that tells of a position of the log.
func (g *groupChecker) answered(index uint64) {
	if len(g.durable) == 1 {
		return
	}
	g.w.Checked("G5 majority")
	if g.majority != nil {
		switch {
		case index <= g.safe:
		case g.majority(index, g.durable):
			g.safe = index
		default:
			g.w.Fail("G5", "an answer of position %d leaves, and no majority of the members has it on the disk: theirs end at %d", index, g.durable)
		}
		return
	}
	have := 0
	for _, last := range g.durable {
		if last >= index {
			have++
		}
	}
	if have <= len(g.durable)/2 {
		g.w.Fail("G5", "an answer of position %d leaves, and %d of %d servers have it on the disk", index, have, len(g.durable))
	}
}
