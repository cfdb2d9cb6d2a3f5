package machine

import (
	"errors"
	"time"

	"dlm/replica"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/wal"
	"dlm/wal/vfs"
)

// In a cluster that grows, a machine can have several data directories in turn. With each it is a new
// member: it joins as a learner under the same address, and may then become a voter.

// joinRetry is the pause before a server tries again to create its directory on a full disk.
const joinRetry = 100 * time.Millisecond

// Member returns the member ID of the newest data directory.
func (s *Server) Member() uint64 { return observe.MemberID(s.id, max(s.directories, 1)-1) }

// HasDirectory reports whether the disk has a data directory.
func (s *Server) HasDirectory() bool { return s.hasDirectory }

// Rejoined reports whether the server has had an earlier data directory.
func (s *Server) Rejoined() bool { return s.directories > 1 }

// RolledBack reports whether the disk is an older copy.
func (s *Server) RolledBack() bool { return s.volume.rolledBack }

// bootstrap creates the data directory of one of the first members.
func (s *Server) bootstrap(founders []*Server) error {
	var voters []uint64
	for _, founder := range founders {
		voters = append(voters, founder.Member())
	}
	snapshot, err := replica.InitialSnapshot(s.cluster.InitialState(), voters...)
	if err != nil {
		return err
	}
	return s.createDirectory(snapshot)
}

func (s *Server) createDirectory(snapshot wal.Snapshot) error {
	id := wal.Identity{ClusterID: s.cluster.InitialState().ClusterID, MemberID: observe.MemberID(s.id, s.directories)}
	if err := wal.Create(s.Disk.FS(), observe.DataDir, id, snapshot); err != nil {
		return err
	}
	s.directories++
	s.hasDirectory = true
	return nil
}

// Join starts the server with an empty data directory, unless it already has one.
func (s *Server) Join() {
	if s.hasDirectory {
		return
	}
	c := s.cluster
	s.Disk.Crash() // cancels the failures that were scheduled for the unused disk
	snapshot, err := replica.BlankSnapshot(c.InitialState().ClusterID)
	if err == nil {
		err = s.createDirectory(snapshot)
	}
	switch {
	case errors.Is(err, vfs.ErrNoSpace):
		c.Count("a server that joins finds no room")
		s.After(joinRetry, s.Join)
	case err != nil:
		c.Fail("sim", "a server cannot make its directory: %v", err)
	default:
		c.Count("a server joins")
		c.Note("joins", uint64(s.id), s.Member(), 0)
		s.Start()
	}
}

// Wipe replaces the disk by an empty one. The server joins again after the downtime.
func (s *Server) Wipe(downtime time.Duration) {
	c := s.cluster
	if s.up {
		s.Exit(Exit{PowerCut: true})
	} else {
		s.endIncarnation() // cancels a pending restart
	}
	c.Note("loses its disk", uint64(s.id), s.Member(), 0)
	c.On.DiskLost.Publish(observe.DiskLoss{Server: s, Empty: true})
	s.hasDirectory = false
	s.replaceDisk(simdisk.New(c.Stream(spec.StreamDisk, uint64(s.id), s.directories)))
	s.After(downtime, s.Join)
}

// RollBack replaces the disk of a server that is down by an older copy.
func (s *Server) RollBack(older *simdisk.Disk) {
	s.cluster.On.DiskLost.Publish(observe.DiskLoss{Server: s})
	s.replaceDisk(older)
	s.volume.rolledBack = true
}

func (s *Server) replaceDisk(d *simdisk.Disk) {
	d.Watch = s.Disk.Watch
	s.Disk, s.volume = d, volume{}
	s.lastApplied, s.downloads = 0, 0
}
