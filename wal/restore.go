package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"dlm/wal/vfs"
)

// ErrUnfinished means that a restore into the directory was interrupted. The directory holds no
// usable store, and a server must not treat it as empty either.
var ErrUnfinished = errors.New(
	"wal: a restore into this directory did not finish: remove the directory and restore again")

// restoreMarker is the file that exists during a restore. It is durable before any other file is
// created, and removed after all of them are durable.
const restoreMarker = "restore-unfinished"

// Restoration creates a store from a backup:
//
//	marker, synced | data files ... | synced | first segment | snapshot | marker removed, synced
//
// A crash before the end leaves the marker, and every call that looks for a store then returns
// ErrUnfinished. A power failure may undo the marker's removal, but only before Finish has returned;
// the restore must then be repeated.
type Restoration struct{ s *Store }

// BeginRestore creates the marker. The directory must be missing, or contain only the files that the
// last arguments name. Otherwise the error wraps fs.ErrExist.
func BeginRestore(fsys vfs.FS, dir string, ignore ...string) (*Restoration, error) {
	if err := fsys.MkdirAll(path.Join(dir, filesDir)); err != nil {
		return nil, err
	}
	allowed := map[string]bool{filesDir: true}
	for _, name := range ignore {
		allowed[name] = true
	}
	if err := requireEmpty(fsys, dir, allowed); err != nil {
		return nil, err
	}
	if err := requireEmpty(fsys, path.Join(dir, filesDir), nil); err != nil {
		return nil, err
	}
	f, err := fsys.Create(path.Join(dir, restoreMarker))
	if err != nil {
		return nil, wrapFull(err)
	}
	if err := errors.Join(f.Sync(), f.Close(), fsys.SyncDir(dir)); err != nil {
		return nil, err
	}
	return &Restoration{&Store{fs: fsys, dir: dir, files: newDataFiles(DefaultOpenFiles)}}, nil
}

func requireEmpty(fsys vfs.FS, dir string, allowed map[string]bool) error {
	names, err := fsys.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == restoreMarker {
			return fmt.Errorf("%w: %s", ErrUnfinished, dir)
		}
		if !allowed[name] {
			return fmt.Errorf("wal: %s is not empty: it contains %s: %w", dir, name, fs.ErrExist)
		}
	}
	return nil
}

// WriteFile appends to a data file. offset must be the end of the previous write.
func (r *Restoration) WriteFile(id, offset uint64, data []byte) error {
	return r.s.WriteFile(id, offset, data)
}

// Finish syncs the data files, creates the store and removes the marker.
func (r *Restoration) Finish(id Identity, snap Snapshot) error {
	if err := r.s.SyncFiles(); err != nil {
		return err
	}
	if err := createStore(r.s.fs, r.s.dir, id, snap); err != nil {
		return err
	}
	if err := r.s.fs.Remove(path.Join(r.s.dir, restoreMarker)); err != nil {
		return err
	}
	return r.s.fs.SyncDir(r.s.dir)
}

// Abandon removes the files that the restore created, and the marker last.
func (r *Restoration) Abandon() error {
	fsys, dir := r.s.fs, r.s.dir
	err := r.s.files.closeHandles()
	l, listErr := list(fsys, dir)
	if err = errors.Join(err, listErr); err != nil {
		return err
	}
	removeAll := func(names []string, dir string) error {
		for _, name := range names {
			if err := fsys.Remove(path.Join(dir, name)); err != nil {
				return err
			}
		}
		return fsys.SyncDir(dir)
	}
	names, err := fsys.List(path.Join(dir, filesDir))
	if err != nil {
		return err
	}
	if err := removeAll(names, path.Join(dir, filesDir)); err != nil {
		return err
	}
	created := l.temporaries
	for _, n := range l.snapshots {
		created = append(created, path.Base(snapshotName(dir, n)))
	}
	for _, n := range l.segments {
		created = append(created, path.Base(segmentName(dir, n)))
	}
	if err := removeAll(created, dir); err != nil {
		return err
	}
	return removeAll([]string{restoreMarker}, dir)
}
