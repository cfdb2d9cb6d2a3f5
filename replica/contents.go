package replica

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/core"
	"dlm/wal"
)

// Contents is the decoded and validated content of a data directory. Start and offline inspection
// both use it, so they reject the same directories.
type Contents struct {
	// Core is the lock table as of the snapshot; after Replay, as of the end of the log.
	Core    *core.Core
	entries []*raftpb.Entry
	used    bool // the log has a client's request, or the snapshot is later than the initial one
}

// Understand restores the snapshot and validates every log entry, without applying any. It keeps
// the entries encoded, because a busy server's decoded log takes more memory than its lock table.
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
	x.Core, err = core.Restore(rec.Snapshot.Data)
	if err != nil {
		return nil, fmt.Errorf("replica: the snapshot at index %d: %w", rec.Snapshot.Index, err)
	}
	if x.Core.ClusterID() != rec.Identity.ClusterID {
		return nil, fmt.Errorf("replica: the snapshot belongs to cluster %x, but the data directory to cluster %x",
			x.Core.ClusterID(), rec.Identity.ClusterID)
	}
	return x, nil
}

// Replay applies the whole log to Core, as a sole voter does after its start.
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
