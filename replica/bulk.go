package replica

import (
	"math"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	"dlm/replica/internal/frontend"
)

// Bulk data must not delay heartbeats and renewals. Heartbeats and votes bypass it on a separate
// connection (PeerFrame.Bulk). Renewals cannot, because they are in the same log. So the leader
// limits the large requests in flight to what its links can carry in a short time.

const (
	// MaxControlBytes is the size above which any message counts as bulk.
	MaxControlBytes = 4 << 10
	// maxAppendMessage bounds the entries in one message, unless it has only one.
	maxAppendMessage = 1 << 20
	// maxInflightBytes bounds the entries in flight to one follower.
	maxInflightBytes = 8 << 20
	// bulkDelay is how much a series of large requests may add to the commit latency.
	bulkDelay = 200 * time.Millisecond
)

// isBulk reports whether a Raft message counts as bulk regardless of its size. All appends do,
// because one that overtook an earlier append would be rejected.
func isBulk(m *raftpb.Message) bool { return m.GetType() == raftpb.MessageType_MsgApp }

// trimProbe removes large entries from an append to a follower whose last index is unknown. Raft
// repeats such an append after every heartbeat, which would flood a slow link with copies. The
// follower's response to an empty append ends the probing just as well.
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

// bulkWindow returns how many bytes of large requests may be in flight before further ones wait.
func (n *Node) bulkWindow() int {
	switch {
	case !n.hasPeers:
		return math.MaxInt
	case n.handingOver(): // the successor must get the whole log first, which a slow link would delay
		return frontend.NoBulk
	}
	return n.peers.bulkWindow
}

// resizeBulkWindow adapts the limit on large requests in flight (the bulk window) to a proposal's
// commit latency. It must run before the proposal's requests are answered. The new window is the bytes
// in flight, scaled by the ratio of the target latency to the measured one, but by at most 2.
func (n *Node) resizeBulkWindow(p proposal) {
	if !p.requests.HasBulk() {
		return
	}
	took := time.Duration(n.clock.read(n.now) - p.batch.GetStamp())
	target := n.detector.QuorumTime(n.now) + bulkDelay
	inFlight := int64(n.front.Load().BulkInFlight)
	n.peers.bulkWindow = int(min(inFlight*int64(target)/int64(max(took, target/2)), maxInflightBytes))
}
