package grpcserver

import (
	"context"
	"io"

	"dlm/grpcserver/offline"
)

// These types are documented in package [offline].
type (
	BackupHeader    = offline.BackupHeader
	BackupDamage    = offline.BackupDamage
	StoreDamage     = offline.StoreDamage
	Restored        = offline.Restored
	Recovery        = offline.Recovery
	RecoveredMember = offline.RecoveredMember
)

// These constants are documented in package [offline].
const (
	BackupHeaderSize = offline.BackupHeaderSize
	MaxTokenFloor    = offline.MaxTokenFloor
	FormerSuffix     = offline.FormerSuffix
)

// These errors are documented in package [offline].
var (
	ErrNoStore    = offline.ErrNoStore
	ErrClock      = offline.ErrClock
	ErrNoSurvivor = offline.ErrNoSurvivor
)

// ParseBackupHeader calls [offline.ParseBackupHeader].
func ParseBackupHeader(head []byte) (BackupHeader, error) { return offline.ParseBackupHeader(head) }

// CheckBackup calls [offline.CheckBackup].
func CheckBackup(from io.Reader) (BackupHeader, error) { return offline.CheckBackup(from) }

// IsNewerBackup calls [offline.IsNewerBackup].
func IsNewerBackup(err error) bool { return offline.IsNewerBackup(err) }

// CheckBackupChecksums calls [offline.CheckBackupChecksums].
func CheckBackupChecksums(from io.Reader) (BackupHeader, error) {
	return offline.CheckBackupChecksums(from)
}

// BackupDir calls [offline.BackupStopped], and returns only its error.
func BackupDir(ctx context.Context, dir string, write func([]byte) error) error {
	_, err := offline.BackupStopped(ctx, dir, write)
	return err
}

// BackupStopped calls [offline.BackupStopped].
func BackupStopped(ctx context.Context, dir string, write func([]byte) error) (mayLag bool, err error) {
	return offline.BackupStopped(ctx, dir, write)
}

// Restore calls [offline.Restore].
func Restore(dir string, from io.Reader, floor uint64) (Restored, error) {
	return offline.Restore(dir, from, floor)
}

// RecoverMember calls [offline.RecoverMember].
func RecoverMember(dir string, o Recovery) (RecoveredMember, error) {
	return offline.RecoverMember(dir, o)
}

// CheckRights calls [offline.CheckRights].
func CheckRights(text string) error { return offline.CheckRights(text) }

// CheckLockout calls [offline.CheckLockout].
func CheckLockout(current, next, who, token string) error {
	return offline.CheckLockout(current, next, who, token)
}
