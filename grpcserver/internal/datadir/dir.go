package datadir

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
	"dlm/wal"
	"dlm/wal/vfs"
)

// storage is an open data directory.
type Dir struct {
	config    Config
	Store     *wal.Store
	Recovered *wal.Recovered
	Created   bool
	unlock    func() error
}

// lockStorage takes the directory for this process.
func Lock(o Config) (*Dir, error) {
	if err := o.FS.MkdirAll(o.Path); err != nil {
		return nil, fmt.Errorf("grpcserver: the data directory: %w", Advised(err))
	}
	unlock, err := o.Lock(o.Path)
	if err != nil {
		return nil, fmt.Errorf("grpcserver: the data directory: %w", Advised(err))
	}
	return &Dir{config: o, unlock: unlock}, nil
}

// advised adds to what the system says what an operator can do about it.
func Advised(err error) error {
	switch {
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: mount it read-write, or choose another directory; the kernel may remount a failing disk read-only, so check the kernel log", err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: a component of the path is a file", err)
	}
	return err
}

// open recovers the store.
func (st *Dir) Open() (err error) {
	o := st.config
	st.Store, st.Recovered, err = wal.Open(o.FS, o.Path, o.Store)
	return err
}

// create makes a store with a new member ID, in the cluster that findCluster returns, or else in a new one.
func (st *Dir) Create(findCluster func(member uint64) ([]byte, error)) error {
	o := st.config
	id, err := newIdentity()
	if err != nil {
		return err
	}
	cluster, err := findCluster(id.MemberID)
	if err != nil {
		return err
	}
	st.Created = true
	if cluster != nil {
		return createBlank(o, wal.Identity{ClusterID: [16]byte(cluster), MemberID: id.MemberID})
	}
	snap, err := replica.InitialSnapshot(core.Config{
		Limits:     o.Limits,
		ClusterID:  id.ClusterID,
		FirstToken: FirstToken(o.Date()),
	}, id.MemberID)
	if err != nil {
		return err
	}
	return wal.Create(o.FS, o.Path, id, snap)
}

// createBlank makes the directory of a server that joins a group: it has nothing of its own but its id.
func createBlank(o Config, id wal.Identity) error {
	snap, err := replica.BlankSnapshot(id.ClusterID)
	if err != nil {
		return err
	}
	return wal.Create(o.FS, o.Path, id, snap)
}

func newIdentity() (wal.Identity, error) {
	var random [24]byte
	if _, err := rand.Read(random[:]); err != nil {
		return wal.Identity{}, err
	}
	return wal.Identity{
		ClusterID: [16]byte(random[:16]),
		MemberID:  max(binary.BigEndian.Uint64(random[16:]), 1), // 0 is nobody
	}, nil
}

// counted keeps the number of this start, which other members are told.
func (st *Dir) KeepStart(start uint64) error {
	if start == st.Recovered.Start {
		return nil
	}
	return st.Store.SetStart(start)
}

// wallMillis is the one reading of a wall clock that anything is decided by: where the counter of tokens starts, at the
// creation of a cluster and after a restore (core.FirstToken).
func wallMillis(wall time.Time) uint64 { return uint64(max(wall.UnixMilli(), 0)) }

// close gives the directory back. The caller has made sure that no task runs.
func (st *Dir) Close() error { return errors.Join(st.CloseStore(), st.unlock()) }

// closeStore closes the store, if it is open, and keeps the directory.
func (st *Dir) CloseStore() error {
	store := st.Store
	if st.Store = nil; store == nil {
		return nil
	}
	return store.Close()
}

// Config says where a data directory is and what a new one holds.
type Config struct {
	FS   vfs.FS
	Path string
	// Lock takes the directory for this process.
	Lock func(dir string) (unlock func() error, err error)
	// Store tunes the log.
	Store wal.Options
	// Limits and Date initialize a new cluster.
	Limits *dlmv1.Limits
	Date   func() time.Time
}

// FirstToken is where the token counter of a cluster starts that is created at the given time.
func FirstToken(now time.Time) uint64 { return core.FirstToken(wallMillis(now)) }
