package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"sync/atomic"

	"dlm/wal/vfs"
)

// Store is an open store. The log goroutine calls Append, Cut and Seal. The file goroutine, which
// may be the same, makes the calls for snapshots and data files. Call Close after both have stopped.
type Store struct {
	fs  vfs.FS
	dir string
	id  Identity

	broken    atomic.Pointer[error] // the first fatal error, from either goroutine
	snapIndex atomic.Uint64         // index of the durable snapshot; both goroutines read it

	segmentBytes int64                       // length of a new segment, if the disk has room
	activeBytes  atomic.Int64                // length of the active segment
	room         atomic.Int64                // bytes left for frames in the active segment
	next         atomic.Pointer[nextSegment] // fully preallocated; the log goroutine takes it
	preparing    *nextSegment                // being preallocated; file goroutine only
	saving       *snapshotWriter             // snapshot in progress; file goroutine only
	expected     atomic.Uint64               // bytes that files and snapshots still need; see Expect

	short *shortSegments
	log   segmentLog
	files dataFiles
}

// usable returns ErrBroken if the store has failed or is closed.
func (s *Store) usable() error {
	if cause := s.broken.Load(); cause != nil {
		return fmt.Errorf("%w by: %w", ErrBroken, *cause)
	}
	return nil
}

// fail marks the store as broken, unless cause is ErrFull. It returns cause.
func (s *Store) fail(cause error) error {
	if errors.Is(cause, ErrFull) {
		return cause
	}
	s.broken.CompareAndSwap(nil, &cause)
	return cause
}

// Close closes all files. It syncs nothing, because all acknowledged data is already durable. For a
// graceful shutdown, call Seal first.
func (s *Store) Close() error {
	closed := errors.New("closed")
	s.broken.CompareAndSwap(nil, &closed)
	err := errors.Join(s.log.active.file.Close(), s.files.closeHandles())
	for _, n := range []*nextSegment{s.next.Load(), s.preparing, s.short.preparing} {
		if n != nil {
			err = errors.Join(err, n.file.Close())
		}
	}
	if s.saving != nil {
		err = errors.Join(err, s.saving.file.Close())
	}
	return err
}

// Names in the store's directory:
//
//	segment-0000000000000001    by number
//	snapshot-0000000000000001   by index
//	*.tmp                       unfinished, or space for the log; removed by Open
//	start-0000000000000001      the incarnation number (incarnation.go)
//	removed-0000000000000001    deleted files may be missing, up to this index (removal.go)
//	restore-unfinished          a restore is in progress or was interrupted (restore.go)
//	FENCED                      the directory must not vote or serve (fence.go)
//	set-aside-1/                an earlier store (setaside.go)
//	files/0000000000000001      by file id
//	files/0000000000000001.crc  its checksums (sidecar.go)
const (
	segmentPrefix  = "segment-"
	snapshotPrefix = "snapshot-"
	temporary      = ".tmp"
	filesDir       = "files"
	sidecarSuffix  = ".crc"
)

func segmentName(dir string, number uint64) string {
	return path.Join(dir, fmt.Sprintf("%s%016x", segmentPrefix, number))
}

func snapshotName(dir string, index uint64) string {
	return path.Join(dir, fmt.Sprintf("%s%016x", snapshotPrefix, index))
}

func fileName(dir string, file uint64) string {
	return path.Join(dir, filesDir, fmt.Sprintf("%016x", file))
}

func parseHex(name, prefix string) (uint64, bool) {
	hex, ok := strings.CutPrefix(name, prefix)
	if !ok || len(hex) != 16 {
		return 0, false
	}
	n, err := strconv.ParseUint(hex, 16, 64)
	return n, err == nil
}

// listing holds the contents of a store's directory. Each slice is sorted.
type listing struct {
	segments, snapshots []uint64
	starts, removals    []uint64
	temporaries         []string
	restoring           bool // a restore's marker exists
	settingAside        bool // SetAside's marker exists
}

// unfinished returns ErrUnfinished or ErrSettingAside if a restore or SetAside has left its marker.
func (l *listing) unfinished(dir string) error {
	if l.settingAside {
		return ErrSettingAside
	}
	if l.restoring {
		return fmt.Errorf("%w: %s", ErrUnfinished, dir)
	}
	return nil
}

