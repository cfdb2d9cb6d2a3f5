package fencing

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
)

// ReadFile reads a local file, fenced by token. It stores the token even if the file does not exist.
func ReadFile(path string, token uint64) (data []byte, err error) {
	err = fenced(path, token, func() error {
		data, err = os.ReadFile(path)
		return err
	})
	return data, err
}

// WriteFile replaces the content of a local file, fenced by token.
func WriteFile(path string, token uint64, data []byte) error {
	return fenced(path, token, func() error { return replace(path, data) })
}

// fenced stores the highest token in path.fence, and calls access with an flock on that file. On a
// network file system flock is not enough: let one process own the file, and protect it as an HTTP
// resource.
func fenced(path string, token uint64, access func() error) error {
	fence, err := os.OpenFile(path+".fence", os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer fence.Close() // releases the flock
	if err := syscall.Flock(int(fence.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	var seen [8]byte
	if _, err := fence.ReadAt(seen[:], 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if seen := binary.BigEndian.Uint64(seen[:]); token < seen {
		return &StaleError{Token: token, Seen: seen}
	}
	// Sync the token before the access, so that older tokens are rejected even after a crash.
	binary.BigEndian.PutUint64(seen[:], token)
	if _, err := fence.WriteAt(seen[:], 0); err != nil {
		return err
	}
	if err := errors.Join(fence.Sync(), syncParent(path)); err != nil {
		return err
	}
	return access()
}

// replace writes a temporary file, syncs it, and renames it over path.
func replace(path string, data []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*.tmp")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return syncParent(path)
}

// syncParent makes the names in path's directory durable.
func syncParent(path string) error {
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
