package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// roster combines the logged table of members with what the members say of themselves. It builds
// the next table, and the list for operators. It changes nothing, and is valid until the node does.
type roster struct {
	self  uint64
	own   *dlmv1.Member // what this member says of itself; may be nil
	table *dlmv1.Members
	*memberSide
}

func (n *Node) roster() roster {
	return roster{n.cfg.MemberID, n.cfg.Self, n.core.Members(), &n.members}
}

// describe lists the members for operators, in the order of their ids. own is the leader's report.
func (r roster) describe(now time.Duration, v *placement.View, own *dlmv1.PeerReport, disputed map[uint64]bool) []*dlmv1.MemberInfo {
	ids := slices.Concat(v.Voters, v.Learners)
	slices.Sort(ids)
	all := make([]*dlmv1.MemberInfo, 0, len(ids))
	for _, id := range ids {
		peer := v.Peers[id]
		m := &dlmv1.MemberInfo{
			Member: r.record(id), Leads: id == r.self, Votes: slices.Contains(v.Voters, id), Works: v.Healthy[id], Index: peer.Match,
			Leaving: v.Leaving[id], Disputed: disputed[id], Unreachable: id != r.self && !peer.Responds && !v.CatchingUp[id],
			SyncNanos: uint64(peer.Disk.Sync), SlowDisk: v.SlowDisk(id),
		}
		// Every running member reports to a new leader at once.
		said := r.reports.heard[id]
		if said.at < r.reports.at {
			said = report{}
		}
		m.SilentNanos = new(uint64(max(0, now-max(said.at, r.reports.at, r.led, r.came[id]))))
		if id == r.self {
			said, m.Index, m.SilentNanos = report{PeerReport: own}, own.GetIndex(), new(uint64(0))
		}
		m.Unready, m.Version, m.DiskLevel, m.DiskFree = said.GetUnready(), said.GetVersion(), said.GetDiskLevel(), said.GetDiskFree()
		all = append(all, m)
	}
	return all
}

// after is the table of members that goes with a change.
func (r roster) after(changes []*raftpb.ConfChangeSingle) *dlmv1.Members {
	old := r.table
	next := &dlmv1.Members{Removed: slices.Clone(old.GetRemoved()), Former: old.GetFormer()}
	ids := slices.Concat(r.conf.GetVoters(), r.conf.GetLearners())
	slices.Sort(ids)
	// In the order of seniority, which decides who votes. Of two with one address the later one counts.
	for _, m := range old.GetMembers() {
		ids = slices.DeleteFunc(ids, func(id uint64) bool { return id == m.GetId() })
	}
	var order []uint64
	for _, m := range old.GetMembers() {
		order = append(order, m.GetId())
	}
	order = append(order, ids...)
	for _, c := range changes {
		switch {
		case c.GetType() == raftpb.ConfChangeType_ConfChangeRemoveNode:
			order = slices.DeleteFunc(order, func(id uint64) bool { return id == c.GetNodeId() })
			next.Removed = append(next.Removed, c.GetNodeId())
		case !slices.Contains(order, c.GetNodeId()):
			order = slices.Insert(order, r.place(order, r.record(c.GetNodeId())), c.GetNodeId())
		}
	}
	next.Removed = next.Removed[max(0, len(next.Removed)-removedKept):]
	for _, id := range order {
		next.Members = append(next.Members, r.record(id))
	}
	r.correct(next)
	r.noteStarts(next)
	return next
}

// place returns where a new member stands among the others: last, unless it replaces one of them.
func (r roster) place(order []uint64, m *dlmv1.Member) int {
	for i, id := range slices.Backward(order) {
		if old := r.record(id); m.GetAddress() != "" && old.GetAddress() == m.GetAddress() && old.GetName() == m.GetName() {
			return i + 1
		}
	}
	return len(order)
}

// record is what the table of members says of one, or will say.
func (r roster) record(id uint64) *dlmv1.Member {
	m := r.joining[id]
	if id == r.self {
		m = r.own
	}
	for _, known := range r.table.GetMembers() {
		if known.GetId() == id {
			m = known
		}
	}
	if m == nil {
		return &dlmv1.Member{Id: id}
	}
	m = proto.CloneOf(m)
	m.Id = id
	return m
}

// said is what a member says of itself; nil if this node has not heard it.
func (r roster) said(id uint64) *dlmv1.Member {
	if id == r.self {
		return r.own
	}
	return r.reports.heard[id].GetMember()
}

// moved says whether the table is wrong about a member's name or address. Two members that say the same address were started so by mistake:
// the one that the table has there keeps it.
func (r roster) moved(table *dlmv1.Members, m *dlmv1.Member) bool {
	if m.GetId() != r.self && r.reports.heard[m.GetId()].at < r.led {
		return false // an earlier leader may have recorded a move since that report
	}
	said := r.said(m.GetId())
	if said.GetAddress() == "" || said.GetAddress() == m.GetAddress() && said.GetName() == m.GetName() {
		return false
	}
	return !slices.ContainsFunc(table.GetMembers(), func(other *dlmv1.Member) bool {
		return other != m && other.GetAddress() == said.GetAddress() && r.said(other.GetId()).GetAddress() == said.GetAddress()
	})
}

func (r roster) outdated() bool { return r.unnoted(r.table) || r.anyMoved() }

// anyMoved reports whether the table is wrong about a name or an address. A lone member corrects that too.
func (r roster) anyMoved() bool {
	return slices.ContainsFunc(r.table.GetMembers(), func(m *dlmv1.Member) bool { return r.moved(r.table, m) })
}

// correct puts into the table what the members say of themselves. Who was at an address to which another one has come is somewhere else.
func (r roster) correct(table *dlmv1.Members) {
	for _, m := range table.GetMembers() {
		if !r.moved(table, m) {
			continue
		}
		said := r.said(m.GetId())
		for _, other := range table.GetMembers() {
			if other != m && other.GetAddress() == said.GetAddress() {
				other.Address = ""
			}
		}
		m.Name, m.Address = said.GetName(), said.GetAddress()
	}
}
