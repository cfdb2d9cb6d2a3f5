package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"dlm/cmd/internal/human"
	"dlm/grpcserver/offline"
	"dlm/internal/lazy"
	"dlm/wal/osfs"
)

// partialBackup is a backup that `dlm backup --keep` is still writing (see series). It lies in a
// temporary directory that its process keeps locked, so the next run can tell a killed run from a slow
// one without a clock.
type partialBackup struct {
	parent string
	warn   func(error)
	head   []byte // the first bytes, until they include the header

	// These are set once the header has named the cluster.
	cluster string
	dir     string
	unlock  func() error // nil on a file system without locks
	file    *os.File
}

const partialFile = "partial"

var partialDir = lazy.Regexp(`^\.dlm-([0-9a-f]{8})-\d+\.tmp$`)

func (p *partialBackup) Write(b []byte) (int, error) {
	if p.file != nil {
		return p.file.Write(b)
	}
	p.head = append(p.head, b...)
	if len(p.head) < offline.BackupHeaderSize {
		return len(b), nil
	}
	if err := p.begin(); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (p *partialBackup) begin() error {
	header, err := parseAnyHeader(p.head)
	if err != nil {
		return err
	}
	p.cluster = clusterTag(header)
	// This comes first, because the leftovers may have filled the volume.
	if err := p.removeLeftovers(); err != nil {
		return err
	}
	p.dir, err = os.MkdirTemp(p.parent, ".dlm-"+p.cluster+"-*.tmp")
	if err != nil {
		return err
	}
	// A share without locks can still take backups. Other runs then cannot lock the directory either, so
	// they warn about it instead of deleting it.
	p.unlock, _ = osfs.Lock(p.dir)
	p.file, err = os.OpenFile(filepath.Join(p.dir, partialFile), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = p.file.Write(p.head)
	p.head = nil
	return err
}

// removeLeftovers deletes the temporary directories of this cluster's killed runs. It spares those of
// other clusters: their runs may be on another machine, whose file locks some network shares do not show.
func (p *partialBackup) removeLeftovers() error {
	entries, err := os.ReadDir(p.parent)
	for _, entry := range entries {
		match := partialDir().FindStringSubmatch(entry.Name())
		if match == nil || match[1] != p.cluster || !entry.IsDir() {
			continue
		}
		dir := filepath.Join(p.parent, entry.Name())
		if err := removeIfAbandoned(dir); err != nil {
			p.warn(fmt.Errorf("delete %s unless another backup is running: %w", human.Printable(dir), err))
		}
	}
	return err
}

func removeIfAbandoned(dir string) error {
	if _, err := os.Lstat(filepath.Join(dir, partialFile)); errors.Is(err, fs.ErrNotExist) {
		return nil // its run may be about to take the lock
	}
	unlock, err := osfs.LockToRead(dir)
	if errors.Is(err, osfs.ErrLocked) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(unlock(), os.RemoveAll(dir))
}

// discard removes the temporary directory, and with it the backup unless that has been published.
func (p *partialBackup) discard() {
	if p.dir == "" {
		return
	}
	if p.file != nil {
		_ = p.file.Close()
	}
	if p.unlock != nil {
		_ = p.unlock()
	}
	if err := os.RemoveAll(p.dir); err != nil {
		p.warn(err)
	}
}
