package wal

import (
	"testing"

	"dlm/wal/vfs"
)

// burdenFS notes the most bytes that a file had unsynced when a sync began or it was closed.
type burdenFS struct {
	vfs.FS
	most *int
}

func (f burdenFS) Create(name string) (vfs.File, error) {
	file, err := f.FS.Create(name)
	return &burdenFile{File: file, most: f.most}, err
}

func (f burdenFS) Open(name string) (vfs.File, error) {
	file, err := f.FS.Open(name)
	return &burdenFile{File: file, most: f.most}, err
}

type burdenFile struct {
	vfs.File
	unsynced int
	most     *int
}

func (f *burdenFile) WriteAt(p []byte, off int64) (int, error) {
	f.unsynced += len(p)
	*f.most = max(*f.most, f.unsynced)
	return f.File.WriteAt(p, off)
}

func (f *burdenFile) Sync() error {
	f.unsynced = 0
	return f.File.Sync()
}

// The file goroutine syncs often, so the log's syncs never queue behind much data.
func TestUnsyncedBytesAreBounded(t *testing.T) {
	const piece = 64 << 10
	big := make([]byte, 16*piece)
	for name, write := range map[string]func(s *Store) error{
		"the next segment": func(s *Store) error {
			s.segmentBytes = 16 * int64(len(big))
			for done := false; !done; {
				var err error
				if done, err = s.PrepareSegment(); err != nil {
					return err
				}
			}
			return nil
		},
		"a snapshot": func(s *Store) error {
			if err := s.BeginSnapshot(Snapshot{Index: 1, Term: 1, Voters: []uint64{1}}); err != nil {
				return err
			}
			for from := 0; from < len(big); from += piece {
				if err := s.WriteSnapshot(big[from : from+piece]); err != nil {
					return err
				}
			}
			return s.FinishSnapshot()
		},
		"a data file": func(s *Store) error {
			for from := 0; from < len(big); from += piece {
				if err := s.WriteFile(7, uint64(from), big[from:from+piece]); err != nil {
					return err
				}
			}
			return s.SyncFiles()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, most := started(t), 0
			w.store.fs = burdenFS{w.store.fs, &most}
			if err := write(w.store); err != nil {
				t.Fatal(err)
			}
			if most < piece || most >= maxUnsyncedBytes+piece {
				t.Errorf("%d bytes waited for a sync, and at most %d may", most, maxUnsyncedBytes+piece)
			}
		})
	}
}
