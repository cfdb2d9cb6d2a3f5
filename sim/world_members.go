package sim

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/plan"
	"dlm/sim/simdisk"
	"dlm/wal"
	"dlm/wal/vfs"
)

// The servers as members of a group that changes (plan.Config.Grows). A machine may have several data directories one after the other, and is
// another member with each.
//
//	join     an empty directory, a new id ---> learner ---> voter
//	wipe     the directory is lost -----> join, under the same address
//	remove   an operator asks the leader --> the process ends --> join

// enrolment is a machine as a member.
type enrolment struct {
	directories uint64 // that it has had
	has         bool   // it has one
}

// idsApart is how far the ids of a machine's members lie apart.
const idsApart = 16

// member is a server's present id in the group. One that has lost its directory never has the former id again.
func (s *server) member() uint64 {
	return firstMember + uint64(s.id) + idsApart*(max(s.w.enrolled[s.id].directories, 1)-1)
}

// serverOf is the machine that a member runs on, or ran on.
func serverOf(member uint64) int { return int((member - firstMember) % idsApart) }

// address is what the group's table of members says of a server.
func (s *server) address() string { return "server-" + strconv.Itoa(s.id) }

// introduce is what the process tells of itself when it is started. Each time it is told to join the others: that does nothing to a member.
func (s *server) introduce(cfg *replica.Config) {
	if !s.w.plan.Config.Grows {
		return
	}
	cfg.StartChance = uint32(s.life)
	cfg.Self = &dlmv1.Member{Id: s.member(), Name: s.address(), Address: s.address()}
	if s.id > 0 || s.w.enrolled[s.id].directories > 1 {
		cfg.Join = cfg.Self
	}
}

// create makes the data directory of a server that is there from the beginning, as its first start does.
func (s *server) create() error {
	cfg := s.w.founding()
	var voters []uint64
	for _, o := range s.w.servers {
		if o.id == 0 || !s.w.plan.Config.Grows {
			voters = append(voters, o.member())
		}
	}
	snap, err := replica.InitialSnapshot(cfg, voters...)
	if err != nil {
		return err
	}
	return s.begin(snap)
}

func (s *server) begin(snap wal.Snapshot) error {
	e := &s.w.enrolled[s.id]
	e.directories++
	err := wal.Create(s.disk.FS(), dataDir, wal.Identity{ClusterID: s.w.founding().ClusterID, MemberID: s.member()}, snap)
	if e.has = err == nil; !e.has {
		e.directories--
	}
	return err
}

// roomEvery is how often a server is started that finds no room for its directory.
const roomEvery = 100 * time.Millisecond

// join starts a server with an empty directory, unless it has one with something in it.
func (s *server) join() {
	if s.w.enrolled[s.id].has {
		return
	}
	s.disk.Crash() // what was to fail on an unused disk does not
	snap, err := replica.BlankSnapshot(s.w.founding().ClusterID)
	if err == nil {
		err = s.begin(snap)
	}
	if errors.Is(err, vfs.ErrNoSpace) {
		s.w.count("a server that joins finds no room")
		s.after(roomEvery, s.join)
		return
	}
	if err != nil {
		s.w.fail("sim", "a server cannot make its directory: %v", err)
		return
	}
	s.w.count("a server joins")
	s.w.note("joins", uint64(s.id), s.member(), 0)
	s.start(nil)
}

// wipe loses what a server has on its disk. It comes back after a while, with an empty one.
func (s *server) wipe(down time.Duration) {
	w := s.w
	if s.up {
		s.end(true, nil)
	} else {
		s.dies()
	}
	w.note("loses its disk", uint64(s.id), s.member(), 0)
	w.members.lost(w.sim.Now(), s.member(), w.group.Durable[s.id])
	w.group.Synced(s.id, 0)
	w.enrolled[s.id].has = false
	s.replaceDisk(simdisk.New(netsim.NewRNG(w.plan.Seed, plan.StreamDisk, uint64(s.id), w.enrolled[s.id].directories)))
	s.isOld, s.copies = false, nil
	s.after(down, s.join)
}

func (s *server) replaceDisk(d *simdisk.Disk) {
	d.Watch = s.disk.Watch
	s.disk, s.disks, s.lastApplied, s.begun = d, newDiskFaults(s), 0, 0
}

