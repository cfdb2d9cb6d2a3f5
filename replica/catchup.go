package replica

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/wal"
)

// A member that was away for long misses entries that no leader has any more. It pulls a snapshot, and of each file the bytes that it
// lacks: files only grow and their ids are never used again, so what it has is the beginning of what the others have.
//
//	leader: PeerBehind --> pull the snapshot's pieces --> pull the files' tails --> write and sync both --> Effects.Restart
//
// The node takes part as before until then. Its caller then starts it anew from its directory, where the snapshot has taken the
// place of the log: raft itself never sees a snapshot arrive. Whatever breaks the way off leaves only bytes that are right.
type catchUp struct {
	source  uint64 // 0: not catching up
	address string // the source's, as the leader knows it
	least   uint64 // position that the snapshot must have at least
	asked   *dlmv1.PeerPull
	askedAt time.Duration
	next    *dlmv1.PeerPull // to be asked for at nextAt
	nextAt  time.Duration
	writing bool // a piece is on its way to its file, or all of it into place

	file []byte // the snapshot's, as far as it has come
	snap wal.Snapshot
	left []core.FileRecord // files whose tails are still to come

	// have: the bytes that this member has of each file. It outlasts the source that they came from, for each of the others may have another
	// file damaged. It counts as long as the member's commit index stays where it was: meanwhile no file goes.
	have      map[uint64]uint64
	committed uint64

	done bool
}

// breakOff gives the source up, and keeps the bytes that it gave.
func (c *catchUp) breakOff() { *c = catchUp{have: c.have, committed: c.committed} }

// pullTimeout is how long a source may be silent before the next one is tried.
const pullTimeout = time.Second

// mostRest is how long a member rests between two pieces at most. It rests twice as long as the last one took, so that who serves clients
// beside the source, the disk and the line hardly waits for them.
const mostRest = 50 * time.Millisecond

// behind takes the leader's word that it cannot send the next entry.
func (n *Node) behind(from uint64, b *dlmv1.PeerBehind) {
	st := n.rn.BasicStatus()
	if st.GetTerm() != b.GetTerm() || st.Lead != from || n.catchUp.done {
		return
	}
	// Raft answers an entry from before its commit index with that index. The leader may have missed it.
	_ = n.rn.Step(&raftpb.Message{Type: raftpb.MessageType_MsgApp.Enum(), From: new(from), To: new(n.cfg.MemberID), Term: new(b.GetTerm())})
	c := &n.catchUp
	if st.GetCommit()+1 >= b.GetFirst() || c.source != 0 && (c.writing || c.next != nil || n.now < c.askedAt+pullTimeout) {
		return
	}
	n.dropSnapshot()
	if c.breakOff(); c.committed != st.GetCommit() || c.have == nil {
		c.have, c.committed = map[uint64]uint64{}, st.GetCommit()
	}
	c.source, c.address, c.least = b.GetSource(), b.GetAddress(), b.GetFirst()-1
	n.pull(&dlmv1.PeerPull{Least: c.least, Any: b.GetAny()})
}

func (n *Node) pull(p *dlmv1.PeerPull) {
	n.catchUp.asked, n.catchUp.askedAt = p, n.now
	n.tellAt(n.catchUp.address, n.catchUp.source, &dlmv1.PeerMessage{Pull: p})
}

// pullLater rests before it pulls.
func (n *Node) pullLater(p *dlmv1.PeerPull) {
	c := &n.catchUp
	c.asked, c.next, c.nextAt = nil, p, n.now+min(2*(n.now-c.askedAt), mostRest)
}

func (n *Node) pullRested() {
	if c := &n.catchUp; c.next != nil && n.now >= c.nextAt {
		p := c.next
		c.next = nil
		n.pull(p)
	}
}

// piece takes what was asked for. Everything else is late.
func (n *Node) piece(from uint64, p *dlmv1.PeerPiece) {
	c := &n.catchUp
	if c.source != from || c.asked == nil || c.writing {
		return
	}
	want, got := c.asked, p.GetOf()
	if got.GetFile() != want.GetFile() || got.GetOffset() != want.GetOffset() || want.GetSnapshot() != 0 && got.GetSnapshot() != want.GetSnapshot() {
		return
	}
	if p.GetGone() {
		c.breakOff() // the leader says again that this member is behind
		return
	}
	if want.GetFile() != 0 {
		c.writing = true
		n.files.jobs = append(n.files.jobs, &tailJob{id: want.GetFile(), offset: want.GetOffset(), data: p.GetData()})
		return
	}
	c.file = append(c.file, p.GetData()...)
	if uint64(len(c.file)) < p.GetSize() {
		n.pullLater(&dlmv1.PeerPull{Snapshot: got.GetSnapshot(), Offset: uint64(len(c.file))})
		return
	}
	c.writing = true // until what this member has is in its files
}

// needless ends a catching up when raft has sent the missing entries after all: another leader may have them. Nobody says so then, and a source
// may have gone silent. What is on its way to the disk is waited for: its outcome belongs to this snapshot and no other.
func (n *Node) needless() {
	c := &n.catchUp
	if c.source != 0 && !c.writing && n.rn.BasicStatus().GetCommit() >= c.least {
		*c = catchUp{}
	}
}

// arrived goes on with a snapshot that is there whole, once no applied bytes wait for their files any more: only what the files have counts.
func (n *Node) arrived() {
	c := &n.catchUp
	if len(c.file) == 0 || !c.writing || n.files.busy || n.files.writes.oldest() != nil {
		return
	}
	c.writing = false
	if err := n.understand(); err != nil {
		c.breakOff()
		return
	}
	n.pullNext()
}

// understand reads the snapshot that has arrived whole, and finds out what is missing of its files.
func (n *Node) understand() error {
	c := &n.catchUp
	id, snap, err := wal.DecodeSnapshot(c.file)
	if err != nil {
		return err
	}
	table, err := core.Restore(snap.Data)
	if err != nil {
		return err
	}
	if id.ClusterID != n.core.ClusterID() || table.ClusterID() != n.core.ClusterID() || snap.Index < c.least {
		return errors.New("the snapshot is too old or belongs to another cluster")
	}
	c.file, c.snap = nil, snap
	n.core.EachFile(func(r core.FileRecord) { c.have[r.ID] = max(c.have[r.ID], r.Length) })
	table.EachFile(func(r core.FileRecord) {
		if r.Length > c.have[r.ID] {
			c.left = append(c.left, r)
		}
	})
	return nil
}

// pullNext asks for the next bytes of a file. When there are no more, all of it takes effect.
func (n *Node) pullNext() {
	c := &n.catchUp
	for len(c.left) > 0 && c.have[c.left[0].ID] >= c.left[0].Length {
		c.left = c.left[1:]
	}
	if len(c.left) == 0 {
		c.writing = true
		n.files.jobs = append(n.files.jobs, &installJob{snap: c.snap})
		return
	}
	f := c.left[0]
	n.pullLater(&dlmv1.PeerPull{Snapshot: c.snap.Index, File: f.ID, Length: f.Length, TailCrc: f.TailCRC, Offset: c.have[f.ID]})
}

// tailJob writes bytes of a file that this member lacks. Where applied appends have put them meanwhile, they are passed over.
type tailJob struct {
	id, offset uint64
	data       []byte
}

func (j *tailJob) run(s *wal.Store) error { return s.WriteFile(j.id, j.offset, j.data) }

func (j *tailJob) done(n *Node) {
	c := &n.catchUp
	c.writing = false
	c.have[j.id] = max(c.have[j.id], j.offset+uint64(len(j.data)))
	n.pullNext()
}

func (j *tailJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }

// installJob makes the files durable, then the snapshot that counts on them.
type installJob struct{ snap wal.Snapshot }

func (j *installJob) run(s *wal.Store) error {
	err := s.SyncFiles()
	if err == nil {
		err = s.SaveSnapshot(j.snap)
	}
	if err != nil && !errors.Is(err, wal.ErrFull) {
		return fmt.Errorf("snapshot from another member: %w", err)
	}
	return err
}

func (j *installJob) done(n *Node) { n.catchUp.done = true }

func (j *installJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }
