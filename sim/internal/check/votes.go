package check

import (
	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/internal/observe"
)

// durableTerms is what a server's disk must remember. A server that forgets a vote can vote twice.
type durableTerms struct {
	applied uint64 // the highest term in which it has applied an entry
	led     uint64 // the highest in which it has led, and so voted for itself
}

// watchVotes requires that recovery finds the last term and vote, and that a member whose directory is
// lost never votes again (G5).
func watchVotes(s *Suite) {
	all := make([]durableTerms, len(s.Servers))
	s.On.DiskLost.Subscribe(func(l observe.DiskLoss) { all[l.Server.ID()] = durableTerms{} })
	s.On.ServerAdvanced.Subscribe(func(server observe.Server) {
		terms, node := &all[server.ID()], server.Node()
		terms.applied = max(terms.applied, node.Term())
		if node.Leading() || len(all) == 1 { // a single server votes for itself in every term
			terms.led = max(terms.led, node.Term())
		}
	})
	s.On.Recovered.Subscribe(func(r observe.Recovery) {
		s.Checked("G5 vote")
		want, term, vote := all[r.Server.ID()], r.HardState.GetTerm(), r.HardState.GetVote()
		forgotVote := term == want.led && want.led > 1 && vote != r.Server.Member()
		if term < want.applied || forgotVote {
			s.Fail("G5", "term %d was in force, and recovery found term %d with a vote for %d",
				want.applied, term, vote)
		}
	})
	s.On.PeerMessageSent.Subscribe(func(m observe.PeerMessage) {
		if !isVote(m.Data) {
			return
		}
		s.Checked("G5 memory")
		// A server with an older copy cannot know that yet, and the others ignore it.
		if s.Members.IsLost(m.Server.Member()) && !m.Server.DiskState().RolledBack {
			s.Fail("G5", "server %d votes as member %d, whose directory is lost: it may have voted before",
				m.Server.ID(), m.Server.Member())
		}
	})
}

// isVote avoids decoding. A PeerMessage with a Raft message begins with the field's tag and length,
// followed by the tag and value of that message's type.
func isVote(data []byte) bool {
	const raftTag, typeTag, moreBytes = 0x0a, 0x08, 0x80
	if len(data) < 4 || data[0] != raftTag {
		return false
	}
	at := 1
	for at < len(data)-2 && data[at] >= moreBytes {
		at++
	}
	return data[at+1] == typeTag && raftpb.MessageType(data[at+2]) == raftpb.MessageType_MsgVoteResp
}
