package backup

import (
	"errors"
	"io"

	"dlm/core"
	"dlm/wal"
	"dlm/wal/vfs"
)

// Target describes the single-member cluster that a backup is restored to. Its IDs must be new.
type Target struct {
	core.Rebirth
	MemberID uint64
}

// Restore creates a data directory from a backup, and returns its lock table. r must be fresh from
// NewReader. The directory must be missing or empty, apart from the files that the last arguments name.
//
// After any error or crash, a server either finds a complete store or rejects the directory
// (wal.ErrUnfinished). After an error, Restore removes what it has written, if the disk allows.
//
// It returns fs.ErrExist if the directory is not empty, wal.ErrFull, or an error of the Reader or
// of core.Reborn.
func Restore(fsys vfs.FS, dir string, r *Reader, t Target, besides ...string) (*core.Core, error) {
	c, err := core.Reborn(r.State, t.Rebirth)
	if err != nil {
		return nil, err
	}
	w, err := wal.BeginRestore(fsys, dir, besides...)
	if err != nil {
		return nil, err
	}
	if err := fill(w, r, t, c); err != nil {
		return nil, errors.Join(err, w.Abandon())
	}
	return c, nil
}

func fill(w *wal.Restoration, r *Reader, t Target, c *core.Core) error {
	for {
		p, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if err := w.WriteFile(p.File.ID, p.Offset, p.Data); err != nil {
			return err
		}
	}
	return w.Finish(wal.Identity{ClusterID: t.ClusterID, MemberID: t.MemberID}, wal.Snapshot{
		Index: c.Index(), Term: r.Header.Term + 1, Voters: []uint64{t.MemberID}, Data: c.Snapshot(),
	})
}
