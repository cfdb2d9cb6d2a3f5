package replica

import (
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/frontend"
)

// proposal is a batch that this node has proposed. When its entry comes back committed it need not be decoded.
type proposal struct {
	term  uint64
	bytes int
	batch *dlmv1.Batch
	asked frontend.Proposal // its requests
}

// proposals are those on their way, in the order of the log. A commit frees the first one, and so does the end of leading. A lone voter
// has one at most: the next batch forms while the disk writes. In a group further ones follow while the other members write.
type proposals struct {
	line []proposal
	last uint64 // stamp of the newest
}

// mostProposals is how many batches may wait for a majority. What arrives meanwhile gathers in larger ones.
const mostProposals = 16

// take is the proposal that has become the entry, removed; the zero value if another leader made the entry. Raft adds entries of its own,
// so a position does not tell. But those have no data, and all others of a term are its leader's proposals, in order.
func (q *proposals) take(e *raftpb.Entry) proposal {
	if len(q.line) == 0 || len(e.GetData()) == 0 || e.GetType() != raftpb.EntryType_EntryNormal || e.GetTerm() != q.line[0].term {
		return proposal{}
	}
	p := q.line[0]
	if p.bytes != len(e.GetData()) {
		panic(broken("position %d has %d bytes, and %d were proposed", e.GetIndex(), len(e.GetData()), p.bytes))
	}
	q.line[0] = proposal{}
	if len(q.line) == 1 {
		q.line = q.line[:0] // a lone voter uses the same place each time
	} else {
		q.line = q.line[1:]
	}
	return p
}

// proposalsWait says whether the next batch has to wait for something other than the own disk: for a majority, for the member that
// takes over the lead, or for the end of a change of the group. A message ends it, and no timer.
//
// The entry that ends a change is the last one that those get who leave. With a longer log than the voters that stay they would refuse them their
// votes, which these need as long as they have not heard that the change is over. That would cost an election (commithint.go).
func (n *Node) proposalsWait() bool {
	return n.peers.several && (len(n.proposed.line) >= mostProposals || n.rn.BasicStatus().LeadTransferee != 0 || len(n.members.conf.GetVotersOutgoing()) > 0)
}

// dueAt returns the clock reading at which a batch is needed even without requests: to log the time,
// or to meet a deadline of the lock table that no batch in flight meets.
func (n *Node) dueAt() (at time.Duration, ok bool) {
	deadline, pending := n.core.NextDeadline()
	if !pending {
		return 0, false
	}
	at, ok = n.lead.nextStamp(n.space.level)
	if len(n.proposed.line) == 0 || deadline > n.proposed.last {
		if when := n.lead.when(deadline); !ok || when < at {
			at, ok = when, true
		}
	}
	return at, ok
}

// propose logs the next batch, if the disk is free and there is something to log.
func (n *Node) propose() {
	if !n.leading || n.err != nil || n.log.busy || len(n.log.appends) > 0 || n.proposalsWait() {
		return
	}
	stamp := n.lead.read(n.now)
	mark := n.checkpointDue()
	if at, due := n.dueAt(); !mark && (!due || n.now < at) && !n.front.BatchDue(n.now) {
		return
	}
	if stamp < n.core.Now() || !n.peers.several && (n.front.Load().InFlight != 0 || len(n.proposed.line) != 0) {
		panic(broken("a batch of stamp %d is proposed after %d, and %d requests are on their way", stamp, n.core.Now(), n.front.Load().InFlight))
	}
	n.raiseVersion()
	batch := n.newBatch(stamp)
	batch.Mark = mark
	n.proposeBatch(batch, n.front.TakeBatch(batch))
}

// newBatch begins a batch. Even one without requests can grant locks, so each carries the token
// floor until that has been applied.
func (n *Node) newBatch(stamp uint64) *dlmv1.Batch {
	b := &dlmv1.Batch{Version: n.cfg.BatchVersion, Stamp: stamp}
	if b.Version >= core.Version4 && n.rollback.floor > n.core.LastToken()+1 {
		b.TokenFloor = n.rollback.floor
	}
	return b
}

// proposeBatch hands Raft a batch that is stamped with the present time.
func (n *Node) proposeBatch(batch *dlmv1.Batch, asked frontend.Proposal) {
	stamp := batch.GetStamp()
	data, err := encodeEntry(batch)
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	if err := n.rn.Propose(data); err != nil {
		n.fail(fmt.Errorf("replica: the leader refused its own proposal: %w", err))
		return
	}
	n.proposed.line, n.proposed.last = append(n.proposed.line, proposal{
		term: n.rn.BasicStatus().GetTerm(), bytes: len(data), batch: batch, asked: asked,
	}), stamp
	if batch.GetMark() {
		n.checkpoints.proposedIn = n.rn.BasicStatus().GetTerm()
	}
	n.lead = clock{stamp: stamp, at: n.now}
}
