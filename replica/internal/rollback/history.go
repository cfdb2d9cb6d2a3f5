package rollback

import (
	"hash/crc32"
	"math"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// This file describes a member's last applied batch, and compares another member's description with
// this member's log.

// History returns the description of this member's state to attach to a Raft message, for the
// recipient's MayStep. It is nil for most messages.
func (g *Guard) History(m *raftpb.Message) *dlmv1.PeerHistory {
	switch m.GetType() {
	case raftpb.MessageType_MsgPreVoteResp, raftpb.MessageType_MsgVoteResp:
	case raftpb.MessageType_MsgAppResp:
		applied := g.host.AppliedTerm()
		follows := g.current && applied == m.GetTerm()
		if follows || applied > m.GetTerm() { // a former leader may legitimately lack later entries
			return nil
		}
	default:
		return nil
	}
	own, table := g.ownVote(), g.cfg.Core
	h := &dlmv1.PeerHistory{
		Index: table.Index(), Stamp: table.Now(), LastToken: table.LastToken(),
		Restarted: own.Restarted, WallMillis: own.WallMillis,
	}
	if e := g.storedEntry(h.GetIndex()); e != nil {
		h.Checksum = checksumOf(e)
	}
	return h
}

// storedEntry returns a durable entry, or nil if it is compacted or beyond the log.
func (g *Guard) storedEntry(index uint64) *raftpb.Entry {
	if stored, _ := g.cfg.Log.LastIndex(); index > stored { // MemoryStorage has no errors
		return nil
	}
	entries, err := g.cfg.Log.Entries(index, index+1, math.MaxUint64)
	if err != nil {
		return nil
	}
	return entries[0]
}

func checksumOf(e *raftpb.Entry) uint32 {
	return crc32.Checksum(e.GetData(), crc32.MakeTable(crc32.Castagnoli))
}

// lacksBatch reports whether the log lacks a batch that another member has applied. It compares the
// contents, because a cluster that was rolled back uses the same terms again, and resumes from the same
// stamp. A member that has compacted the entry can send only its stamp.
func (g *Guard) lacksBatch(h *dlmv1.PeerHistory) bool {
	e := g.storedEntry(h.GetIndex())
	if e == nil { // a member whose entry is compacted here will be sent a snapshot
		return h.GetIndex() > g.host.LastIndex()
	}
	if sum := h.GetChecksum(); sum != 0 {
		return sum != checksumOf(e)
	}
	stamp, ok := g.host.Stamp(e)
	return ok && stamp != h.GetStamp()
}

// behindVoter reports whether this candidate lacks a batch that a voter has applied. If it won, its
// snapshot would overwrite the voter's history. A compacted entry cannot be compared, but the token
// counter never falls within one history, and jumps ahead after a rollback. So a voter with a higher
// counter at no later index has another history.
func (g *Guard) behindVoter(h *dlmv1.PeerHistory) bool {
	table := g.cfg.Core
	counterFell := h.GetIndex() <= table.Index() && h.GetLastToken() > table.LastToken()
	return counterFell || g.lacksBatch(h)
}
