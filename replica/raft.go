package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// pump hands raft's output on until there is none: storage appends to the log side, committed entries to the lock table.
func (n *Node) pump() {
	for n.err == nil && n.rn.HasReady() {
		rd := n.rn.Ready()
		for _, rs := range rd.ReadStates {
			n.front.ConfirmReads(binary.BigEndian.Uint64(rs.RequestCtx), rs.Index)
		}
		for _, m := range rd.Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				n.step(n.log.add(m))
				if err := n.members.starts.noteEntries(m.GetEntries()); err != nil {
					n.fail(err)
				}
			case raft.LocalApplyThread:
				n.applyEntries(m.GetEntries())
				n.step(m.GetResponses())
				n.forget()
			default:
				n.send(m)
			}
		}
		if rd.SoftState != nil {
			n.detector.LeaderChanged(n.now, rd.Lead)
			if rd.RaftState != raft.StateLeader {
				n.followed()
			}
		}
	}
}

// step returns what raft attached to a finished storage message: to raft, or to the peer that waited for it.
func (n *Node) step(responses []*raftpb.Message) {
	for _, r := range responses {
		n.noteVote(r)
		if r.GetTo() != n.cfg.MemberID {
			n.send(r)
			continue
		}
		if err := n.rn.Step(r); err != nil && !errors.Is(err, raft.ErrStepPeerNotFound) { // a member that was removed does not know itself
			n.fail(fmt.Errorf("replica: %w", err))
		}
	}
}

func (n *Node) applyEntries(entries []*raftpb.Entry) {
	for _, e := range entries {
		if n.err != nil {
			return
		}
		n.applyEntry(e)
	}
}

// forgetEvery is how many applied entries raft keeps in memory at most.
const forgetEvery = 64

// forget lets raft forget the entries that are applied, if there are no followers to send them to: the lock table has what they did,
// and the log has them for the next start.
func (n *Node) forget() {
	if !n.peers.several && n.applied >= n.forgotten+forgetEvery {
		n.compact(n.applied)
	}
}

// forgetOld does so in a group, at a new snapshot and up to the one before: so a member that was away for short gets what it has missed
// as entries.
func (n *Node) forgetOld(snapshot uint64) {
	if n.peers.several && snapshot > n.forgotten {
		n.compact(snapshot)
	}
}

// compact lets raft forget the entries up to a position.
func (n *Node) compact(index uint64) {
	if n.err != nil {
		return
	}
	_, err := n.storage.CreateSnapshot(index, n.members.conf, nil)
	if err == nil {
		err = n.storage.Compact(index)
	}
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
	}
	n.forgotten = index
}

func (n *Node) applyEntry(e *raftpb.Entry) {
	index := e.GetIndex()
	if index != n.applied+1 {
		n.fail(fmt.Errorf("replica: cannot apply entry %d after entry %d", index, n.applied))
		return
	}
	if index > n.log.synced {
		panic(broken("position %d is to be applied, and the log is durable up to %d", index, n.log.synced))
	}
	own := n.proposed.take(e)
	batch, err := own.batch, error(nil)
	if batch == nil {
		batch, err = n.decode(e)
	}
	if err == nil {
		err = n.knows(index, batch.GetVersion())
	}
	if err != nil {
		n.fail(err)
		return
	}
	n.applied, n.term = index, e.GetTerm()
	n.snap.since.add(sizeOf(e))
	if e.GetType() != raftpb.EntryType_EntryNormal {
		if n.changed(e); n.err != nil {
			return
		}
	} else if batch == nil {
		n.maybeLead(e.GetTerm())
	}
	if batch == nil {
		return
	}
	if n.leading && own.batch == nil && e.GetType() == raftpb.EntryType_EntryNormal {
		panic(broken("position %d of term %d is applied while leading, and this node has not proposed it", index, e.GetTerm()))
	}
	n.used = n.used || len(batch.GetRequests()) > 0
	n.noteApplied(e)
	out := n.core.Replay(index, batch)
	if n.cfg.Observe != nil {
		n.cfg.Observe(index, batch.GetStamp(), batch.GetRequests(), out)
	}
	n.files.write(out.Files)
	n.resizeBulkWindow(own)
	n.front.Route(own.asked, out)
	if batch.GetMark() {
		n.applyCheckpoint()
	}
}

// decode gives the batch of an entry that this node has not proposed. It is checked, unless Start has done so.
func (n *Node) decode(e *raftpb.Entry) (*dlmv1.Batch, error) {
	if len(n.recovered) > 0 && n.recovered[0] == e {
		n.recovered[0] = nil
		n.recovered = n.recovered[1:]
		return parseEntry(e)
	}
	n.recovered = nil
	return DecodeEntry(e)
}

// maybeLead begins to lead when the empty entry of the node's own term is applied: everything that former leaders
// acknowledged is in the lock table now, so stamps go on from its time and reads see it.
func (n *Node) maybeLead(term uint64) {
	if n.leading {
		n.members.changing = false // raft has refused a change of the members, and put this in its place
		return
	}
	st := n.rn.BasicStatus()
	if st.RaftState != raft.StateLeader || st.GetTerm() != term {
		return
	}
	n.leading = true
	n.leadVersion()
	n.chooseFloor(term)
	n.front.Lead(n.now)
	// 0 means "no stamp": a new cluster's time begins at 1.
	n.lead = clock{stamp: max(n.core.Now(), 1), at: n.now}
}

// followed is called when the node does not lead (any more). Whoever waits is told to ask elsewhere: what was proposed may
// still take effect, and asking again with the same sequence finds out.
func (n *Node) followed() {
	if !n.leading {
		return
	}
	n.leading = false
	n.part()
	n.proposed = proposals{}
	n.members.changing = false
	clear(n.members.leaving) // the next one is asked anew; two who remember that they are to leave would hand over to each other for ever
	n.front.RefuseAll(dlmv1.Reason_REASON_NOT_LEADER, "this server is no longer the leader")
}
