package replica

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/internal/catchup"
	"dlm/wal"
)

// groupStorage is what raft sees of the log. It gives no snapshot: who needs one pulls it (package catchup).
type groupStorage struct{ *raft.MemoryStorage }

// Snapshot has raft wait, and ask again.
func (groupStorage) Snapshot() (*raftpb.Snapshot, error) {
	return nil, raft.ErrSnapshotTemporarilyUnavailable
}

// tellBehind tells the followers for whose next entry the log of this leader begins too late.
func (n *Node) tellBehind() {
	first, err := n.storage.FirstIndex()
	if err != nil {
		n.fail(fmt.Errorf("replica: %w", err))
		return
	}
	var late, well []uint64
	n.rn.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) {
		switch {
		case id == n.cfg.MemberID || !pr.RecentActive:
		case pr.Next < first:
			late = append(late, id)
		case pr.State == tracker.StateReplicate && pr.Match >= first:
			well = append(well, id)
		}
	})
	if len(late) == 0 {
		return
	}
	slices.Sort(late)
	slices.Sort(well)
	for _, id := range late {
		if source, any := n.source(id, well, first-1); source != 0 {
			address := n.roster().record(source).GetAddress()
			n.tell(id, &dlmv1.PeerMessage{Behind: &dlmv1.PeerBehind{Term: n.rn.BasicStatus().GetTerm(), First: first, Source: source, Address: address, Any: any}})
		}
	}
}

// serve queues what a member asks for.
func (n *Node) serve(to uint64, p *dlmv1.PeerPull) {
	if !n.stopped && !n.files.stuck && !n.withholds(to, n.snap.index, p) {
		n.files.source.Ask(n.now, to, p)
	}
}

// serveJob reads pieces for another member.
type serveJob struct{ *catchup.Reading }

func (j serveJob) run(s *wal.Store) error { return j.Run(s) }

func (j serveJob) done(n *Node) {
	if fault := j.Reader.Fault(); fault != nil {
		// A file that has been deleted since the snapshot may be gone, which is no corruption.
		file, ok := fileByID(n.core, fault.File)
		// If the repair takes long, the member gets the intact bytes before it turns to another source.
		if ok && fault.Offset < file.Length && n.files.repairs.Begin(&j.Reader, file, n.now+catchup.Timeout, func() { j.putBack(&n.files) }) {
			return
		}
	}
	n.files.source.Done(j.Reading)
	for _, piece := range j.Pieces {
		// Another snapshot may have become the newest while the job waited.
		if !n.withholds(j.To, piece.Of.GetSnapshot(), piece.Of) {
			n.tell(j.To, &dlmv1.PeerMessage{Piece: piece})
		}
	}
}

func (j serveJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }

func fileByID(c *core.Core, id uint64) (file core.FileRecord, ok bool) {
	c.EachFile(func(r core.FileRecord) {
		if r.ID == id {
			file, ok = r, true
		}
	})
	return file, ok
}
