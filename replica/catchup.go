package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/catchup"
	"dlm/wal"
)

// behind handles the leader's notice that it has compacted the entry that this member needs next.
func (n *Node) behind(from uint64, b *dlmv1.PeerBehind) {
	st := n.rn.BasicStatus()
	if st.GetTerm() != b.GetTerm() || st.Lead != from || n.download.Done() {
		return
	}
	// Raft responds to an append below its commit index with that index, which the leader may have
	// missed.
	_ = n.rn.Step(&raftpb.Message{Type: raftpb.MessageType_MsgApp.Enum(), From: new(from), To: new(n.cfg.MemberID), Term: new(b.GetTerm())})
	if p := n.download.Begin(n.now, st.GetCommit(), b); p != nil {
		n.dropSnapshot()
		n.pull(p)
	}
}

func (n *Node) pull(p *dlmv1.PeerPull) {
	source, address := n.download.Source()
	n.tellAt(address, source, &dlmv1.PeerMessage{Pull: p})
}

// catchUp advances the download in each Flush.
func (n *Node) catchUp() {
	d := &n.download
	// Only bytes that have reached their files count as present.
	if d.Received() && !n.files.busy && n.files.writes.oldest() == nil {
		n.files.install(d.Load(n.now, n.core))
	}
	if d.Active() {
		d.Committed(n.rn.BasicStatus().GetCommit())
	}
	if p := d.Poll(n.now); p != nil {
		n.pull(p)
	}
}

// install queues the installation of a downloaded snapshot, unless it is nil.
func (f *fileSide) install(snap *wal.Snapshot) {
	if snap != nil {
		f.jobs = append(f.jobs, &installJob{snap: *snap})
	}
}

// tailJob writes downloaded bytes to a data file. Bytes that applied appends have written meanwhile
// are skipped.
type tailJob struct{ catchup.Write }

func (j *tailJob) run(s *wal.Store) error { return s.WriteFile(j.File, j.Offset, j.Data) }

func (j *tailJob) done(n *Node) { n.files.install(n.download.Written(n.now, j.Write)) }

func (j *tailJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }

// installJob syncs the data files, and then saves the snapshot that refers to them.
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

func (j *installJob) done(n *Node) { n.download.Installed() }

func (j *installJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }
