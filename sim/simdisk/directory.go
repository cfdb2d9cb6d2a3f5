package simdisk

import (
	"io/fs"
	"maps"
	"path"
	"slices"

	"dlm/wal/vfs"
)

// directory holds the visible file names, the durable ones, and the changes between the two.
type directory struct {
	names   map[string]*inode
	durable map[string]*inode
	pending []dirChange // applying these to durable gives names
}

// dirChange sets up to two names at once; a nil file removes the name.
type dirChange []dirEntry

type dirEntry struct {
	name string
	file *inode
}

func newDirectory() *directory {
	return &directory{names: map[string]*inode{}, durable: map[string]*inode{}}
}

func (c dirChange) apply(names map[string]*inode) {
	for _, e := range c {
		if e.file == nil {
			delete(names, e.name)
		} else {
			names[e.name] = e.file
		}
	}
}

func (r *directory) change(entries ...dirEntry) {
	c := dirChange(entries)
	c.apply(r.names)
	r.pending = append(r.pending, c)
}

func (r *directory) sync() {
	for _, c := range r.pending {
		c.apply(r.durable)
	}
	r.pending = nil
}

func (c dirChange) isRemoval() bool { return len(c) == 1 && c[0].file == nil }

// removedBytes returns the size of the files that only the durable names still refer to.
func (r *directory) removedBytes() (n int64) {
	for _, name := range sortedKeys(r.durable) {
		if r.names[name] == nil {
			n += allocatedBytes(len(r.durable[name].cache))
		}
	}
	return n
}

func (r *directory) powerCut(keep func() bool, keepRemovals bool) {
	for _, c := range r.pending {
		if keep() || keepRemovals && c.isRemoval() {
			c.apply(r.durable)
		}
	}
	r.pending = nil
	r.names = maps.Clone(r.durable)
}

// fileSystem is vfs.FS on a Disk.
type fileSystem struct{ d *Disk }

func (f fileSystem) MkdirAll(dir string) error {
	dir = path.Clean(dir)
	if f.d.dirs[dir] != nil {
		return f.d.beginRead()
	}
	if err := f.d.beginMutation("mkdir", dir, nil); err != nil {
		return err
	}
	for f.d.dirs[dir] == nil {
		f.d.dirs[dir] = newDirectory()
		dir = path.Dir(dir)
	}
	return nil
}

func (f fileSystem) Create(name string) (vfs.File, error) {
	if err := f.d.beginMutation("create", name, nil); err != nil {
		return nil, err
	}
	dir, err := f.d.directory("create", path.Dir(name))
	if err != nil {
		return nil, err
	}
	if dir.names[path.Base(name)] != nil {
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	if f.d.Free() == 0 || f.d.freeInodes() == 0 {
		return nil, noSpace("create")
	}
	n := &inode{}
	h, err := f.d.handle(n)
	if err != nil {
		return nil, err
	}
	dir.change(dirEntry{path.Base(name), n})
	f.d.notify("create", name)
	return h, nil
}

func (f fileSystem) Open(name string) (vfs.File, error) {
	if err := f.d.beginRead(); err != nil {
		return nil, err
	}
	n, err := f.d.find("open", name)
	if err != nil {
		return nil, err
	}
	return f.d.handle(n)
}

func (f fileSystem) Remove(name string) error {
	if err := f.d.beginMutation("remove", name, nil); err != nil {
		return err
	}
	if _, err := f.d.find("remove", name); err != nil {
		return err
	}
	f.d.dirs[path.Clean(path.Dir(name))].change(dirEntry{path.Base(name), nil})
	f.d.notify("remove", name)
	return nil
}

func (f fileSystem) Rename(from, to string) error {
	if err := f.d.beginMutation("rename", to, nil); err != nil {
		return err
	}
	n, err := f.d.find("rename", from)
	if err != nil {
		return err
	}
	if path.Dir(from) != path.Dir(to) {
		return f.move(n, from, to)
	}
	f.d.dirs[path.Clean(path.Dir(from))].change(dirEntry{path.Base(from), nil}, dirEntry{path.Base(to), n})
	f.d.notify("rename", to)
	return nil
}

// move renames between directories. A power cut treats each directory by itself and could lose the
// file, which no journal does, so the move is durable at once.
func (f fileSystem) move(n *inode, from, to string) error {
	target, err := f.d.directory("rename", path.Dir(to))
	if err != nil {
		return err
	}
	source := f.d.dirs[path.Clean(path.Dir(from))]
	source.change(dirEntry{path.Base(from), nil})
	target.change(dirEntry{path.Base(to), n})
	source.sync()
	target.sync()
	f.d.notify("rename", to)
	return nil
}

func (f fileSystem) List(dir string) ([]string, error) {
	if err := f.d.beginRead(); err != nil {
		return nil, err
	}
	r, err := f.d.directory("list", dir)
	if err != nil {
		return nil, err
	}
	names := sortedKeys(r.names)
	dir = path.Clean(dir)
	for _, sub := range sortedKeys(f.d.dirs) {
		if sub != dir && path.Dir(sub) == dir {
			names = append(names, path.Base(sub))
		}
	}
	slices.Sort(names)
	return names, nil
}

func (f fileSystem) Free(string) (uint64, error) {
	if err := f.d.beginRead(); err != nil {
		return 0, err
	}
	return uint64(f.d.Free()), nil
}

func (f fileSystem) FreeInodes(string) (uint64, error) {
	return uint64(f.d.freeInodes()), f.d.beginRead()
}

func (f fileSystem) SyncDir(dir string) error {
	if err := f.d.beginMutation("syncdir", dir, nil); err != nil {
		return err
	}
	r, err := f.d.directory("sync", dir)
	if err != nil {
		return err
	}
	if countDown(&f.d.failSync) {
		return ErrInjected
	}
	r.sync()
	f.d.notify("syncdir", dir)
	return nil
}
