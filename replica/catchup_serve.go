package replica

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"

	dlmv1 "dlm/api/dlm/v1"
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
			address := n.record(source).GetAddress()
			n.tell(id, &dlmv1.PeerMessage{Behind: &dlmv1.PeerBehind{Term: n.rn.BasicStatus().GetTerm(), First: first, Source: source, Address: address, Any: any}})
		}
	}
}

// pieceBytes is how much of a snapshot or a file goes into one message.
const pieceBytes = 256 << 10

// serveJob reads a piece for a member that catches up.
type serveJob struct {
	to    uint64
	piece *dlmv1.PeerPiece
}

// serve queues what a member asks for. One piece for each is enough: who asks again has lost the last one.
func (n *Node) serve(to uint64, p *dlmv1.PeerPull) {
	if n.peers.serving[to] || n.stopped || n.files.stuck {
		return
	}
	if n.withholds(to, n.snap.index, p) {
		return
	}
	n.peers.serving[to] = true
	n.peers.servedAt, n.peers.served = n.now, true
	n.files.jobs = append(n.files.jobs, &serveJob{to: to, piece: &dlmv1.PeerPiece{Of: p}})
}

func (j *serveJob) run(s *wal.Store) error {
	p := j.piece
	if id := p.Of.GetFile(); id != 0 {
		read := func(n uint64) ([]byte, error) {
			return s.ReadFile(id, p.Of.GetLength(), p.Of.GetTailCrc(), p.Of.GetOffset(), n)
		}
		data, err := read(pieceBytes)
		// Damage here is no reason to stop: another member may have these bytes whole. What comes before them is good.
		damage := (*wal.DamageError)(nil)
		if errors.As(err, &damage) && damage.Offset > int64(p.Of.GetOffset()) {
			data, err = read(uint64(damage.Offset) - p.Of.GetOffset())
		}
		if errors.As(err, &damage) {
			p.Gone = true
			return nil
		}
		p.Data = data
		return err
	}
	data, at, size, ok, err := s.ReadSnapshot(p.Of.GetSnapshot(), int64(p.Of.GetOffset()), pieceBytes)
	if damage := (*wal.DamageError)(nil); errors.As(err, &damage) {
		ok, err = false, nil
	}
	if err != nil {
		return err
	}
	p.Gone = !ok || at < p.Of.GetLeast()
	if !p.Gone {
		p.Of.Snapshot, p.Data, p.Size = at, data, uint64(size)
	}
	return nil
}

func (j *serveJob) done(n *Node) {
	delete(n.peers.serving, j.to)
	// Another snapshot may have become the newest while the job waited.
	if n.withholds(j.to, j.piece.Of.GetSnapshot(), j.piece.Of) {
		return
	}
	n.tell(j.to, &dlmv1.PeerMessage{Piece: j.piece})
}

func (j *serveJob) putBack(f *fileSide) { f.jobs = append(f.jobs, j) }

// servesSnapshot says whether a member is pulling the newest snapshot. The next one then waits, but not until the log is much too long.
func (n *Node) servesSnapshot() bool {
	return n.peers.served && n.now < n.peers.servedAt+2*time.Second && n.snap.since.replay < 4*n.cfg.SnapshotBytes
}
