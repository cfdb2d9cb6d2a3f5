package machine

import "dlm/wal/vfs"

// wrap returns the file system as the tasks must see it.
func (r *taskRunner) wrap(fs vfs.FS) vfs.FS {
	if !r.cluster.Config.Interleave {
		return fs
	}
	return pausingFS{fs, r}
}

// pausingFS pauses the running task at each operation that modifies the disk.
type pausingFS struct {
	vfs.FS
	tasks *taskRunner
}

func (f pausingFS) Create(name string) (file vfs.File, err error) {
	err = f.tasks.perform("create", name, func() error {
		file, err = f.FS.Create(name)
		return err
	})
	if err != nil {
		return nil, err
	}
	return pausingFile{file, f.tasks, name}, nil
}

func (f pausingFS) FreeInodes(dir string) (uint64, error) { return vfs.FreeInodes(f.FS, dir) }

func (f pausingFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return pausingFile{file, f.tasks, name}, nil
}

func (f pausingFS) Remove(name string) error {
	return f.tasks.perform("remove", name, func() error { return f.FS.Remove(name) })
}

func (f pausingFS) Rename(from, to string) error {
	return f.tasks.perform("rename", from, func() error { return f.FS.Rename(from, to) })
}

func (f pausingFS) SyncDir(dir string) error {
	return f.tasks.perform("syncdir", dir, func() error { return f.FS.SyncDir(dir) })
}

type pausingFile struct {
	vfs.File
	tasks *taskRunner
	name  string // under which it was opened
}

func (f pausingFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.tasks.perform("write", f.name, func() error {
		n, err = f.File.WriteAt(p, off)
		return err
	})
	return n, err
}

func (f pausingFile) Sync() error { return f.tasks.perform("sync", f.name, f.File.Sync) }

// WriteSynced also pauses between the write and the sync, so that a power cut can tear it.
func (f pausingFile) WriteSynced(p []byte, off int64) error {
	if _, err := f.WriteAt(p, off); err != nil {
		return err
	}
	file := f.File.(interface {
		SyncRange(off int64, length int) error
	})
	return f.tasks.perform("sync", f.name, func() error { return file.SyncRange(off, len(p)) })
}

func (f pausingFile) Truncate(size int64) error {
	return f.tasks.perform("truncate", f.name, func() error { return f.File.Truncate(size) })
}

func (f pausingFile) Allocate(size int64) error {
	return f.tasks.perform("truncate", f.name, func() error { return vfs.Allocate(f.File, size) })
}
