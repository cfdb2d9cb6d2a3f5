package wal

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
)

// Sentinels; what is returned wraps them with the details.
var (
	// ErrBroken is what every call returns after one has failed to write or
	// to sync: nobody knows what the disk holds, so the process has to stop
	// and Open to look.
	ErrBroken = errors.New("wal: the store is broken")
	// ErrNoStore: Open found no snapshot.
	ErrNoStore = errors.New("wal: no store found")
	// ErrVersion: a file was written by another version of this package. It
	// is whole, and this program cannot read it.
	ErrVersion = errors.New("wal: unknown format version")
	// ErrUse: the caller broke the contract (an index out of order, a gap in
	// a file, a cut that no snapshot covers).
	ErrUse = errors.New("wal: invalid use")
)

// Identity says whose store it is. It stands in every file's header, so that
// a file that was copied from elsewhere is not taken for one's own.
type Identity struct {
	ClusterID [16]byte
	MemberID  uint64
}

// Snapshot is the state after the log entry Index of term Term.
type Snapshot struct {
	Index, Term uint64
	Voters      []uint64
	// What else there is in raft's ConfState: of a server that is alone nothing. A joint configuration has outgoing voters.
	Learners, VotersOutgoing, LearnersNext []uint64
	AutoLeave                              bool
	Data                                   []byte // opaque; its length is bounded by memory only
}

// Options adjusts a Store. The zero value is good for production.
type Options struct {
	// SegmentBytes is the length of a segment, zero-filled ahead. Default
	// DefaultSegmentBytes, simulation 32 KiB and more; at least minSegmentBytes, rounded up to
	// whole sectors. A batch that does not fit gets a longer segment.
	SegmentBytes int64
	// OpenFiles is how many data files may be open at once for writing; a
	// reader opens one more. Default DefaultOpenFiles, simulation 1 .. 4.
	// When they are all in use their bytes are synced before they are closed.
	OpenFiles int
}

// Handles is how many files a store with these options has open at most: two
// for each data file, the log, what is being made or removed, and a read.
func (o Options) Handles() int {
	if o.OpenFiles <= 0 {
		o.OpenFiles = DefaultOpenFiles
	}
	return 2*o.OpenFiles + 8
}

// DefaultOpenFiles is how many data files may be open at once unless Options
// say otherwise.
const DefaultOpenFiles = 128

// DefaultSegmentBytes is the length of a segment unless Options say otherwise.
const DefaultSegmentBytes = 64 << 20

const (
	minSegmentBytes = 4 * sectorSize
	maxMembers      = 1 << 10
)

// DamageError says that the disk does not hold what was durable, or holds
// something else. Nothing was changed and nothing of it was used.
type DamageError struct {
	File   string // path, as given to the file system
	Offset int64  // bytes from its start
	Why    string
	Advice string // what an operator can do
	Err    error  // of the file system, if the bytes could not even be read
}

func (e *DamageError) Error() string {
	return fmt.Sprintf("wal: %s is corrupt at offset %d: %s; %s", e.File, e.Offset, e.Why, e.Advice)
}

func (e *DamageError) Unwrap() error { return e.Err }

// The store cannot know whether other members still have a quorum. A restore would then create a
// second cluster, so the advice does not suggest one.
const (
	adviceRejoin = "if the cluster has other members, start this one with --join and --rejoin, or with --join and an empty directory; for a single server, see docs/recovery.md"
	adviceCheck  = "check the disk; " + adviceRejoin
)

// broken is what the store panics with when its own books are wrong: what it wrote next might damage what is durable. What a disk returns
// never leads there: that is a DamageError.
func broken(format string, args ...any) error {
	return fmt.Errorf("wal: broken invariant: %s", fmt.Sprintf(format, args...))
}

// named says which file an error is about.
func named(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

// unreadable: the disk says itself that it cannot give the bytes back.
func unreadable(file string, offset int64, err error) error {
	return &DamageError{File: file, Offset: offset, Why: fmt.Sprintf("it cannot be read: %v", err), Advice: adviceCheck, Err: err}
}

func damaged(file string, offset int64, format string, args ...any) error {
	return &DamageError{File: file, Offset: offset, Why: fmt.Sprintf(format, args...), Advice: adviceCheck}
}

// Recovered is what Open found; all of it is durable.
type Recovered struct {
	Identity  Identity
	Snapshot  Snapshot
	HardState *raftpb.HardState // never nil; its commit is in [Snapshot.Index, last index]
	Entries   []*raftpb.Entry   // consecutive, from Snapshot.Index+1
	Start     uint64            // the number that SetStart has kept, 0 = none; of several the least
	Report    Report
}

// Report is for the operator: how the last run ended.
type Report struct {
	Segments    int   // read
	Frames      int   // read
	Entries     int   // recovered, after the snapshot
	Overwritten int   // entries that raft replaced or that the snapshot covers
	TornBytes   int64 // of a batch that was being written; left behind
	Sealed      bool  // the last run ended with Seal
}

// Batch is what becomes durable together. Any part may be missing.
type Batch struct {
	HardState *raftpb.HardState // nil: unchanged
	// Entries are added one by one. Each has the index after the last, or
	// that of one that the log has: then it replaces that entry and all that
	// follow it, also those of this batch. What the hard state says is
	// committed cannot be replaced.
	Entries []*raftpb.Entry
	// Twice has the batch written twice, side by side and with one sync: then
	// it does not depend on a frame that looks torn if it is damaged before
	// another follows it. So have what others are told to count on for good: a
	// vote, and a change of the members.
	Twice bool
}