func list(fsys vfs.FS, dir string) (l listing, err error) {
	names, err := fsys.List(dir)
	if err != nil {
		return l, err
	}
	for _, name := range names {
		if n, ok := parseHex(name, segmentPrefix); ok {
			l.segments = append(l.segments, n)
		} else if n, ok := parseHex(name, snapshotPrefix); ok {
			l.snapshots = append(l.snapshots, n)
		} else if n, ok := parseHex(name, startPrefix); ok {
			l.starts = append(l.starts, n)
		} else if n, ok := parseHex(name, removedPrefix); ok {
			l.removals = append(l.removals, n)
		} else if strings.HasSuffix(name, temporary) {
			l.temporaries = append(l.temporaries, name)
		} else if name == restoreMarker {
			l.restoring = true
		} else if isSetAsideMarker(name) {
			l.settingAside = true
		}
	}
	return l, nil
}

// Exists reports whether dir holds a store, that is, a published snapshot. A missing directory is
// not an error. After an interrupted restore, Exists returns ErrUnfinished.
func Exists(fsys vfs.FS, dir string) (bool, error) {
	l, err := list(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		err = l.unfinished(dir)
	}
	return len(l.snapshots) > 0, err
}

// Create creates a store in dir, which must be missing, empty, or left by an interrupted Create. The
// store comes into existence atomically with the last step, the rename of the snapshot.
func Create(fsys vfs.FS, dir string, id Identity, snap Snapshot) error {
	blank := snap.Index == 0 && snap.Term == 0 && snap.members() == 0 // the server is joining a cluster
	if !blank && (snap.Index == 0 || snap.Term == 0) || snap.members() > maxMembers {
		return fmt.Errorf("%w: create with a snapshot at index %d, term %d, %d members",
			ErrUse, snap.Index, snap.Term, snap.members())
	}
	if err := fsys.MkdirAll(path.Join(dir, filesDir)); err != nil {
		return err
	}
	if err := clearForCreate(fsys, dir); err != nil {
		return err
	}
	return createStore(fsys, dir, id, snap)
}

// createStore creates the first segment, then the snapshot.
func createStore(fsys vfs.FS, dir string, id Identity, snap Snapshot) error {
	const number = 1
	name := segmentName(dir, number)
	f, err := createTemporary(fsys, name)
	if err != nil {
		return err
	}
	// This segment needs only a header, because Open replaces the last segment with a copy.
	header := segmentHeader{
		version: formatSegment.version, number: number, first: number,
		salt: saltOf(id, number), id: id, size: sectorSize,
		lastIndex: snap.Index, lastTerm: snap.Term,
		hard: hardState{term: snap.Term, commit: snap.Index},
	}
	_, err = f.WriteAt(header.encode(), 0)
	if err == nil {
		err = publish(fsys, dir, name, name, f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return writeSnapshot(fsys, dir, id, snap)
}

// clearForCreate removes what an interrupted Create left, and refuses to
// touch anything that was ever a store.
func clearForCreate(fsys vfs.FS, dir string) error {
	l, err := list(fsys, dir)
	if err == nil {
		err = l.unfinished(dir)
	}
	if err != nil {
		return err
	}
	if len(l.snapshots) > 0 {
		return fmt.Errorf("wal: create in %s: %w", dir, fs.ErrExist)
	}
	for _, n := range l.segments {
		name := segmentName(dir, n)
		image, err := readAll(fsys, name)
		if err != nil {
			return err
		}
		if n != 1 || len(image) > sectorSize {
			return &DamageError{
				File: name, Why: "there is a log but no snapshot",
				Advice: "put back the missing snapshot file, or, " + adviceRejoin,
			}
		}
		if err := fsys.Remove(name); err != nil {
			return err
		}
	}
	for _, name := range l.temporaries {
		if err := fsys.Remove(path.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// readAll reads a whole file.
func readAll(fsys vfs.FS, name string) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if err := readFull(f, b, 0); err != nil {
		return nil, unreadable(name, 0, err)
	}
	return b, nil
}

// readFull reads exactly len(b) bytes or fails.
func readFull(f vfs.File, b []byte, offset int64) error {
	n, err := f.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if err == nil {
		err = io.ErrUnexpectedEOF
	}
	return err
}
