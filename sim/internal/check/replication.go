package check

import "dlm/sim/internal/observe"

// replicationChecker compares the servers of a cluster (G5):
//
//	state      at sampled log indexes all have the same lock table
//	majority   a response is sent only once a majority has its entry on disk
//
// The model checks that their logs are equal, entry by entry.
type replicationChecker struct {
	report  observe.Reporter
	states  map[uint64]uint64 // the state hash, by sampled index
	Durable []uint64          // the last index on each server's disk
	// Majority is set if the membership changes, and reports whether a majority has stored an index.
	Majority func(index uint64, durable []uint64) bool
	safe     uint64 // the highest index for which it did
}

func watchReplication(s *Suite) {
	c := newReplicationChecker(s.Report, len(s.Servers))
	s.replication = c
	if s.Config.Grows {
		c.Majority = s.Members.MajorityStored
	}
	s.On.EntryApplied.Subscribe(func(e observe.Entry) { c.Applied(e.Server.ID(), e.Index, e.Server.Table()) })
	s.On.LogSynced.Subscribe(func(e observe.LogIndex) { c.Synced(e.Server.ID(), e.Index) })
	s.On.ServerStarted.Subscribe(func(r observe.Recovery) {
		c.Synced(r.Server.ID(), r.Snapshot.Index+uint64(len(r.Entries)))
	})
	s.On.DiskLost.Subscribe(func(l observe.DiskLoss) {
		if l.Empty {
			c.Synced(l.Server.ID(), 0)
		}
	})
	s.On.AnswerSent.Subscribe(func(a observe.ServerAnswer) {
		if a.GetIndex() != 0 {
			c.Answered(a.GetIndex())
		}
	})
}

// stateEvery is the distance between the indexes at which states are compared.
const stateEvery = 8

// newReplicationChecker returns a checker for a cluster of that many servers.
func newReplicationChecker(w observe.Reporter, servers int) *replicationChecker {
	return &replicationChecker{report: w, states: map[uint64]uint64{}, Durable: make([]uint64, servers)}
}

// Applied checks the lock table of a server that has just applied an entry.
func (g *replicationChecker) Applied(server int, index uint64, table observe.Table) {
	if index%stateEvery != 0 || len(g.Durable) == 1 || table.Damaged() {
		return
	}
	hash, known := g.states[index]
	if !known {
		g.states[index] = table.Hash()
		return
	}
	g.report.Checked("G5 same state")
	if table.Hash() != hash {
		g.report.Fail("G5", "the state of server %d at position %d differs from the others'", server, index)
	}
}

// Synced records the last index on a server's disk. It can decrease, when a new leader overwrites
// entries.
func (g *replicationChecker) Synced(server int, last uint64) { g.Durable[server] = last }

// Answered checks a response from a log index, just before it is sent.
func (g *replicationChecker) Answered(index uint64) {
	if len(g.Durable) == 1 {
		return
	}
	g.report.Checked("G5 majority")
	if g.Majority != nil {
		switch {
		case index <= g.safe:
		case g.Majority(index, g.Durable):
			g.safe = index
		default:
			g.report.Fail("G5", "position %d is answered before a majority has stored it: the logs end at %d",
				index, g.Durable)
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
		g.report.Fail("G5", "an answer of position %d leaves, and %d of %d servers have it on the disk",
			index, have, len(g.Durable))
	}
}
