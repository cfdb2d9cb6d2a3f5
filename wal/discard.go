package wal

import (
	"errors"
	"io/fs"

	"dlm/wal/vfs"
)

// Large files are removed in steps. A file system takes 20 to 30 ms to free 64 MB, and the log's
// next sync would wait for it. So an obsolete file first gets a temporary name, which recovery
// ignores, and is then truncated step by step. The log's syncs run between the steps.

// maxDiscardStep is the most bytes that one truncation frees.
const maxDiscardStep = 2 << 20

// retire gives an obsolete file a temporary name, which it returns. If the disk is too full for the
// rename, retire removes the file at once and returns "".
func (s *Store) retire(name string) (retired string, err error) { return s.retireAs(name, name) }

// retireAs renames an obsolete file to the given name plus the temporary suffix, and returns the
// result. If the disk is too full for that, it removes the file and returns "".
func (s *Store) retireAs(name, as string) (retired string, err error) {
	err = s.fs.Rename(name, as+temporary)
	if errors.Is(err, vfs.ErrNoSpace) {
		return "", s.fs.Remove(name)
	}
	return as + temporary, err
}

// Discard removes, in steps, the files whose names Cut returned. The call is optional, because Open
// removes any that remain. Either the file goroutine or the log goroutine may call it.
func (s *Store) Discard(retired []string) error {
	if err := s.usable(); err != nil {
		return err
	}
	for _, name := range retired {
		err := shrink(s.fs, name)
		if err == nil || errors.Is(err, vfs.ErrNoSpace) { // some file systems need space to truncate
			err = s.fs.Remove(name)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return s.fail(err)
		}
	}
	return nil
}

// shrink truncates a file step by step, until at most one step remains.
func shrink(fsys vfs.FS, name string) (err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return err
	}
	part := roundUp(max(size/16, 16<<10))
	if size > maxDiscardStep { // each step may cause a TRIM command, which delays the log's writes
		part = maxDiscardStep
	}
	for size -= part; size > 0; size -= part {
		if err := f.Truncate(size); err != nil {
			return err
		}
	}
	return nil
}
