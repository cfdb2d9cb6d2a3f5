package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"dlm/wal/vfs"
)

// A deleted file normally stays on disk until a snapshot no longer lists it (CollectFiles). On a full
// disk that snapshot may need the file's space first. RemoveDeleted therefore removes such files
// early, and leaves the marker removed-INDEX. The marker says that files which were deleted by that
// log index may be missing. It lapses once the snapshot has reached the index.
//
// The marker is an empty file. It is made by renaming one of the deleted files, so it needs neither
// bytes nor an inode.
const removedPrefix = "removed-"

func removedName(dir string, index uint64) string {
	return path.Join(dir, fmt.Sprintf("%s%016x", removedPrefix, index))
}

// earlyRemoval is the state of the files that were removed ahead of the snapshot.
type earlyRemoval struct {
	marker  uint64          // the marker's index; 0 = there is none
	missing map[uint64]bool // the snapshot's files that RecoverFile has not found

	// The latest arguments of RemoveDeleted in this run:
	index, limit uint64
	live         func(id uint64) bool
}

// covers reports whether a file is gone for good, so that writes to it are skipped.
func (e *earlyRemoval) covers(id uint64) bool {
	return e.missing[id] || id < e.limit && !e.live(id)
}

// RemoveDeleted removes every file whose ID is less than limit and for which live returns false,
// although the durable snapshot may list it. Those files must have been deleted by committed log
// entries up to the given index. Later writes to them are skipped, also after a restart, until the
// snapshot has reached that index. The caller must not serve reads before it has applied that entry.
func (s *Store) RemoveDeleted(index, limit uint64, live func(id uint64) bool) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.removeDeleted(index, limit, live); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) removeDeleted(index, limit uint64, live func(id uint64) bool) error {
	e := &s.files.early
	if index < e.index {
		return nil // the earlier call has covered all of these files
	}
	names, err := s.deletedFiles(limit, live)
	if err != nil {
		return err
	}
	if index > s.snapIndex.Load() {
		if err := s.raiseMarker(index, names); err != nil {
			return wrapFull(err)
		}
		e.index, e.limit, e.live = index, limit, live
	}
	return s.removeFiles(names)
}

// raiseMarker durably moves the marker to at least index. If there is no marker yet, it renames one of
// the deleted files to make one.
func (s *Store) raiseMarker(index uint64, deleted []string) (err error) {
	e := &s.files.early
	index = max(index, e.marker)
	name := removedName(s.dir, index)
	switch {
	case e.marker == index: // after a crash, it may be neither durable nor empty yet
	case e.marker != 0:
		err = s.fs.Rename(removedName(s.dir, e.marker), name)
	case len(deleted) > 0:
		err = s.fs.Rename(path.Join(s.dir, filesDir, deleted[0]), name)
	default:
		err = touch(s.fs, name)
	}
	if err != nil {
		return err
	}
	e.marker = index
	if err := errors.Join(s.fs.SyncDir(s.dir), s.fs.SyncDir(path.Join(s.dir, filesDir))); err != nil {
		return err
	}
	return emptyFile(s.fs, name)
}

// touch creates an empty file.
func touch(fsys vfs.FS, name string) error {
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	return f.Close()
}

// emptyFile frees a file's bytes, unless the file system needs space for that.
func emptyFile(fsys vfs.FS, name string) error {
	f, err := fsys.Open(name)
	if err != nil {
		return err
	}
	if err = f.Truncate(0); err == nil {
		err = f.Sync()
	} else if errors.Is(err, vfs.ErrNoSpace) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// RemovedEarly reports whether a file of the durable snapshot is missing because it was deleted later.
func (s *Store) RemovedEarly(id uint64) bool {
	return s.files.early.marker > s.snapIndex.Load() && FileMissing(s.fs, s.dir, id)
}

// FileMissing reports whether a data file or its sidecar does not exist.
func FileMissing(fsys vfs.FS, dir string, id uint64) bool {
	return slices.ContainsFunc([]string{"", sidecarSuffix}, func(suffix string) bool {
		f, err := fsys.Open(fileName(dir, id) + suffix)
		if err == nil {
			_ = f.Close()
		}
		return errors.Is(err, fs.ErrNotExist)
	})
}

// CollectFiles removes every file whose ID is less than limit and for which live returns false. The
// durable snapshot must no longer depend on those files.
func (s *Store) CollectFiles(limit uint64, live func(id uint64) bool) error {
	if err := s.usable(); err != nil {
		return err
	}
	names, err := s.deletedFiles(limit, live)
	if err == nil {
		err = s.removeFiles(names)
	}
	if err == nil {
		err = s.dropLapsedMarker(live)
	}
	if err != nil {
		return s.fail(err)
	}
	return nil
}

// dropLapsedMarker removes the marker once the snapshot has reached it. A missing file that is still
// live then was not deleted, but lost.
func (s *Store) dropLapsedMarker(live func(id uint64) bool) error {
	e := s.files.early
	if e.marker == 0 || e.marker > s.snapIndex.Load() {
		return nil
	}
	for _, id := range sortedKeys(e.missing) {
		if live(id) {
			return s.openError(id, fs.ErrNotExist)
		}
	}
	s.files.early = earlyRemoval{}
	return s.fs.Remove(removedName(s.dir, e.marker))
}

// fileID returns the ID in the name of a data file, a sidecar or a sidecar's temporary file.
func fileID(name string) (id uint64, ok bool) {
	stem, _, _ := strings.Cut(name, ".")
	return parseHex(stem, "")
}

// deletedFiles returns the names in the directory of data files that belong to deleted ones.
func (s *Store) deletedFiles(limit uint64, live func(id uint64) bool) ([]string, error) {
	names, err := s.fs.List(path.Join(s.dir, filesDir))
	return slices.DeleteFunc(names, func(name string) bool {
		id, ok := fileID(name)
		return !ok || id >= limit || live(id)
	}), err
}

// removeFiles removes files durably. One that a power failure brought back would take space that has
// been used since, and could be shorter than a later snapshot says.
func (s *Store) removeFiles(names []string) error {
	if len(names) == 0 {
		return nil
	}
	v := &s.files
	for _, name := range names {
		id, _ := fileID(name)
		if o := v.open[id]; o != nil {
			delete(v.open, id)
			if err := o.close(); err != nil {
				return err
			}
		}
		v.forget(id)
		err := s.fs.Remove(path.Join(s.dir, filesDir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) { // one may have become the marker
			return err
		}
	}
	return s.fs.SyncDir(path.Join(s.dir, filesDir))
}
