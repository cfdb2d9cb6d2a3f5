package check

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/internal/observe"
)

// replicationChecker compares the servers of a cluster (G5):
//
//	state      at sampled log indexes all have the same lock table
//	majority   a response is sent only once a majority has its entry on disk
//
// The model checks that their logs are equal, entry by entry.
type replicationChecker struct {
	report  observe.Reporter
	states  map[uint64]uint64   // the state hash, by sampled index
	Durable []uint64            // the last index on each server's disk
	terms   []map[uint64]uint64 // of the entries that each server has written since Synced, by index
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
	s.On.LogSynced.Subscribe(func(w observe.LogWrite) { c.Wrote(w.Server.ID(), w.Entries) })
	s.On.ServerStarted.Subscribe(func(r observe.Recovery) {
		c.Synced(r.Server.ID(), r.Snapshot.Index)
		c.Wrote(r.Server.ID(), r.Entries)
	})
	s.On.DiskLost.Subscribe(func(l observe.DiskLoss) {
		if l.Empty {
			c.Synced(l.Server.ID(), 0)
		}
	})
	s.On.AnswerSent.Subscribe(func(a observe.ServerAnswer) {
		if a.GetIndex() != 0 {
			term, _ := s.CommittedTerm(a.GetIndex())
			c.Answered(term, a.GetIndex())
		}
	})
}

// stateEvery is the distance between the indexes at which states are compared.
const stateEvery = 8

// newReplicationChecker returns a checker for a cluster of that many servers.
func newReplicationChecker(w observe.Reporter, servers int) *replicationChecker {
	g := &replicationChecker{report: w, states: map[uint64]uint64{}, Durable: make([]uint64, servers)}
	for range servers {
		g.terms = append(g.terms, map[uint64]uint64{})
	}
	return g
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

// Synced records that a server's disk has the committed entries up to an index, and no others.
func (g *replicationChecker) Synced(server int, last uint64) {
	g.Durable[server] = last
	clear(g.terms[server])
}

// Wrote records entries on a server's disk. Its log can get shorter, when a new leader overwrites some.
func (g *replicationChecker) Wrote(server int, entries []*raftpb.Entry) {
	for _, e := range entries {
		g.Durable[server] = e.GetIndex()
		g.terms[server][e.GetIndex()] = e.GetTerm()
	}
}

// matching returns Durable, but cuts off each log that has another term's entry at the index.
func (g *replicationChecker) matching(term, index uint64) []uint64 {
	durable := slices.Clone(g.Durable)
	for server, terms := range g.terms {
		if stored, known := terms[index]; known && stored != term {
			durable[server] = min(durable[server], index-1)
		}
	}
	return durable
}

// Answered checks a response from a log entry, just before it is sent.
func (g *replicationChecker) Answered(term, index uint64) {
	if len(g.Durable) == 1 {
		return
	}
	g.report.Checked("G5 majority")
	durable := g.matching(term, index)
	if g.Majority != nil {
		switch {
		case index <= g.safe:
		case g.Majority(index, durable):
			g.safe = index
		default:
			g.report.Fail("G5", "position %d is answered before a majority has stored it: the logs end at %d",
				index, durable)
		}
		return
	}
	have := 0
	for _, last := range durable {
		if last >= index {
			have++
		}
	}
	if have <= len(g.Durable)/2 {
		g.report.Fail("G5", "an answer of position %d leaves, and %d of %d servers have it on the disk",
			index, have, len(g.Durable))
	}
}
