package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"syscall"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/grpcserver/internal/datadir"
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

// CheckBackupChecksums is [CheckBackup] for such a backup. It verifies only that no byte is missing or changed.
func CheckBackupChecksums(from io.Reader) (BackupHeader, error) { return backup.VerifyChecksums(from) }

// BackupDir backs up the data directory of a stopped server. It recovers the directory as a
// starting server would, logs no entry, and closes it cleanly. New files in dir belong to the
// owner of the others. It returns [ErrNoStore] or any error of [Open] and [Server.Backup].
func BackupDir(ctx context.Context, dir string, write func([]byte) error) error {
	_, err := BackupStopped(ctx, dir, write)
	return err
}

// BackupStopped is [BackupDir], and also reports whether the server has other members. Its backup may
// then lack the latest writes, and include some that were never committed.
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

// explainReadOnly adds the way out if a data directory is on a read-only file system.
func explainReadOnly(err error) error {
	if !errors.Is(err, syscall.EROFS) {
		return err
	}
	return fmt.Errorf("%w\nA backup first runs crash recovery, which writes to the data directory. "+
		"Copy the directory to a writable disk, and back up the copy", err)
}

// ErrClock means that this machine's wall clock is not ahead of the tokens in the backup, or is
// ignored because it is past the year 2099. Tokens derived from that clock might not exceed those
// granted after the backup was taken.
var ErrClock = errors.New("the wall clock of this machine is behind the tokens in the backup, or past the year 2099")

// MaxTokenFloor is the largest allowed token floor. It keeps tokens exact in a float64.
const MaxTokenFloor = 1 << 53

// Restored describes the cluster that a restore created.
type Restored struct {
	ClusterID [16]byte
	// FirstToken is the lowest token that the cluster will grant.
	FirstToken uint64
	From       BackupHeader
}

// Restore creates a data directory from a backup. dir must be missing or empty. The new cluster
// grants no token below floor. If floor is 0, the wall clock must be correct, and Restore returns
// [ErrClock] if it can tell that the clock is behind. After a failed restore, dir holds nothing
// that a server would start from. If the caller is root, the files belong to the owner of dir, or
// of its parent if dir is missing.
func Restore(dir string, from io.Reader, floor uint64) (Restored, error) {
	return restore(dir, osfs.OwnerOf(dir), from, core.Rebirth{TokenFloor: floor})
}

func restore(dir string, owner osfs.Owner, from io.Reader, how core.Rebirth) (Restored, error) {
	if how.TokenFloor > MaxTokenFloor {
		return Restored{}, fmt.Errorf("%w: token floor %d exceeds %d: tokens would no longer be exact in a float64", ErrOptions, how.TokenFloor, uint64(MaxTokenFloor))
	}
	r, err := backup.NewReader(from)
	if err != nil {
		return Restored{}, err
	}
	now := time.Now()
	if least := datadir.FirstToken(now); how.TokenFloor == 0 && least <= r.Header.LastToken {
		return Restored{}, fmt.Errorf("%w: the clock reads %s, but token %d has already been granted; correct the clock, or set a token floor above every token ever granted",
			ErrClock, now.UTC().Format(time.DateTime), r.Header.LastToken)
	}
	cluster, first, err := datadir.Restore(dir, owner, r, how, now)
	if err != nil {
		return Restored{}, err
	}
	return Restored{ClusterID: cluster, FirstToken: first, From: r.Header}, nil
}

// CheckRights returns why a server would refuse a text of permissions as invalid, or nil.
func CheckRights(text string) error { return core.CheckRights(text) }

// CheckLockout returns why a server would not let the client who replace the current permissions by
// next, or nil. Both texts must pass [CheckRights]. token is that client's access token, or "".
func CheckLockout(current, next, who, token string) error {
	return core.CheckLockout(current, next, who, token)
}
