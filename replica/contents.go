package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/core"
	"dlm/wal"
)

// Contents are what a data directory held, understood. Start begins with them, and so does whoever only looks at a directory:
// what one refuses the other refuses.
type Contents struct {
	// Core is the lock table as of the snapshot; after Replay, as of the end of the log.
	Core    *core.Core
	entries []*raftpb.Entry
	used    bool // the log has a client's request, or the snapshot is not a new cluster's
}

// Understand reads the entries and the snapshot, and refuses what this version does not know before anything is applied. It keeps
// the entries as they are: decoded, the log of a busy server takes more memory than its lock table.
func Understand(rec *wal.Recovered) (*Contents, error) {
	x := &Contents{entries: rec.Entries, used: rec.Snapshot.Index > 1}
	for _, e := range rec.Entries {
		b, err := DecodeEntry(e)
		if err != nil {
			return nil, err
		}
		x.used = x.used || len(b.GetRequests()) > 0
	}
	var err error
	if x.Core, err = core.Restore(rec.Snapshot.Data); err != nil {
		return nil, fmt.Errorf("replica: the snapshot at index %d: %w", rec.Snapshot.Index, err)
	}
	if x.Core.ClusterID() != rec.Identity.ClusterID {
		return nil, fmt.Errorf("replica: the snapshot belongs to cluster %x, but the data directory to cluster %x", x.Core.ClusterID(), rec.Identity.ClusterID)
	}
	return x, nil
}

// Replay applies the log to Core, all of it, as a lone voter does after its start.
func (x *Contents) Replay() error { return x.replay(func(core.Output) {}) }

func (x *Contents) replay(see func(core.Output)) error {
	for _, e := range x.entries {
		b, err := parseEntry(e)
		if err != nil {
			return err
		}
		if b != nil {
			see(x.Core.Replay(e.GetIndex(), b))
		}
	}
	x.entries = nil
	return nil
}
