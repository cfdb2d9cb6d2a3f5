package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wal"
)

// ErrRolledBack is wrapped by Effects.Err of a node whose data directory is an older copy of
// itself. The copy may lack entries and votes that this member has acknowledged, so the member must
// neither vote nor lead.
var ErrRolledBack = errors.New("replica: this server's data directory was rolled back to an older state, " +
	"or a copy of it has run in its place")

// incarnations detects a member whose data directory was rolled back. (A single server may continue
// from a copy.) Each start of a member has an incarnation number, which is a counter followed by
// random bits. The member sends it with every message, and the leader logs it.
//
//	original      5a is logged, so the next start is 6b, and the one after that 7c
//	copy of 5a    its next start is 6x; the others know 6b or 7c, and reject it
//
// The counter advances only once the member's own log has the current number. So a copy that is
// rejected keeps its number, however often it is restarted.
type incarnations struct {
	own    uint64            // 0 = the data directory keeps no incarnation numbers
	newest map[uint64]uint64 // by member, from the log or from its messages
}

// randomBits is the length of an incarnation number's random part.
const randomBits = 24

// LaterStart reports whether incarnation number a has a higher counter than b.
func LaterStart(a, b uint64) bool { return a>>randomBits > b>>randomBits }

// begin derives this start's incarnation number from the one in the data directory. Call note and
// noteEntries first, for the numbers in the log.
func (s *incarnations) begin(id, stored uint64, random uint32) {
	s.own = stored
	logged := stored == 0 || s.newest[id] == stored
	if random != 0 && logged {
		counter := stored>>randomBits + 1
		s.own = counter<<randomBits | uint64(random)&(1<<randomBits-1)
	}
}

// note records the incarnation numbers that a member table contains.
func (s *incarnations) note(table *dlmv1.Members) {
	for _, m := range table.GetMembers() {
		if LaterStart(m.GetStart(), s.newest[m.GetId()]) {
			s.newest[m.GetId()] = m.GetStart()
		}
	}
}

// noteEntries records the incarnation numbers that log entries contain. It includes uncommitted
// entries, because a member may be asked for its vote before they are committed.
func (s *incarnations) noteEntries(entries []*raftpb.Entry) error {
	for _, e := range entries {
		if !isConfChange(e) {
			continue
		}
		b, err := parseEntry(e)
		if err != nil {
			return err
		}
		s.note(b.GetMembers())
	}
	return nil
}

// initIncarnation chooses this start's incarnation number.
func (n *Node) initIncarnation(rec *wal.Recovered) error {
	s := &n.members.incarnations
	s.newest = map[uint64]uint64{}
	s.note(n.core.Members())
	if err := s.noteEntries(rec.Entries); err != nil {
		return err
	}
	s.begin(n.cfg.MemberID, rec.Start, n.cfg.StartChance)
	if n.cfg.Self != nil {
		n.cfg.Self = proto.CloneOf(n.cfg.Self)
		n.cfg.Self.Start = s.own
	}
	return nil
}

// joiningMember returns the server in a request to join, with its incarnation number. The number
// travels outside the member record, as in every other message.
func joiningMember(from uint64, p *dlmv1.PeerMessage) *dlmv1.Member {
	m := p.GetJoin().GetMember()
	if m != nil && m.GetId() == from {
		m.Start = p.GetStart()
	}
	return m
}

// StartNumber returns this start's incarnation number. The caller must store it in the data
// directory (wal.Store.SetStart) before the first Flush.
func (n *Node) StartNumber() uint64 { return n.members.incarnations.own }

// rejectRolledBack reports whether to drop a message because its sender is known to have had a
// later or different incarnation. If so, it tells the sender.
func (n *Node) rejectRolledBack(from, start uint64) bool {
	s := &n.members.incarnations
	known := s.newest[from]
	if start == 0 || start == known {
		return false
	}
	if LaterStart(start, known) {
		if isMember(n.members.conf, from) {
			s.newest[from] = start
		}
		return false
	}
	n.sendTo(from, &dlmv1.PeerMessage{Stale: &dlmv1.PeerStale{Start: start}})
	return true
}

// handleStale handles a member's notice that this node's data directory contradicts the cluster's.
func (n *Node) handleStale(m *dlmv1.PeerStale) {
	switch own := n.members.incarnations.own; {
	case own == 0 || m.GetStart() != own:
		// The notice answers a delayed message from an earlier incarnation.
	case m.GetLostIndex() != 0:
		n.fail(lostEntries{m.GetLostIndex()})
	default:
		n.fail(fmt.Errorf("%w (this is start number %d)", ErrRolledBack, own>>randomBits))
	}
}

// lacksIncarnation reports whether the table lacks a member's latest incarnation number. It returns
// false while any member has no number at all, because that member may run a release that does not
// know the field.
func (r roster) lacksIncarnation(table *dlmv1.Members) (lacks bool) {
	for _, m := range table.GetMembers() {
		reported := r.selfReported(m.GetId()).GetStart()
		if reported == 0 && m.GetStart() == 0 {
			return false
		}
		lacks = lacks || LaterStart(reported, m.GetStart())
	}
	return lacks
}

// recordIncarnations puts the latest incarnation numbers into a new table: every member's, or none.
func (r roster) recordIncarnations(table *dlmv1.Members) {
	all := true
	for _, m := range table.GetMembers() {
		if reported := r.selfReported(m.GetId()).GetStart(); LaterStart(reported, m.GetStart()) {
			m.Start = reported
		}
		all = all && m.GetStart() != 0
	}
	for _, m := range table.GetMembers() {
		if !all {
			m.Start = 0
		}
	}
}
