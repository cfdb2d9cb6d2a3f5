package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// recovery is the state of one call of Open or Inspect.
type recovery struct {
	fs   vfs.FS
	dir  string
	opt  Options
	list listing
	out  Recovered

	short *shortSegments  // nil for Inspect
	chain []segmentHeader // the segments to read, ascending

	hard                hardState
	committed           uint64 // commit index before the current batch; entries up to it are final
	lastIndex, lastTerm uint64
	closed              []closedSegment
	validEnd            int64 // offset after the last segment's valid frames; a torn write starts here
	// beforeLast has the offset of the last valid frame, and the state of the log before it.
	beforeLast segmentHeader
}

// Open recovers a store, and makes the recovered state durable before it returns. It drops a torn
// write at the end of the log (see "Recovery (Open)" in the package documentation). It fails with
// ErrNoStore, ErrVersion, a *DamageError or an error of the file system.
func Open(fsys vfs.FS, dir string, opt Options) (*Store, *Recovered, error) {
	opt = opt.withDefaults()
	r := &recovery{fs: fsys, dir: dir, opt: opt, short: &shortSegments{fs: fsys, dir: dir, opt: opt}}
	if err := r.begin(); err != nil {
		return nil, nil, err
	}
	// Read and verify everything first, so that a corrupt store is left unchanged.
	for _, step := range []func() error{r.readSnapshot, r.findChain, r.readChain, r.reconcile} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	s := &Store{fs: fsys, dir: dir, id: r.out.Identity, segmentBytes: opt.SegmentBytes, short: r.short}
	s.snapIndex.Store(r.out.Snapshot.Index)
	s.files = newDataFiles(opt.OpenFiles)
	s.files.early = earlyRemoval{marker: r.out.RemovedAt, missing: map[uint64]bool{}}
	// Then continue the log in a new segment, without a torn write.
	var active activeSegment
	err := r.removeTemporaries()
	if err == nil {
		active, err = r.continueLog()
	}
	if err != nil {
		return nil, nil, err
	}
	s.log = segmentLog{active: active, closed: r.closed, hard: r.hard, lastIndex: r.lastIndex, lastTerm: r.lastTerm}
	s.updateRoom()
	r.out.Opened.NextCut, r.out.Opened.CanCut = s.NextCut()
	err = r.removeLeftovers(active.header.number)
	if err == nil {
		r.out.Opened.Space, err = s.Space()
	}
	if err != nil {
		return nil, nil, errors.Join(err, active.file.Close())
	}
	return s, &r.out, nil
}

// begin lists the directory and checks that it holds a store.
func (r *recovery) begin() error {
	var err error
	r.list, err = list(r.fs, r.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: in %s: %w", ErrNoStore, r.dir, err)
	}
	if err != nil {
		return err
	}
	if err := r.list.unfinished(r.dir); err != nil {
		return err
	}
	if len(r.list.snapshots) == 0 {
		return fmt.Errorf("%w: in %s", ErrNoStore, r.dir)
	}
	if len(r.list.starts) > 0 {
		r.out.Start = r.list.starts[0]
	}
	return r.fs.MkdirAll(path.Join(r.dir, filesDir))
}

// readSnapshot reads the newest snapshot. It cannot fall back to an older one, because the log after
// that one may have been compacted.
func (r *recovery) readSnapshot() error {
	index := r.list.snapshots[len(r.list.snapshots)-1]
	name := snapshotName(r.dir, index)
	b, err := readAll(r.fs, name)
	if err != nil {
		return err
	}
	r.out.Identity, r.out.Snapshot, err = decodeSnapshot(name, b)
	if err != nil {
		return err
	}
	if n := len(r.list.removals); n > 0 {
		r.out.RemovedAt = r.list.removals[n-1]
	}
	if r.out.Snapshot.Index != index {
		return damaged(name, 40, "its header names the snapshot at index %d", r.out.Snapshot.Index)
	}
	return nil
}

