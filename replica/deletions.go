package replica

import (
	"slices"
	"time"

	"dlm/replica/internal/checkpoint"
)

// A deleted data file stays on the disk, and in every download, until a snapshot omits it. So a
// deletion causes a snapshot: soon if a disk is short of space, and otherwise after a pause.

// longestDeletionRest bounds the pause after a slow snapshot, whose time may include a wait for a quorum.
const longestDeletionRest = 45 * time.Second

// deletionsDueAt returns when the pause after the last snapshot or checkpoint ends. ok is false during
// a backup, because a snapshot would have to keep the backup's files.
func (n *Node) deletionsDueAt() (at time.Duration, ok bool) {
	checkpointAt, _ := n.checkpoints.Last()
	pause := max(checkpoint.DeletionPause, min(10*n.snap.took, n.snap.took+longestDeletionRest))
	return max(n.snap.began, checkpointAt) + pause, n.backups.running == nil
}

func (n *Node) deletionsDue() bool {
	at, ok := n.deletionsDueAt()
	return ok && n.now >= at
}

// checkpointFreesFiles reports whether a checkpoint is due because files were deleted since the last one.
func (n *Node) checkpointFreesFiles() bool {
	lastAt, deletedThen := n.checkpoints.Last()
	if n.core.DeletedFiles() == deletedThen {
		return false
	}
	if n.deletionsDue() && !n.checkpoints.SparesDownload(n.now) {
		return true
	}
	return n.rested(lastAt) && n.anyMemberShort()
}

// anyMemberShort reports whether this member or another is short of disk space.
func (n *Node) anyMemberShort() bool {
	short := func(id uint64) bool {
		r, current := n.currentReport(id)
		return current && r.GetDiskLevel() != uint64(DiskOK)
	}
	return n.space.Short() || slices.ContainsFunc(sortedKeys(n.members.reports.received), short)
}

// keepsDeletedFiles reports whether this node must take a snapshot of its own to remove deleted files.
// In a cluster, that is so only if it has missed the checkpoint that followed the deletion.
func (n *Node) keepsDeletedFiles() bool {
	deleted := n.core.DeletedFiles()
	if n.hasPeers {
		_, deleted = n.checkpoints.Last()
	}
	return deleted > n.snap.deletedFiles
}

// freesFiles reports whether a snapshot without a checkpoint is due because of deleted files.
func (n *Node) freesFiles() bool {
	if !n.keepsDeletedFiles() {
		return false
	}
	return n.deletionsDue() || n.space.Short() && n.rested(n.snap.began)
}
