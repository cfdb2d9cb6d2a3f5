package sim

import (
	"bytes"
	"fmt"

	"dlm/core"
	"dlm/sim/internal/check"
	"dlm/wal"
	"dlm/wal/vfs"
)

// checkFiles compares every file with the appends in the log and with those that clients were told of: what the server
// would serve, and the bytes on the disk, read past the server's code. Damage that was done to them must be refused; then
// it is repaired.
func (s *server) checkFiles() {
	w := s.w
	for _, f := range w.logCheck.Files {
		if f.Died != 0 {
			continue
		}
		w.checked("G5 file")
		rec, ok := s.node.Core().File(f.Name)
		if !ok {
			w.fail("G5", "file %q is missing", f.Name)
			return
		}
		got, err := readAll(s.store, rec)
		for err != nil && s.disks.refused(err) {
			got, err = readAll(s.store, rec)
		}
		if s.disks.spoiled(err) {
			w.count("a file is refused for damage that a recovery met")
			continue
		}
		if err != nil || !bytes.Equal(got, f.Data) {
			w.fail("G5", "file %q is served with %d bytes that are not the %d acknowledged ones: %v", f.Name, len(got), len(f.Data), err)
			return
		}
		got, err = diskFile(s.disk.FS(), f.ID)
		if err != nil {
			w.fail("G5", "file %q: %v", f.Name, err)
			return
		}
		if len(got) < len(f.Data) || !bytes.Equal(got[:len(f.Data)], f.Data) {
			w.fail("G5", "file %q has %d bytes on the disk that are not the %d acknowledged ones", f.Name, len(got), len(f.Data))
			return
		}
		born := f.Born
		if w.logCheck.DeletedAt(f.Name, born) {
			born++ // appends of that entry may be to the former life
		}
		w.acked.Check(reporter{w}, f.Name, born, got[:len(f.Data)])
		w.past.disk(f.Name, got[:len(f.Data)])
	}
}

func readAll(store *wal.Store, r core.FileRecord) ([]byte, error) {
	var all []byte
	for uint64(len(all)) < r.Length {
		got, err := store.ReadFile(r.ID, r.Length, r.TailCRC, uint64(len(all)), check.ReadMost)
		if err != nil {
			return nil, err
		}
		if len(got) == 0 {
			break
		}
		all = append(all, got...)
	}
	return all, nil
}

// diskFile reads a data file. Ids are given in the order in which files came to be.
func diskFile(fsys vfs.FS, id uint64) ([]byte, error) {
	f, err := fsys.Open(dataFileName(id))
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if n, err := f.ReadAt(b, 0); n < len(b) {
		return nil, fmt.Errorf("%d bytes read of %d: %w", n, size, err)
	}
	return b, f.Close()
}
