package wal

import (
	"fmt"
	"path"
)

// The incarnation number identifies a start of the server. It is stored in the name of an empty
// file, so that one rename updates it, even on a full disk.
const startPrefix = "start-"

func startName(dir string, number uint64) string {
	return path.Join(dir, fmt.Sprintf("%s%016x", startPrefix, number))
}

// SetStart durably replaces the incarnation number, which Open returns as Recovered.Start. Call it
// before any other use of the store. After any error, including ErrFull, reopen the store.
func (s *Store) SetStart(number uint64) error {
	if err := s.usable(); err != nil {
		return err
	}
	err := s.renameStartFile(number)
	if err == nil {
		err = s.fs.SyncDir(s.dir)
	}
	if err != nil {
		return s.fail(wrapFull(err))
	}
	return nil
}

func (s *Store) renameStartFile(number uint64) error {
	l, err := list(s.fs, s.dir)
	if err != nil {
		return err
	}
	if len(l.starts) == 0 {
		return touch(s.fs, startName(s.dir, number))
	}
	for _, newer := range l.starts[1:] { // several exist if an old backup was copied over the directory
		if err := s.fs.Remove(startName(s.dir, newer)); err != nil {
			return err
		}
	}
	return s.fs.Rename(startName(s.dir, l.starts[0]), startName(s.dir, number))
}
