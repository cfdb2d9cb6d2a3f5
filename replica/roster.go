package replica

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// maxRemoved is how many former members' IDs the member table keeps.
const maxRemoved = 1000

// roster combines the logged member table with the members' reports about themselves. It builds the
// next table, and the list for operators. It is a read-only view, valid until the node changes.
type roster struct {
	self  uint64
	own   *dlmv1.Member // this member's own record; may be nil
	table *dlmv1.Members
	*membership
}

func (n *Node) roster() roster {
	return roster{n.cfg.MemberID, n.cfg.Self, n.core.Members(), &n.members}
}

// describe lists the members for operators, in the order of their IDs. own is the leader's report.
func (r roster) describe(
	now time.Duration, v *placement.View, own *dlmv1.PeerReport, disputed map[uint64]bool,
) []*dlmv1.MemberInfo {
	ids := slices.Concat(v.Voters, v.Learners, r.conf.GetLearnersNext()) // LearnersNext are being demoted
	slices.Sort(ids)
	all := make([]*dlmv1.MemberInfo, 0, len(ids))
	for _, id := range ids {
		// Every running member reports to a new leader at once, so ignore older reports.
		last := r.reports.received[id]
		if last.at < r.reports.nextAt {
			last = report{}
		}
		peer := v.Peers[id]
		index := peer.Match
		silent := max(0, now-max(last.at, r.reports.nextAt, r.leaderSince, r.addedAt[id]))
		if id == r.self {
			last, index, silent = report{PeerReport: own}, own.GetIndex(), 0
		}
		var download *dlmv1.DownloadProgress
		if peer.Responds || silent < reportGrace {
			download = last.GetDownload()
		}
		all = append(all, &dlmv1.MemberInfo{
			Member:      r.record(id),
			Leads:       id == r.self,
			Votes:       slices.Contains(v.Voters, id),
			Works:       v.Healthy[id],
			Index:       index,
			Leaving:     v.Leaving[id],
			Disputed:    disputed[id],
			Unreachable: id != r.self && !peer.Responds && !v.CatchingUp[id],
			SilentNanos: new(uint64(silent)),
			SyncNanos:   uint64(peer.Disk.Sync),
			SlowDisk:    v.SlowDisk(id),
			Reported:    last.PeerReport != nil,
			Unready:     last.GetUnready(),
			Version:     last.GetVersion(),
			DiskLevel:   last.GetDiskLevel(),
			DiskFree:    last.GetDiskFree(),
			Download:    download,

			DiskLacksInodes: last.GetRoom().GetLacksInodes(),
			CompatibleWith:  last.GetCompatibleWith(),
		})
	}
	return all
}

// after returns the member table as it will be after a change. The table is in order of seniority,
// which decides who votes. Of two members with one address, the later one replaces the earlier.
func (r roster) after(changes []*raftpb.ConfChangeSingle) *dlmv1.Members {
	old := r.table
	next := &dlmv1.Members{Removed: slices.Clone(old.GetRemoved()), Former: old.GetFormer()}
	ids := slices.Concat(r.conf.GetVoters(), r.conf.GetLearners())
	slices.Sort(ids)
	// Members that the table does not list yet follow those that it does.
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
			order = r.without(order, c.GetNodeId())
			next.Removed = append(next.Removed, c.GetNodeId())
		case !slices.Contains(order, c.GetNodeId()):
			order = slices.Insert(order, r.place(order, r.record(c.GetNodeId())), c.GetNodeId())
		}
	}
	next.Removed = next.Removed[max(0, len(next.Removed)-maxRemoved):]
	for _, id := range order {
		next.Members = append(next.Members, r.record(id))
	}
	r.correct(next)
	r.recordIncarnations(next)
	return next
}

// without removes a member from the order of seniority. Its replacement moves up to its position, so
// that the vote goes to the replacement and not to a learner that stood in. The replacement is the
// member that an operator has named, or else one that has taken its address.
func (r roster) without(order []uint64, id uint64) []uint64 {
	i := slices.Index(order, id)
	if i < 0 {
		return order
	}
	successor, address := r.successors[id], r.record(id).GetAddress()
	juniors := order[i+1:]
	j := slices.IndexFunc(juniors, func(junior uint64) bool {
		if successor != 0 {
			return junior == successor
		}
		return address != "" && r.record(junior).GetAddress() == address
	})
	if j < 0 {
		return slices.Concat(order[:i], juniors)
	}
	return slices.Concat(order[:i], juniors[j:j+1], juniors[:j], juniors[j+1:])
}

// place returns a new member's position in the table: last, or right after the member that it
// replaces.
func (r roster) place(order []uint64, m *dlmv1.Member) int {
	for i, id := range slices.Backward(order) {
		old := r.record(id)
		if m.GetAddress() != "" && old.GetAddress() == m.GetAddress() && old.GetName() == m.GetName() {
			return i + 1
		}
	}
	return len(order)
}

// record returns a copy of a member's entry in the table, or of the entry that it will get.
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

// selfReported returns a member's record as the member itself has reported it; nil if it has not.
func (r roster) selfReported(id uint64) *dlmv1.Member {
	if id == r.self {
		return r.own
	}
	return r.reports.received[id].GetMember()
}

// moved reports whether a member's name or address in the table is outdated.
func (r roster) moved(table *dlmv1.Members, m *dlmv1.Member) bool {
	if m.GetId() != r.self && r.reports.received[m.GetId()].at < r.leaderSince {
		return false // an earlier leader may have recorded a move since that report
	}
	reported := r.selfReported(m.GetId())
	address := reported.GetAddress()
	if address == "" || address == m.GetAddress() && reported.GetName() == m.GetName() {
		return false
	}
	// Two members that report the same address are misconfigured. The one that the table lists
	// there keeps it.
	taken := slices.ContainsFunc(table.GetMembers(), func(other *dlmv1.Member) bool {
		return other != m && other.GetAddress() == address && r.selfReported(other.GetId()).GetAddress() == address
	})
	return !taken
}

// anyMoved reports whether any name or address in the logged table is outdated.
func (r roster) anyMoved() bool {
	return slices.ContainsFunc(r.table.GetMembers(), func(m *dlmv1.Member) bool { return r.moved(r.table, m) })
}

// correct puts the reported names and addresses into a table. If a member has moved to another
// one's address, that other member's address becomes unknown.
func (r roster) correct(table *dlmv1.Members) {
	for _, m := range table.GetMembers() {
		if !r.moved(table, m) {
			continue
		}
		reported := r.selfReported(m.GetId())
		for _, other := range table.GetMembers() {
			if other != m && other.GetAddress() == reported.GetAddress() {
				other.Address = ""
			}
		}
		m.Name, m.Address = reported.GetName(), reported.GetAddress()
	}
}
