package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/replica/backup"
	"dlm/wal"
	"dlm/wal/osfs"
)

// BackupHeader describes a backup.
type BackupHeader = backup.Header

// BackupHeaderSize is how many bytes [ParseBackupHeader] needs.
const BackupHeaderSize = backup.HeaderSize

// ParseBackupHeader reads the header from the first bytes of a backup. It does not verify the rest.
func ParseBackupHeader(head []byte) (BackupHeader, error) { return backup.ParseHeader(head) }

// BackupDamage is the error for a corrupt backup.
type BackupDamage = backup.DamageError

// StoreDamage is the error for a corrupt data directory.
type StoreDamage = wal.DamageError

// ErrNoStore means that the directory is not a server's data directory.
var ErrNoStore = wal.ErrNoStore

// CheckBackup reads and verifies a whole backup, and returns its header.
func CheckBackup(from io.Reader) (BackupHeader, error) {
	r, err := backup.NewReader(from)
	if err != nil {
		return BackupHeader{}, err
	}
	return r.Header, r.Verify()
}

// IsNewerBackup reports whether an error of [CheckBackup] means that a later release has written the backup.
func IsNewerBackup(err error) bool { return backup.IsNewer(err) }

// CheckBackupChecksums checks a backup that a later release has written, and returns its header. It
// verifies only that no byte is missing or changed.
func CheckBackupChecksums(from io.Reader) (BackupHeader, error) { return backup.VerifyChecksums(from) }

// BackupStopped backs up the data directory of a stopped server. It recovers the directory as a starting
// server would, logs no entry, and closes it cleanly. New files in dir get the same owner as the
// existing ones. It returns [ErrNoStore] if dir is not a data directory.
//
// mayLag reports whether the server has other members. Its backup may then lack the latest writes,
// and include some that were never committed.
func BackupStopped(ctx context.Context, dir string, write func([]byte) error) (mayLag bool, err error) {
	exists, err := wal.Exists(osfs.New(), dir)
	if err == nil && !exists {
		err = fmt.Errorf("%w: in %s", ErrNoStore, dir)
	}
	if err != nil {
		return false, err
	}
	owner := osfs.OwnerOf(dir)
	unlock, err := owner.Lock(dir)
	if err != nil {
		return false, explainReadOnly(err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	store, held, err := wal.Open(owner.FS(), dir, wal.Options{})
	if err != nil {
		return false, explainReadOnly(err)
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	if held.Snapshot.Index == 0 {
		return true, errors.New("this member had not received the cluster's state yet; use another member's directory")
	}
	s, err := replica.Survive(held)
	if err != nil {
		return false, err
	}
	isOther := func(m *dlmv1.Member) bool { return m.GetId() != held.Identity.MemberID }
	mayLag = slices.ContainsFunc(s.Core.Members().GetMembers(), isOther)
	return mayLag, s.Backup(store, func(b []byte) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return write(b)
	})
}

// explainReadOnly adds advice to the error if a data directory is on a read-only file system.
func explainReadOnly(err error) error {
	if !errors.Is(err, syscall.EROFS) {
		return err
	}
	return fmt.Errorf("%w\nA backup first runs crash recovery, which writes to the data directory. "+
		"Copy the directory to a writable disk, and back up the copy", err)
}
