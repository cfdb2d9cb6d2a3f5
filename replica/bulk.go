package replica

import (
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Bulk data must not delay what keeps leaders and leases alive. Heartbeats and votes bypass it,
// because the two travel apart (PeerFrame.Bulk). Renewals cannot, because they are in the same log,
// so the leader proposes no more large requests at once than its links carry in a short time.

const (
	// MaxControlBytes is the size above which any message counts as bulk.
	MaxControlBytes = 4 << 10
	// maxAppendMessage bounds the entries in one message, unless it has only one.
	maxAppendMessage = 1 << 20
	// maxInflightBytes bounds the entries that are on their way to one follower.
	maxInflightBytes = 8 << 20
	// bulkDelay is how much large requests may add to a commit, if there are several of them.
	bulkDelay = 200 * time.Millisecond
)

// isBulk reports whether a Raft message belongs with the bulk data whatever its size. An append
// that overtook an earlier one would be rejected.
func isBulk(m *raftpb.Message) bool { return m.GetType() == raftpb.MessageType_MsgApp }

// trimProbe removes large entries from an append to a follower whose position is unknown. Raft
// repeats such an append after every heartbeat, which would flood a thin link with copies. The
// follower's response to the empty one ends the probing just as well.
func (n *Node) trimProbe(m *raftpb.Message) {
	bytes := 0
	for _, e := range m.GetEntries() {
		bytes += len(e.GetData())
	}
	if bytes <= MaxControlBytes {
		return
	}
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		if id == m.GetTo() && pr.State == tracker.StateProbe {
			m.Entries = nil
		}
	})
}

// bulkWindow returns how many bytes of large requests that await a quorum keep further ones waiting.
func (n *Node) bulkWindow() int {
	if !n.peers.several {
		return math.MaxInt
	}
	return n.peers.bulkWindow
}

// resizeBulkWindow is called when a proposal has been committed, before its requests are answered.
// It scales the bytes in flight to what would have been committed in time, at most doubling them.
func (n *Node) resizeBulkWindow(p proposal) {
	if !p.asked.HasBulk() {
		return
	}
	took := time.Duration(n.lead.read(n.now) - p.batch.GetStamp())
	target := n.detector.QuorumTime(n.now) + bulkDelay
	inFlight := int64(n.front.Load().BulkInFlight)
	n.peers.bulkWindow = int(min(inFlight*int64(target)/int64(max(took, target/2)), maxInflightBytes))
}
