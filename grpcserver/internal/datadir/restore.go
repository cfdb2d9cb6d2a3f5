package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"dlm/core"
	"dlm/replica/backup"
	"dlm/wal/osfs"
)

// Restore creates a single-member cluster in dir from a backup, and returns its ID and the lowest token
// that it will grant.
func Restore(dir string, owner osfs.Owner, r *backup.Reader, how core.Rebirth, now time.Time) (cluster [16]byte, firstToken uint64, err error) {
	id, err := newIdentity()
	if err != nil {
		return cluster, 0, err
	}
	fsys := owner.FS()
	if err := fsys.MkdirAll(dir); err != nil {
		return cluster, 0, err
	}
	unlock, err := owner.Lock(dir)
	if err != nil {
		return cluster, 0, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	osfs.OverwriteInPlace(dir)
	how.ClusterID, how.WallMillis = id.ClusterID, wallMillis(now)
	target := backup.Target{Rebirth: how, MemberID: id.MemberID}
	c, err := backup.Restore(fsys, dir, r, target, osfs.LockName, osfs.LostAndFound, osfs.SiteName)
	if err != nil {
		return cluster, 0, err
	}
	// Remove the file that binds the directory to a server's --site: the new cluster may start at any.
	if err := os.Remove(filepath.Join(dir, osfs.SiteName)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return cluster, 0, err
	}
	return id.ClusterID, c.LastToken() + 1, owner.Give(dir)
}

// Replace moves the new directory at the path made to dir. The former contents of dir move to the path
// old.
func Replace(made, dir, old string) error {
	if err := exchange(made, dir); err != nil {
		return errors.Join(fmt.Errorf("cannot replace %s with the new cluster: recover into another directory: %w", dir, err), os.RemoveAll(made))
	}
	if err := os.Rename(made, old); err != nil {
		return fmt.Errorf("the new cluster is in %s, but the old state in %s cannot be renamed to %s: %w", dir, made, old, err)
	}
	if err := osfs.New().SyncDir(filepath.Dir(dir)); err != nil {
		return fmt.Errorf("the new cluster is in %s, and the old state is in %s, but a power failure may undo the change: %w", dir, old, err)
	}
	return nil
}
