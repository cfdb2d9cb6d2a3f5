package replica

import (
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/internal/memberid"
	"dlm/replica/internal/checkpoint"
	"dlm/replica/internal/commitprobe"
	"dlm/replica/internal/divergence"
	"dlm/replica/internal/failure"
	"dlm/replica/internal/filequeue"
	"dlm/replica/internal/frontend"
	"dlm/replica/internal/rollback"
	"dlm/replica/internal/space"
	"dlm/wal"
)

// InitialSnapshot returns the state of a new cluster, at index 1 and term 1. All of its first
// voters start from the same one.
func InitialSnapshot(cfg core.Config, voters ...uint64) (wal.Snapshot, error) {
	c, err := core.New(cfg)
	if err != nil {
		return wal.Snapshot{}, err
	}
	return wal.Snapshot{Index: 1, Term: 1, Voters: voters, Data: c.Snapshot()}, nil
}

// Start returns a node with the state that wal.Open has recovered. It rejects a log that it does
// not understand before it applies any entry.
func Start(cfg Config, rec *wal.Recovered, now time.Duration) (*Node, error) {
	cfg = cfg.withDefaults()
	if cfg.MemberID != rec.Identity.MemberID {
		return nil, fmt.Errorf("replica: the data directory belongs to member %s, not %s",
			memberid.Format(rec.Identity.MemberID), memberid.Format(cfg.MemberID))
	}
	contents, err := Understand(rec)
	if err != nil {
		return nil, err
	}
	c := contents.Core
	storage, err := loadStorage(rec, cfg.MemberID)
	if err != nil {
		return nil, err
	}
	rn, err := raft.NewRawNode(&raft.Config{
		ID:                        cfg.MemberID,
		ElectionTick:              failure.ElectionTicks,
		HeartbeatTick:             1,
		Storage:                   snapshotlessStorage{storage},
		Applied:                   rec.Snapshot.Index,
		AsyncStorageWrites:        true,
		MaxSizePerMsg:             min(maxAppendMessage, cfg.InflightBytes/2),
		MaxCommittedSizePerReady:  64 << 20,
		MaxInflightMsgs:           256,
		MaxInflightBytes:          cfg.InflightBytes,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
		StepDownOnRemoval:         true,
		Logger:                    quietLogger{},
	})
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	n := &Node{
		cfg:          cfg,
		core:         c,
		rn:           rn,
		storage:      storage,
		now:          now,
		writeVersion: cfg.BatchVersion,
		applied:      rec.Snapshot.Index,
		appliedTerm:  rec.Snapshot.Term,
		compacted:    rec.Snapshot.Index,
		recovered:    slices.Clone(contents.entries),
		used:         contents.used,
		detector:     failure.New(cfg.MemberID, cfg.Tick, now),
		digests:      divergence.New(cfg.MemberID, cfg.checkpointsPerInterval()),
	}
	n.front = frontend.New(frontend.Config{
		EntryBytes:      cfg.EntryBytes,
		Operator:        cfg.Operator,
		MaxPending:      cfg.MaxPending,
		MaxPendingBytes: cfg.MaxPendingBytes,
		ReadSlice:       cfg.ReadSlice,
		ReadWindow:      cfg.ReadWindow,
		MaxWait:         cfg.MaxWait,
		KeepAliveDelay:  cfg.KeepAliveDelay,
	}, c, frontendHost{n})
	n.files = filequeue.New(c, rec.RemovedAt, cfg.ObserveRepair)
	n.space = space.New(space.Config{
		ReserveBytes:    cfg.ReserveBytes,
		LogReserveBytes: cfg.LogReserveBytes,
		SpaceRetry:      cfg.SpaceRetry,
	}, n.files)
	n.space.Compact(rec.Snapshot.Index)
	n.log.hard, n.log.written = rec.HardState, rec.HardState
	n.log.synced = rec.Snapshot.Index
	if k := len(rec.Entries); k > 0 {
		n.log.synced = rec.Entries[k-1].GetIndex()
	}
	n.log.last, n.log.lastConfChange = n.log.synced, n.log.synced
	n.recoveredTo = n.log.last
	n.rollback = rollback.NewGuard(rollback.Config{
		Self: cfg.MemberID, Core: c, Log: storage, Recovered: n.recoveredTo,
		WallMillis: cfg.WallMillis, Warn: cfg.ObserveRollback,
	}, rollbackHost{n})
	n.probes = commitprobe.Relay{
		Self: cfg.MemberID, Log: storage, AppendBytes: maxAppendMessage,
		Monitor: &n.members.monitor, Send: n.sendProbe,
	}
	n.members.successors = map[uint64]uint64{}
	n.members.joining, n.members.leaving = map[uint64]*dlmv1.Member{}, map[uint64]bool{}
	n.members.addedAt = map[uint64]time.Duration{}
	n.setConf(rec.Snapshot.ConfState())
	if err := n.initIncarnation(rec); err != nil {
		return nil, err
	}
	n.snap.index, n.snap.size = rec.Snapshot.Index, uint64(len(rec.Snapshot.Data))
	n.snap.since.markers = uint64(max(rec.Report.Frames-rec.Report.Entries-rec.Report.Overwritten, 0))
	n.retention.beganAt = now
	n.checkpoints = checkpoint.New(now, cfg.CompareEvery, reportEvery)
	n.snap.deletedFiles = c.DeletedFiles()
	if opened := rec.Opened; opened != (wal.Opened{}) {
		opened.Space.Files, opened.Space.FileBytes = c.FileTotals() // the store has yet to recover them
		n.space.Record(n.demand(), opened.Space, false)
		n.recordCut(opened.NextCut, opened.CanCut)
	} else {
		n.space.Update(n.demand())
	}
	return n, nil
}

