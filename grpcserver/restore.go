package grpcserver

import (
	"errors"
	"fmt"
	"io"
	"time"

	"dlm/core"
	"dlm/replica/backup"
	"dlm/wal/osfs"
)

// ErrClock means that this machine's wall clock is not ahead of the tokens in the backup. Tokens
// derived from that clock might not exceed those granted after the backup was taken.
var ErrClock = errors.New("the wall clock of this machine is behind the tokens in the backup")

// MaxTokenFloor is the largest allowed token floor. It keeps tokens exact in a float64.
const MaxTokenFloor = 1 << 53

// lostAndFound is in the root of a new ext4 file system: a data directory may be a mount point.
const lostAndFound = "lost+found"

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
// that a server would start from.
func Restore(dir string, from io.Reader, floor uint64) (Restored, error) {
	return restore(dir, from, core.Rebirth{TokenFloor: floor})
}

func restore(dir string, from io.Reader, how core.Rebirth) (_ Restored, err error) {
	if how.TokenFloor > MaxTokenFloor {
		return Restored{}, fmt.Errorf("%w: token floor %d exceeds %d: tokens would no longer be exact in a float64", ErrOptions, how.TokenFloor, uint64(MaxTokenFloor))
	}
	r, err := backup.NewReader(from)
	if err != nil {
		return Restored{}, err
	}
	now := time.Now()
	if least := core.FirstToken(wallMillis(now)); how.TokenFloor == 0 && least <= r.Header.LastToken {
		return Restored{}, fmt.Errorf("%w: the clock reads %s, but token %d has already been granted; correct the clock, or set a token floor above every token ever granted",
			ErrClock, now.UTC().Format(time.DateTime), r.Header.LastToken)
	}
	id, err := newIdentity()
	if err != nil {
		return Restored{}, err
	}
	fsys := osfs.New()
	if err := fsys.MkdirAll(dir); err != nil {
		return Restored{}, err
	}
	unlock, err := osfs.Lock(dir)
	if err != nil {
		return Restored{}, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	how.ClusterID, how.WallMillis = id.ClusterID, wallMillis(now)
	c, err := backup.Restore(fsys, dir, r, backup.Target{Rebirth: how, MemberID: id.MemberID}, osfs.LockName, lostAndFound)
	if err != nil {
		return Restored{}, err
	}
	return Restored{ClusterID: id.ClusterID, FirstToken: c.LastToken() + 1, From: r.Header}, nil
}
