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

// Dir is a locked data directory. Store and Recovered are set by Open.
type Dir struct {
	config    Config
	Store     *wal.Store
	Recovered *wal.Recovered
	Created   bool
	unlock    func() error
}

// Lock takes the directory for this process, and creates it if it is missing.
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

// Advised adds to a file system's error what an operator can do about it.
func Advised(err error) error {
	switch {
	case errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: mount it read-write, or choose another directory; the kernel may remount a failing disk read-only, so check the kernel log", err)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Errorf("%w: a component of the path is a file", err)
	}
	return err
}

// Open recovers the store.
func (d *Dir) Open() (err error) {
	o := d.config
	d.Store, d.Recovered, err = wal.Open(o.FS, o.Path, o.Store)
	return err
}

// Origin says whether a new store joins an existing cluster or begins a new one.
type Origin struct {
	// Cluster is the ID of the cluster to join, or nil for a new one.
	Cluster []byte
	// Permissions are those of a new cluster, or "" for none.
	Permissions string
}

// Create makes a store with a new member ID.
func (d *Dir) Create(findCluster func(member uint64) (Origin, error)) error {
	o := d.config
	id, err := newIdentity()
	if err != nil {
		return err
	}
	origin, err := findCluster(id.MemberID)
	if err != nil {
		return err
	}
	d.Created = true
	if origin.Cluster != nil {
		return createBlank(o, wal.Identity{ClusterID: [16]byte(origin.Cluster), MemberID: id.MemberID})
	}
	snap, err := replica.InitialSnapshot(core.Config{
		Limits:      o.Limits,
		Permissions: origin.Permissions,
		ClusterID:   id.ClusterID,
		FirstToken:  FirstToken(o.Date()),
	}, id.MemberID)
	if err != nil {
		return err
	}
	return wal.Create(o.FS, o.Path, id, snap)
}

// createBlank makes the store of a joining server, which holds nothing but its identity.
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
		MemberID:  max(binary.BigEndian.Uint64(random[16:]), 1), // 0 is not a valid ID
	}, nil
}

// KeepStart stores this start's incarnation number.
func (d *Dir) KeepStart(start uint64) error {
	if start == d.Recovered.Start {
		return nil
	}
	return d.Store.SetStart(start)
}

// wallMillis returns the Unix time in milliseconds from which a new or restored cluster derives its
// first token.
func wallMillis(wall time.Time) uint64 { return core.PlausibleMillis(wall.UnixMilli()) }

// Close releases the directory. No disk task may be running.
func (d *Dir) Close() error { return errors.Join(d.CloseStore(), d.unlock()) }

// CloseStore closes the store, if it is open, and keeps the directory locked.
func (d *Dir) CloseStore() error {
	store := d.Store
	if d.Store = nil; store == nil {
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

// FirstToken returns the initial value of the token counter for a cluster that is created at the given
// time.
func FirstToken(now time.Time) uint64 { return core.FirstToken(wallMillis(now)) }