// Started reports whether the node has done all that it can after Start without other members. A
// member of a cluster does not wait for disk space, because it may need the others to free some.
// Nor does it wait for the log's next segment.
func (n *Node) Started() bool {
	awaitsSpace := n.log.full || n.files.Full()
	onlyPreallocates := n.files.RunsOnly(space.IsSegmentJob) && n.idleBesideFileTask()
	return n.leading || n.Idle() || onlyPreallocates || awaitsSpace && !isSoleVoter(n.members.conf, n.cfg.MemberID)
}

// loadStorage returns Raft's in-memory copy of the recovered log.
func loadStorage(rec *wal.Recovered, id uint64) (*raft.MemoryStorage, error) {
	storage := raft.NewMemoryStorage()
	snap := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		Index:     new(rec.Snapshot.Index),
		Term:      new(rec.Snapshot.Term),
		ConfState: rec.Snapshot.ConfState(),
	}}
	if err := storage.ApplySnapshot(snap); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if rec.HardState != nil {
		commit, err := committedBySoleVoter(rec.Snapshot.ConfState(), id, rec.Entries)
		if err != nil {
			return nil, err
		}
		hard := proto.CloneOf(rec.HardState)
		hard.Commit = new(max(commit, hard.GetCommit()))
		if err := storage.SetHardState(hard); err != nil {
			return nil, fmt.Errorf("replica: %w", err)
		}
	}
	if err := storage.Append(rec.Entries); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	return storage, nil
}

// committedBySoleVoter returns the index of the last membership change that is committed just
// because this member, as the only voter, has it on disk. It returns 0 if there is none.
//
// The stored commit index may be older than such a change. If the change added voters, they may
// have elected a leader since, so the member must not restart as a sole voter and elect itself.
// Other entries can wait for the next leader to commit them.
func committedBySoleVoter(conf *raftpb.ConfState, id uint64, entries []*raftpb.Entry) (uint64, error) {
	if !isSoleVoter(conf, id) {
		return 0, nil
	}
	commit := uint64(0)
	for _, e := range entries {
		if e.GetType() != raftpb.EntryType_EntryConfChangeV2 {
			continue
		}
		change, err := confChangeOf(e)
		if err != nil {
			return 0, err
		}
		commit = e.GetIndex()
		for _, c := range change.GetChanges() {
			if c.GetType() == raftpb.ConfChangeType_ConfChangeAddNode && c.GetNodeId() != id {
				return commit, nil // later entries need the new voter too
			}
		}
	}
	return commit, nil
}
