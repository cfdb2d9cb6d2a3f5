package grpcserver

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"syscall"
	"time"

	"dlm/core"
	"dlm/replica"
	"dlm/wal"
)

// storage is an open data directory.
type storage struct {
	store     *wal.Store
	recovered *wal.Recovered
	created   bool
	unlock    func() error
}

// lockStorage takes the directory for this process.
func lockStorage(o Options) (*storage, error) {
	if err := o.FS.MkdirAll(o.Dir); err != nil {
		return nil, fmt.Errorf("grpcserver: the data directory: %w", advised(err))
	}
	unlock, err := o.Lock(o.Dir)
	if err != nil {
		return nil, fmt.Errorf("grpcserver: the data directory: %w", advised(err))
	}
	return &storage{unlock: unlock}, nil
}

// advised adds to what the system says what an operator can do about it.
func advised(err error) error {
	switch {
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: mount it read-write, or choose another directory; the kernel may remount a failing disk read-only, so check the kernel log", err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: a component of the path is a file", err)
	}
	return err
}

// open recovers the store.
func (st *storage) open(o Options) (err error) {
	st.store, st.recovered, err = wal.Open(o.FS, o.Dir, wal.Options{SegmentBytes: o.SegmentBytes, OpenFiles: o.OpenFiles})
	return err
}

// create makes a store with a new member ID, in the cluster that findCluster returns, or else in a new one.
func (st *storage) create(o Options, findCluster func(member uint64) ([]byte, error)) error {
	id, err := newIdentity()
	if err != nil {
		return err
	}
	cluster, err := findCluster(id.MemberID)
	if err != nil {
		return err
	}
	st.created = true
	if cluster != nil {
		return createBlank(o, wal.Identity{ClusterID: [16]byte(cluster), MemberID: id.MemberID})
	}
	snap, err := replica.InitialSnapshot(core.Config{
		Limits:     o.Limits,
		ClusterID:  id.ClusterID,
		FirstToken: core.FirstToken(wallMillis(o.Date())),
	}, id.MemberID)
	if err != nil {
		return err
	}
	return wal.Create(o.FS, o.Dir, id, snap)
}

// createBlank makes the directory of a server that joins a group: it has nothing of its own but its id.
func createBlank(o Options, id wal.Identity) error {
	snap, err := replica.BlankSnapshot(id.ClusterID)
	if err != nil {
		return err
	}
	return wal.Create(o.FS, o.Dir, id, snap)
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
func (st *storage) counted(start uint64) error {
	if start == st.recovered.Start {
		return nil
	}
	return st.store.SetStart(start)
}

// newChance is what tells this start from those of a copy of the directory.
func newChance() uint32 {
	var random [4]byte
	_, _ = rand.Read(random[:]) // it never fails
	return binary.BigEndian.Uint32(random[:]) | 1
}

// wallMillis is the one reading of a wall clock that anything is decided by: where the counter of tokens starts, at the
// creation of a cluster and after a restore (core.FirstToken).
func wallMillis(wall time.Time) uint64 { return uint64(max(wall.UnixMilli(), 0)) }

// close gives the directory back. The caller has made sure that no task runs.
func (st *storage) close() error { return errors.Join(st.closeStore(), st.unlock()) }

// closeStore closes the store, if it is open, and keeps the directory.
func (st *storage) closeStore() error {
	store := st.store
	if st.store = nil; store == nil {
		return nil
	}
	return store.Close()
}