// change does what a fault says about the members of a group.
func (w *World) change(s *server, f *plan.Fault) {
	switch {
	case !w.plan.Config.Grows:
	case f.Kind == plan.FaultJoin:
		s.join()
	case f.Kind == plan.FaultWipe:
		if w.mayLose(s) {
			w.count("a server loses its disk")
			s.wipe(f.Down)
		}
	case f.Kind == plan.FaultRemove && !w.damaged(): // or else the damaged one may be the only one that is left
		w.remove(s, s.member(), f)
	}
}

// mayLose says whether the group bears it that a server loses its directory.
func (w *World) mayLose(s *server) bool {
	// While somebody is about to be removed, fewer may vote than are seen to.
	leaves := slices.ContainsFunc(w.removing, func(f *plan.Fault) bool { return f != nil })
	now := w.sim.Now()
	var known []*raftpb.ConfState
	for _, o := range w.servers {
		switch {
		case o == s || !w.members.belongs(o.member()):
		case o.up:
			known = append(known, o.node.Members())
		case now < w.members.changed+settled:
			return false // what it will know of the group depends on what it has on its disk
		}
	}
	return w.enrolled[s.id].has && !leaves && w.members.bears(now, s.member(), known)
}

// removeEvery is how often an operator asks whether a member is gone, and asks the leader again if it is not: the one that he asked may lead no
// more.
const removeEvery = 200 * time.Millisecond

// remove is an operator who wants a member out of the group, as long as the faults last.
func (w *World) remove(s *server, member uint64, f *plan.Fault) {
	if w.healed || s.member() != member || !w.enrolled[s.id].has || w.members.removed[member] {
		return
	}
	w.removing[s.id], w.members.asked[member] = f, true
	if leader := w.leader(); leader != nil && w.members.mayHandOver(w.sim.Now(), member) {
		leader.deliver(func(now time.Duration) { leader.node.Remove(now, member) })
	}
	w.sim.After(removeEvery, func() { w.remove(s, member, f) })
}

// left says whether a server has stopped because it is no member any more. It joins anew, with an empty directory; its operator may first start
// it as it was.
func (s *server) left(err error) bool {
	w := s.w
	if !errors.Is(err, replica.ErrRemoved) {
		return false
	}
	w.checked("G5 removed")
	w.note("is removed", uint64(s.id), s.member(), 0)
	if !w.members.removed[s.member()] {
		w.fail("G5", "server %d stops because it was removed, and member %d was not", s.id, s.member())
		return true
	}
	w.count("a server was removed")
	s.end(false, nil)
	f := w.removing[s.id]
	w.removing[s.id] = nil
	switch {
	case f != nil && f.Again && !w.healed:
		s.after(f.For, func() {
			w.count("a removed server is started again")
			s.start(nil)
		})
	case f != nil && !w.healed:
		s.wipe(f.For)
	default:
		s.wipe(time.Millisecond)
	}
	return true
}

// joinAll has all servers join that have no directory, when the world heals.
func (w *World) joinAll() {
	for _, s := range w.servers {
		s.join()
	}
}

// incomplete says what is missing until all servers are members again; "" = nothing.
func (w *World) incomplete() string {
	if !w.plan.Config.Grows {
		return ""
	}
	for _, s := range w.servers {
		if s.isOld {
			return "a server has an older copy of its disk"
		}
		if wrong := w.members.incomplete(s, w.servers); wrong != "" {
			return wrong
		}
	}
	return ""
}

// Messages between members say who has sent them: a late one may be of a member that its machine is no more.

func (s *server) post(f replica.PeerFrame) {
	frame := append(binary.LittleEndian.AppendUint64(nil, s.member()), f.Data...)
	s.w.members.says(s, f.Data)
	s.pulls(f.Data)
	if !s.reaches(f) {
		return
	}
	lane := netsim.Control
	if f.Bulk {
		lane = netsim.Bulk
	}
	for _, o := range s.w.servers {
		addressed := f.To == 0 && o == s.told() || f.To != 0 && serverOf(f.To) == o.id
		if addressed && o != s && !s.w.loses(s, o, lane, len(frame)) {
			s.w.net.Post(s.id, o.id, lane, frame)
		}
	}
}

func posted(frame []byte) (member uint64, data []byte) {
	return binary.LittleEndian.Uint64(frame), frame[8:]
}
