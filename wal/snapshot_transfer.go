package wal

import "errors"

// ReadSnapshot reads up to n raw bytes of the newest snapshot file, for transfer to another member.
// It also returns the snapshot's index (at) and the file's size. ok is false if the snapshot at
// index has been replaced; index 0 accepts any. The receiver passes the complete file to
// DecodeSnapshot.
func (s *Store) ReadSnapshot(index uint64, offset, n int64) (data []byte, at uint64, size int64, ok bool, err error) {
	if err := s.usable(); err != nil {
		return nil, 0, 0, false, err
	}
	newest := s.snapIndex.Load()
	if index != 0 && index != newest {
		return nil, 0, 0, false, nil
	}
	name := snapshotName(s.dir, newest)
	f, err := s.fs.Open(name)
	if err != nil {
		return nil, 0, 0, false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if size, err = f.Size(); err != nil {
		return nil, 0, 0, false, err
	}
	if offset >= size {
		return nil, newest, size, true, nil
	}
	data = make([]byte, min(n, size-offset))
	if err := readFull(f, data, offset); err != nil {
		return nil, 0, 0, false, unreadable(name, offset, err)
	}
	return data, newest, size, true, nil
}

// DecodeSnapshot verifies and decodes a snapshot file from another member. The checksum covers all
// of it.
func DecodeSnapshot(b []byte) (Identity, Snapshot, error) {
	return decodeSnapshot("the snapshot from another member", b)
}