// findChain selects the segments that make up the log. It starts at the last segment and follows
// each header to its predecessor, first-1, until a segment is missing. The snapshot must cover
// everything before the chain. The header field "first" is the segment's own number, unless an earlier
// recovery made the segment as a copy. It is then the lowest number that the copy replaces.
func (r *recovery) findChain() error {
	if len(r.list.segments) == 0 {
		return &DamageError{
			File: r.dir, Why: "there is a snapshot but no log segment",
			Advice: "put back the missing files, or, " + adviceRejoin,
		}
	}
	number := r.list.segments[len(r.list.segments)-1]
	for {
		name := segmentName(r.dir, number)
		head, err := r.readHeader(name)
		if err != nil {
			return err
		}
		h, err := decodeSegmentHeader(name, number, r.out.Identity, head)
		if err != nil {
			return err
		}
		r.chain = append(r.chain, h)
		number = h.first - 1
		if _, found := slices.BinarySearch(r.list.segments, number); !found {
			break
		}
	}
	slices.Reverse(r.chain)
	start := r.chain[0]
	if start.lastIndex > r.out.Snapshot.Index {
		return &DamageError{
			File: segmentName(r.dir, start.first-1),
			Why: fmt.Sprintf("it is missing; the snapshot ends at index %d and the next segment begins after %d",
				r.out.Snapshot.Index, start.lastIndex),
			Advice: "put back the missing file, or, " + adviceRejoin,
		}
	}
	r.lastIndex, r.lastTerm = start.lastIndex, start.lastTerm
	r.hard, r.committed = start.hard, start.hard.commit
	return nil
}

func (r *recovery) readHeader(name string) ([]byte, error) {
	f, err := r.fs.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	head := make([]byte, min(size, segmentHeaderSize))
	if err := readFull(f, head, 0); err != nil {
		return nil, unreadable(name, 0, err)
	}
	return head, nil
}

// readChain replays the segments in order, and sets validEnd. Only the last segment may end in a
// torn write: for each of the others, the next header records where its frames end.
func (r *recovery) readChain() error {
	for i, h := range r.chain {
		name := segmentName(r.dir, h.number)
		if h.lastIndex != r.lastIndex && h.lastIndex > r.out.Snapshot.Index {
			return damaged(name, 80, "it begins after index %d, but the previous segment ends at %d",
				h.lastIndex, r.lastIndex)
		}
		end := int64(endOpen)
		if i < len(r.chain)-1 {
			end = r.chain[i+1].prevEnd
		}
		r.beginFrame(h.sector())
		s, err := r.readSegment(name, h, end)
		if err != nil {
			return err
		}
		report := &r.out.Report
		report.Segments++
		report.Frames += s.frames
		report.Sealed = s.sealed || s.frames == 0 && report.Sealed
		report.TornBytes = s.torn
		if end != endOpen {
			r.closed = append(r.closed, closedSegment{number: h.number, lastIndex: r.lastIndex})
		}
		r.validEnd = s.end
	}
	return nil
}

func (r *recovery) readSegment(name string, h segmentHeader, end int64) (scanResult, error) {
	w, err := openWindow(r.fs, name)
	if err != nil {
		return scanResult{}, err
	}
	s, err := h.scan(name, w, end, scanVisitor{r.beginFrame, r.setHard, r.addEntry})
	return s, errors.Join(err, w.close())
}

// beginFrame notes the state before a frame, in case that frame is the last.
func (r *recovery) beginFrame(offset int64) {
	r.beforeLast = segmentHeader{prevEnd: offset, lastIndex: r.lastIndex, lastTerm: r.lastTerm, hard: r.hard}
}

// setHard replays a batch's hard state. That record precedes the batch's entries and may already
// commit them, so addEntry checks them against the previous commit index.
func (r *recovery) setHard(h hardState) { r.committed, r.hard = r.hard.commit, h }

