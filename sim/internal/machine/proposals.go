package machine

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

// entryID identifies a log entry. Leaders of several terms may propose one at the same index.
type entryID struct{ term, index uint64 }

// proposals records when the entries were created, and which of them are committed.
type proposals struct {
	byID          map[entryID]observe.Proposal
	newestTerm    map[uint64]uint64 // by index
	committedTerm map[uint64]uint64 // likewise
}

func newProposals() proposals {
	return proposals{map[entryID]observe.Proposal{}, map[uint64]uint64{}, map[uint64]uint64{}}
}

// Proposal implements observe.Cluster.
func (c *Cluster) Proposal(index uint64) (observe.Proposal, bool) {
	term, committed := c.CommittedTerm(index)
	if !committed {
		term = c.proposals.newestTerm[index]
	}
	p, ok := c.proposals.byID[entryID{term, index}]
	return p, ok
}

// CommittedTerm implements observe.Cluster.
func (c *Cluster) CommittedTerm(index uint64) (uint64, bool) {
	term, ok := c.proposals.committedTerm[index]
	return term, ok
}

// recordCommit records the term of the last entry that the server has applied.
func (s *Server) recordCommit() {
	s.cluster.proposals.committedTerm[s.Replica.Applied()] = s.Replica.Term()
}

// recordProposals takes the entries that the server sends or begins to write. The first of those
// events dates an entry.
func (s *Server) recordProposals(entries []*raftpb.Entry) {
	p := &s.cluster.proposals
	for _, e := range entries {
		id := entryID{e.GetTerm(), e.GetIndex()}
		if _, known := p.byID[id]; !known {
			p.byID[id] = observe.Proposal{At: s.cluster.Now(), Server: s.id, Term: id.term}
			p.newestTerm[id.index] = max(p.newestTerm[id.index], id.term)
		}
	}
}

// entriesIn returns the log entries in a message to a peer.
func entriesIn(data []byte) []*raftpb.Entry {
	var envelope dlmv1.PeerMessage
	var m raftpb.Message
	if envelope.UnmarshalVT(data) != nil || proto.Unmarshal(envelope.GetRaft(), &m) != nil {
		return nil
	}
	return m.GetEntries()
}
