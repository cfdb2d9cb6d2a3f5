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

const (
	setAsidePrefix = "set-aside-"
	setAsideMarker = ".unfinished"
)

// ErrSettingAside says that SetAside was interrupted. The directory holds part of a store, and must
// not be taken for an empty one.
var ErrSettingAside = errors.New(
	"wal: moving the old data aside was interrupted: start the server with --join and --rejoin to finish it")

// SetAside moves the store and its FENCED file into a new subdirectory of dir, whose path it returns.
// It deletes nothing, and dir may be a mount point. The store must be closed.
//
// It creates the marker set-aside-N.unfinished, moves the files into set-aside-N, and removes the
// marker. It syncs after each step.
//
// After a crash in between, every call that looks for a store returns ErrSettingAside, and the next
// SetAside finishes the move.
func SetAside(fsys vfs.FS, dir string) (string, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return "", err
	}
	to, err := beginSetAside(fsys, dir, names)
	if err != nil {
		return "", err
	}
	files, err := fsys.List(path.Join(dir, filesDir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if err := move(fsys, path.Join(dir, filesDir), path.Join(to, filesDir), files); err != nil {
		return "", err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !isStoreFile(name) })
	if err := move(fsys, dir, to, names); err != nil {
		return "", err
	}
	if err := fsys.Remove(to + setAsideMarker); err != nil {
		return "", err
	}
	return to, fsys.SyncDir(dir)
}

// beginSetAside returns the subdirectory of an interrupted move, or marks a new one.
func beginSetAside(fsys vfs.FS, dir string, names []string) (string, error) {
	if i := slices.IndexFunc(names, isSetAsideMarker); i >= 0 {
		return path.Join(dir, strings.TrimSuffix(names[i], setAsideMarker)), fsys.SyncDir(dir)
	}
	number := 1
	for slices.Contains(names, fmt.Sprint(setAsidePrefix, number)) {
		number++
	}
	to := path.Join(dir, fmt.Sprint(setAsidePrefix, number))
	f, err := fsys.Create(to + setAsideMarker)
	if err != nil {
		return "", wrapFull(err)
	}
	return to, errors.Join(f.Close(), fsys.SyncDir(dir))
}

func isSetAsideMarker(name string) bool {
	return strings.HasPrefix(name, setAsidePrefix) && strings.HasSuffix(name, setAsideMarker)
}

// isStoreFile reports whether a file in a store's directory belongs to the store.
func isStoreFile(name string) bool {
	for _, prefix := range []string{segmentPrefix, snapshotPrefix, startPrefix, removedPrefix} {
		if _, ok := parseHex(name, prefix); ok {
			return true
		}
	}
	return name == FenceName || strings.HasSuffix(name, temporary)
}

func move(fsys vfs.FS, from, to string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	if err := fsys.MkdirAll(to); err != nil {
		return err
	}
	for _, name := range names {
		if err := fsys.Rename(path.Join(from, name), path.Join(to, name)); err != nil {
			return err
		}
	}
	return errors.Join(fsys.SyncDir(to), fsys.SyncDir(from))
}

// WasUsed reports whether dir holds a store, the remains of one, or one that was set aside.
func WasUsed(fsys vfs.FS, dir string) bool {
	names, _ := fsys.List(dir) // Open reports a directory that cannot be read
	return slices.ContainsFunc(names, func(name string) bool {
		_, segment := parseHex(name, segmentPrefix)
		_, snapshot := parseHex(name, snapshotPrefix)
		return segment || snapshot || strings.HasPrefix(name, setAsidePrefix)
	})
}