// addEntry replays an entry, which replaces all entries at or after its index. An entry that the
// snapshot covers is dropped without an error, since most such entries were written before the
// snapshot.
func (r *recovery) addEntry(_ int64, e *raftpb.Entry) error {
	index, snapshot := e.GetIndex(), r.out.Snapshot.Index
	if err := checkIndex(index, max(r.lastIndex, snapshot), r.committed); err != nil {
		return fmt.Errorf("%w: %w", errRecord, err)
	}
	r.lastIndex, r.lastTerm = index, e.GetTerm()
	keep := max(index, snapshot+1) - snapshot - 1
	if keep > uint64(len(r.out.Entries)) {
		return fmt.Errorf("%w: entry %d, but the snapshot is at %d and %d entries follow it",
			errRecord, index, snapshot, len(r.out.Entries))
	}
	r.out.Report.Overwritten += len(r.out.Entries) - int(keep)
	r.out.Entries = r.out.Entries[:keep]
	if index <= snapshot {
		r.out.Report.Overwritten++
		return nil
	}
	r.out.Entries = append(r.out.Entries, e)
	return nil
}

// reconcile makes the log and the hard state agree with the snapshot. They become durable
// separately, so a crash can leave the snapshot ahead.
func (r *recovery) reconcile() error {
	sn := r.out.Snapshot
	// Entries after the snapshot with a lower term conflict with it. Raft dropped them when it
	// received the snapshot, but they had not been overwritten yet.
	//
	// Conflicting entries can also have a higher term, if a leader of a still higher term committed
	// the snapshot's last entry. Those are harmless. The leader's next entries replace them, and
	// they cannot win an election, because a majority has that leader's entry.
	if e := r.out.Entries; len(e) > 0 && e[0].GetTerm() < sn.Term {
		r.out.Report.Overwritten += len(e)
		r.out.Entries = nil
	}
	term := sn.Term
	for _, e := range r.out.Entries {
		if e.GetTerm() < term {
			return damaged(r.dir, 0, "entry %d has term %d, but the previous entry has term %d",
				e.GetIndex(), e.GetTerm(), term)
		}
		term = e.GetTerm()
	}
	r.lastIndex, r.lastTerm = sn.Index+uint64(len(r.out.Entries)), term
	if r.hard.term < sn.Term {
		r.hard.term, r.hard.vote = sn.Term, 0
	}
	r.hard.commit = max(r.hard.commit, sn.Index)
	if r.hard.commit > r.lastIndex {
		return damaged(segmentName(r.dir, r.chain[len(r.chain)-1].number), 0,
			"index %d was committed, but the log ends at %d", r.hard.commit, r.lastIndex)
	}
	r.out.HardState = r.hard.proto()
	r.out.Report.Entries = len(r.out.Entries)
	return nil
}

// removeTemporaries frees disk space for the copy of the last segment (recover_copy.go). Recovery
// ignores temporary files, so the removals need not be durable.
func (r *recovery) removeTemporaries() error {
	for _, name := range r.list.temporaries {
		if err := r.fs.Remove(path.Join(r.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// removeLeftovers removes obsolete snapshots, and all segments but the closed ones and the active
// one. If a power failure undoes a removal, the next Open repeats it.
func (r *recovery) removeLeftovers(active uint64) error {
	live := func(n uint64) bool {
		return n == active || slices.ContainsFunc(r.closed, func(c closedSegment) bool { return c.number == n })
	}
	for _, n := range r.list.segments {
		if live(n) {
			continue
		}
		if err := r.fs.Remove(segmentName(r.dir, n)); err != nil {
			return err
		}
	}
	newest := len(r.list.snapshots) - 1
	for _, index := range r.list.snapshots[:newest] {
		if err := r.fs.Remove(snapshotName(r.dir, index)); err != nil {
			return err
		}
	}
	r.list.segments = slices.DeleteFunc(r.list.segments, func(n uint64) bool { return !live(n) })
	r.list.snapshots = r.list.snapshots[newest:]
	return r.fs.SyncDir(r.dir)
}
