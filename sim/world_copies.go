package sim

import (
	"errors"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/plan"
	"dlm/sim/simdisk"
	"dlm/wal"
)

// A member's data directory is put back to an older copy, as from a backup of its machine.
//
//	start --> copy ....... start ....... the disk is put back --> start: the others know of a later start --> it stops --> joins anew
//
// What it has acknowledged since is forgotten like that of a member that lost its disk, so it happens where the group bears that. All others
// have noted a later start of it by then: of a copy that nobody can tell from the newest state nothing is promised, nor of one from the time when
// the server was the only voter.

// olderCopy is a server's disk as it was before a start.
type olderCopy struct {
	disk   *simdisk.Disk
	member uint64
	start  uint64 // the number that it keeps
	alone  bool   // by its snapshot, or by a change in its log, there is no other voter
}

// votedAlone says whether a member is the only voter anywhere in what its disk holds. It may then lead without a word to anybody who could refuse it.
func votedAlone(rec *wal.Recovered, member uint64) bool {
	voters, only := slices.Clone(rec.Snapshot.Voters), []uint64{member}
	for _, e := range rec.Entries {
		if slices.Equal(voters, only) {
			break
		}
		var change raftpb.ConfChangeV2
		if e.GetType() != raftpb.EntryType_EntryConfChangeV2 || proto.Unmarshal(e.GetData(), &change) != nil {
			continue
		}
		for _, c := range change.GetChanges() {
			voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.GetNodeId() })
			if c.GetType() == raftpb.ConfChangeType_ConfChangeAddNode {
				voters = append(voters, c.GetNodeId())
			}
		}
	}
	return slices.Equal(voters, only)
}

// copiesKept is how many of each server's starts are kept.
const copiesKept = 3

// copyDisk copies the disk before a start, if a fault of the plan may need it.
func (s *server) copyDisk() *simdisk.Disk {
	if !s.w.plan.Config.Grows || s.isOld || !slices.ContainsFunc(s.w.plan.Faults, func(f plan.Fault) bool { return f.Kind == plan.FaultPutBack }) {
		return nil
	}
	return s.disk.Clone(netsim.NewRNG(s.w.plan.Seed, plan.StreamCopies, uint64(s.id), s.life))
}

func (s *server) keepCopy(c olderCopy) {
	if c.disk != nil {
		s.copies = append(s.copies, c)
		s.copies = s.copies[max(0, len(s.copies)-copiesKept):]
	}
}

// putBack has a server's process die, and puts its disk back to an older copy before the next start.
func (w *World) putBack(s *server, f *plan.Fault) {
	if !s.up || s.isOld || w.damaged() || !w.mayLose(s) {
		return
	}
	known := s.node.StartNumber()
	fit := slices.DeleteFunc(slices.Clone(s.copies), func(c olderCopy) bool {
		return c.member != s.member() || c.alone || !replica.LaterStart(known, c.start)
	})
	if len(fit) == 0 || slices.ContainsFunc(w.servers, func(o *server) bool {
		return o != s && w.enrolled[o.id].has && (!o.up || o.isOld || w.members.votes(o.member()) && !o.knowsStart(s.member(), known))
	}) {
		return
	}
	w.count("a disk is put back to an older copy")
	c := fit[f.Which%uint64(len(fit))]
	s.end(true, f)
	w.note("its disk is put back", uint64(s.id), s.member(), c.start)
	w.members.lost(w.sim.Now(), s.member(), w.group.Durable[s.id])
	s.replaceDisk(c.disk)
	s.isOld, s.copies = true, nil
	s.after(f.Down, func() { s.start(nil) })
}

// knowsStart says whether a server has noted a member's start, durably.
func (s *server) knowsStart(member, start uint64) bool {
	for _, m := range s.node.Core().Members().GetMembers() {
		if m.GetId() == member {
			return m.GetStart() == start
		}
	}
	return false
}

// forgot says whether a server has stopped because its disk was put back. It joins anew.
func (s *server) forgot(err error) bool {
	if !errors.Is(err, replica.ErrRolledBack) {
		return false
	}
	s.w.checked("G5 older copy")
	if !s.isOld {
		s.w.fail("G5", "server %d stops because its data directory was put back, and it was not: %v", s.id, err)
		return true
	}
	s.w.count("a server that was put back stops")
	s.wipe(s.rng.Between(time.Millisecond, time.Second))
	return true
}
