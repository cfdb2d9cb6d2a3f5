package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wal"
)

// ErrRolledBack is wrapped by Effects.Err of a node whose data directory is an older copy of itself. What this member has acknowledged since may
// be missing in it, so it must neither vote nor lead.
var ErrRolledBack = errors.New("replica: this server's data directory was rolled back to an older state, or a copy of it has run in its place")

// starts are about directories that were put back to an older state (a member's only: one server alone may go on with a copy).
//
//	directory    5a ............................... 5a is logged: the next start is 6b .... 7c
//	put back     5a, which its log has, so the next start is 6x: the others know 6b or 7c, and refuse it
//
// The number of a start is a count, and below it some bits of chance. It grows only once the member's own log has the last one. So a member that
// was put back keeps its wrong number, however often it is started.
type starts struct {
	own  uint64            // 0 = the caller keeps none
	seen map[uint64]uint64 // the newest of each member, in the log or from itself
}

// startChance is how many bits of the number are drawn by chance.
const startChance = 24

// LaterStart says whether a was begun after b, as far as a member's log could count.
func LaterStart(a, b uint64) bool { return a>>startChance > b>>startChance }

// begin chooses the number of this start, after what the log has was noted.
func (s *starts) begin(id, kept uint64, chance uint32) {
	if s.own = kept; chance != 0 && (kept == 0 || s.seen[id] == kept) {
		s.own = (kept>>startChance+1)<<startChance | uint64(chance)&(1<<startChance-1)
	}
}

// note takes the numbers from a table of members.
func (s *starts) note(table *dlmv1.Members) {
	for _, m := range table.GetMembers() {
		if LaterStart(m.GetStart(), s.seen[m.GetId()]) {
			s.seen[m.GetId()] = m.GetStart()
		}
	}
}

// noteEntries takes them from entries of the log, also those that are not committed yet: a vote may be asked for before they are.
func (s *starts) noteEntries(entries []*raftpb.Entry) error {
	for _, e := range entries {
		if e.GetType() == raftpb.EntryType_EntryNormal {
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

// countStart chooses this start's number.
func (n *Node) countStart(rec *wal.Recovered) error {
	s := &n.members.starts
	s.seen = map[uint64]uint64{}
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

// unnumbered is what this member says of itself when it asks whether it still is one.
func (n *Node) unnumbered() *dlmv1.Member {
	m := proto.CloneOf(n.self())
	m.Start = 0
	return m
}

// startOf is the server that wants to be let in, with the number of its start. It says that beside what it says of itself: a leader whose program
// does not know these numbers logs that as it is.
func startOf(from uint64, p *dlmv1.PeerMessage) *dlmv1.Member {
	m := p.GetJoin().GetMember()
	if m != nil && m.GetId() == from {
		m.Start = p.GetStart()
	}
	return m
}

// StartNumber is what the data directory has to keep from now on (wal.Store.SetStart), before the first Flush.
func (n *Node) StartNumber() uint64 { return n.members.starts.own }

// rolledBack refuses a member that has started with a later number before, and says so. It may also be a late message from its last life.
func (n *Node) rolledBack(from, start uint64) bool {
	s := &n.members.starts
	known := s.seen[from]
	if start == 0 || start == known {
		return false
	}
	if LaterStart(start, known) {
		if isMember(n.members.conf, from) {
			s.seen[from] = start
		}
		return false
	}
	n.tell(from, &dlmv1.PeerMessage{Stale: &dlmv1.PeerStale{Start: start}})
	return true
}

// isStale takes the word of a member that this one's data directory does not fit the cluster.
func (n *Node) isStale(m *dlmv1.PeerStale) {
	switch own := n.members.starts.own; {
	case own == 0 || m.GetStart() != own:
	case m.GetLostIndex() != 0:
		n.fail(lostEntries{m.GetLostIndex()})
	default:
		n.fail(fmt.Errorf("%w (this is start number %d)", ErrRolledBack, own>>startChance))
	}
}

// unnoted says whether the table lacks the number of somebody's latest start. Nobody's is logged as long as one member has none: its program may
// not know them.
func (r roster) unnoted(table *dlmv1.Members) (lacks bool) {
	for _, m := range table.GetMembers() {
		said := r.said(m.GetId()).GetStart()
		if said == 0 && m.GetStart() == 0 {
			return false
		}
		lacks = lacks || LaterStart(said, m.GetStart())
	}
	return lacks
}

// noteStarts puts the numbers into a new table.
func (r roster) noteStarts(table *dlmv1.Members) {
	all := true
	for _, m := range table.GetMembers() {
		if said := r.said(m.GetId()).GetStart(); LaterStart(said, m.GetStart()) {
			m.Start = said
		}
		all = all && m.GetStart() != 0
	}
	for _, m := range table.GetMembers() {
		if !all {
			m.Start = 0
		}
	}
}
