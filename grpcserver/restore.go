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

// ErrClock: this machine's wall clock does not lie beyond the tokens of the backup, so the tokens that were granted after the
// backup are not known to be below what it gives.
var ErrClock = errors.New("the wall clock of this machine is behind the tokens in the backup")

// MaxTokenFloor keeps tokens exact in a float64.
const MaxTokenFloor = 1 << 53

// lostAndFound is in the root of a new ext4 file system: a data directory may be a mount point.
const lostAndFound = "lost+found"

// Restored is what a restore has made.
type Restored struct {
	ClusterID [16]byte
	// FirstToken is the least token that the cluster will grant.
	FirstToken uint64
	From       BackupHeader
}

// Restore makes a data directory out of a backup; dir is missing or empty. No token below floor will be granted; without a
// floor (0) the wall clock has to be right, as far as that can be seen (ErrClock). Whatever goes wrong, dir is not one
// that a server would start on.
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
