package fault

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/sim/internal/machine"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/wal"
)

// PutBack rolls a member's disk back, as the restore of a virtual machine does. The other members know
// of a later start, so the server must stop. It then rejoins with an empty directory.
//
// The fault is injected only where that is promised: the cluster must survive the loss of the disk,
// all voters must have recorded the later start, and the copy must not show the server as sole voter.

// copiesKept is how many of a server's last starts can be rolled back to.
const copiesKept = 3

type diskCopies struct {
	pending *simdisk.Disk // from before the recovery in progress, or nil
	kept    []diskCopy
}

// diskCopy is a disk as it was before a start.
type diskCopy struct {
	disk        *simdisk.Disk
	member      uint64
	startNumber uint64
	soleVoter   bool
}

func (s *server) copyDisk() {
	planned := slices.ContainsFunc(s.in.faults, func(f spec.Fault) bool { return f.Kind == PutBack })
	if planned && s.in.Config.Grows && !s.RolledBack() {
		s.copies.pending = s.Disk.Clone(s.in.Stream(spec.StreamCopies, uint64(s.ID()), s.Incarnation()))
	}
}

func (s *server) keepCopy(rec *wal.Recovered) {
	if s.copies.pending == nil {
		return
	}
	kept := append(s.copies.kept, diskCopy{s.copies.pending, s.Member(), rec.Start, everSoleVoter(rec, s.Member())})
	s.copies = diskCopies{kept: kept[max(0, len(kept)-copiesKept):]}
}

// everSoleVoter reports whether a member is the only voter in the snapshot or after any entry. It can
// then lead without contacting a server that would notice the rollback.
func everSoleVoter(rec *wal.Recovered, member uint64) bool {
	voters, sole := slices.Clone(rec.Snapshot.Voters), []uint64{member}
	for _, e := range rec.Entries {
		if slices.Equal(voters, sole) {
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
	return slices.Equal(voters, sole)
}

func (s *server) rollBack(f *spec.Fault) {
	if !s.Up() || s.RolledBack() || s.in.anyFlipped() || !s.expendable() {
		return
	}
	usable := slices.DeleteFunc(slices.Clone(s.copies.kept), func(c diskCopy) bool {
		return c.member != s.Member() || c.soleVoter || !replica.LaterStart(s.Replica.StartNumber(), c.startNumber)
	})
	if len(usable) == 0 || s.in.anyServer(s.couldDeceive) {
		return
	}
	s.in.Count("a disk is put back to an older copy")
	c := usable[f.Which%uint64(len(usable))]
	s.Exit(machine.Exit{PowerCut: true, Cause: f})
	s.in.Note("its disk is put back", uint64(s.ID()), s.Member(), c.startNumber)
	s.RollBack(c.disk)
	s.After(f.Down, s.Start)
}

// couldDeceive reports whether another server might take an older copy of s for the current one.
func (s *server) couldDeceive(other *server) bool {
	switch {
	case other == s || !other.HasDirectory():
		return false
	case !other.Up() || other.RolledBack():
		return true
	}
	current := func(m *dlmv1.Member) bool { return m.GetId() == s.Member() && m.GetStart() == s.Replica.StartNumber() }
	return other.isVoter() && !slices.ContainsFunc(other.Table().Members().GetMembers(), current)
}

func (s *server) stoppedAsRolledBack(err error) {
	s.in.Checked("G5 older copy")
	if !s.RolledBack() {
		s.in.Fail("G5", "server %d stops because its data directory was rolled back, and it was not: %v", s.ID(), err)
		return
	}
	s.in.Count("a server that was put back stops")
	s.Wipe(s.RNG.Between(time.Millisecond, time.Second))
}
