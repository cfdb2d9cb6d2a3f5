package wal

import (
	"errors"
	"fmt"
	"io/fs"

	"dlm/wal/vfs"
)

// A file that must appear atomically is written under a temporary name:
//
//	createTemporary --> write --> publish           the file is durable under its final name
//	                        \---> abortTemporary    a write failed
//
// Open ignores and removes the temporary files that a crash leaves.

// createTemporary creates the temporary file for name, replacing any leftover from a crash.
func createTemporary(fsys vfs.FS, name string) (vfs.File, error) {
	if err := fsys.Remove(name + temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := fsys.Create(name + temporary)
	return f, wrapFull(err)
}

// publish syncs f, the temporary file for from, and durably renames it to name.
func publish(fsys vfs.FS, dir, from, name string, f vfs.File) error {
	if err := f.Sync(); err != nil {
		return err
	}
	if err := fsys.Rename(from+temporary, name); err != nil {
		return err
	}
	return fsys.SyncDir(dir)
}

// abortTemporary closes a temporary file after a failure. If the cause is a full disk, it also
// removes the file and returns ErrFull, so the operation has had no effect.
func abortTemporary(fsys vfs.FS, name string, f vfs.File, cause error) error {
	err := f.Close()
	if !errors.Is(wrapFull(cause), ErrFull) {
		return errors.Join(cause, err)
	}
	if e := fsys.Remove(name + temporary); e != nil && !errors.Is(e, fs.ErrNotExist) {
		err = errors.Join(err, e)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("discarding %s: %w", name+temporary, err), cause)
	}
	return wrapFull(cause)
}
