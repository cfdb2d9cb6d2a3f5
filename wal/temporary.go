package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"dlm/wal/vfs"
)

// A file that has to be whole or not there is written under a temporary name:
//
//	createTemporary --> write --> publish     it has its name, durably
//	                        \---> giveUp      the disk is full: nothing has happened
//
// What a crash leaves under such a name counts for nothing; Open removes it.

// createTemporary makes the file that publish renames to name. A leftover
// from a crash gives way.
func createTemporary(fsys vfs.FS, name string) (vfs.File, error) {
	if err := fsys.Remove(name + temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := fsys.Create(name + temporary)
	return f, fullError(err)
}

// publish syncs a temporary file, gives it its name and makes that durable.
func publish(fsys vfs.FS, dir, from, name string, f vfs.File) error {
	if err := f.Sync(); err != nil {
		return err
	}
	if err := fsys.Rename(from+temporary, name); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// giveUp closes a temporary file that could not be finished. If the disk is
// full it removes the file, and nothing has happened.
func giveUp(fsys vfs.FS, name string, f vfs.File, cause error) error {
	err := f.Close()
	if !errors.Is(cause, vfs.ErrNoSpace) {
		return errors.Join(cause, err)
	}
	if e := fsys.Remove(name + temporary); e != nil && !errors.Is(e, fs.ErrNotExist) {
		err = errors.Join(err, e)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("discarding %s: %w", name+temporary, err), cause)
	}
	return fullError(cause)
}
