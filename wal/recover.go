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

// recovery is one run of Open.
type recovery struct {
	fs   vfs.FS
	dir  string
	opt  Options
	list listing
	out  Recovered

	chain []segmentHeader // the segments to read, ascending

	hard                hardState
	settled             uint64 // what the hard state before that one had committed; no later entry replaces it
	lastIndex, lastTerm uint64
	closed              []closedSegment
	tail                int64 // where the last segment's frames end
}

// Open recovers a store (see the package documentation) and makes what it
// found durable before it returns. Errors: ErrNoStore, ErrVersion, a
// *DamageError, or what the file system said.
func Open(fsys vfs.FS, dir string, opt Options) (*Store, *Recovered, error) {
	if opt.SegmentBytes == 0 {
		opt.SegmentBytes = DefaultSegmentBytes
	}
	opt.SegmentBytes = roundUp(max(opt.SegmentBytes, minSegmentBytes))
	r := &recovery{fs: fsys, dir: dir, opt: opt}
	if err := r.begin(); err != nil {
		return nil, nil, err
	}
	for _, step := range []func() error{r.readSnapshot, r.findChain, r.readChain, r.settle} {
		if err := step(); err != nil {
			return nil, nil, err
		}
	}
	s := &Store{fs: fsys, dir: dir, id: r.out.Identity, segmentBytes: opt.SegmentBytes}
	s.snapIndex.Store(r.out.Snapshot.Index)
	s.files = newDataFiles(opt.OpenFiles)
	s.log = segmentLog{
		closed: r.closed, hard: r.hard, lastIndex: r.lastIndex, lastTerm: r.lastTerm,
	}
	err := r.removeTemporaries()
	if err == nil {
		s.log.active, err = r.copyTail()
	}
	if err != nil {
		return nil, nil, err
	}
	s.noteRoom()
	if err := r.removeLeftovers(s.log.active.header.number); err != nil {
		return nil, nil, errors.Join(err, s.log.active.file.Close())
	}
	return s, &r.out, nil
}

// begin looks at what there is.
func (r *recovery) begin() error {
	var err error
	if r.list, err = list(r.fs, r.dir); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: in %s: %w", ErrNoStore, r.dir, err)
	} else if err != nil {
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

// readSnapshot reads the newest one. If that is damaged an older one is no
// way out: the log that leads on from it may be gone.
func (r *recovery) readSnapshot() error {
	index := r.list.snapshots[len(r.list.snapshots)-1]
	name := snapshotName(r.dir, index)
	b, err := readAll(r.fs, name)
	if err != nil {
		return err
	}
	if r.out.Identity, r.out.Snapshot, err = decodeSnapshot(name, b); err != nil {
		return err
	}
	if r.out.Snapshot.Index != index {
		return damaged(name, 40, "its header names the snapshot at index %d", r.out.Snapshot.Index)
	}
	return nil
}

// findChain goes from the last segment down, from each to the one before
// the first that it stands for. It ends where one is missing; what lies below
// must not be needed.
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
		head, err := r.readHead(name)
		if err != nil {
			return err
		}
		h, err := decodeSegmentHeader(name, number, r.out.Identity, head)
		if err != nil {
			return err
		}
		r.chain = append(r.chain, h)
		number = h.first - 1
		if _, there := slices.BinarySearch(r.list.segments, number); !there {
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
	r.lastIndex, r.lastTerm, r.hard, r.settled = start.lastIndex, start.lastTerm, start.hard, start.hard.commit
	return nil
}

func (r *recovery) readHead(name string) ([]byte, error) {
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

func (r *recovery) readChain() error {
	for i, h := range r.chain {
		name := segmentName(r.dir, h.number)
		if h.lastIndex != r.lastIndex && h.lastIndex > r.out.Snapshot.Index {
			return damaged(name, 80, "it begins after index %d, but the previous segment ends at %d", h.lastIndex, r.lastIndex)
		}
		end := int64(endOpen)
		if i < len(r.chain)-1 {
			end = r.chain[i+1].prevEnd
		}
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
		r.tail = s.end
	}
	return nil
}

func (r *recovery) readSegment(name string, h segmentHeader, end int64) (scan, error) {
	w, err := openWindow(r.fs, name)
	if err != nil {
		return scan{}, err
	}
	s, err := h.scan(name, w, end, r.setHard, r.addEntry)
	return s, errors.Join(err, w.close())
}

// setHard takes a batch's hard state. It comes before the batch's entries and may commit them already.
func (r *recovery) setHard(h hardState) { r.settled, r.hard = r.hard.commit, h }

// addEntry puts an entry in its place; what was there and after it gives way.
// Whether the snapshot covered it then cannot be seen: most entries at or
// below its index were written before it.
func (r *recovery) addEntry(_ int64, e *raftpb.Entry) error {
	index, snapshot := e.GetIndex(), r.out.Snapshot.Index
	if err := misplaced(index, max(r.lastIndex, snapshot), r.settled); err != nil {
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

// settle reconciles log and snapshot, which become durable one after the
// other.
func (r *recovery) settle() error {
	sn := r.out.Snapshot
	// A snapshot of a higher term was received and not all of the log that
	// contradicts it was overwritten: raft had dropped it. Entries that
	// contradict it may have a higher term too, if a leader of a still higher one
	// had the snapshot's last entry committed. They do no harm: the leader's next
	// entries replace them, and with them nobody wins an election, since a majority
	// has that leader's entry.
	if e := r.out.Entries; len(e) > 0 && e[0].GetTerm() < sn.Term {
		r.out.Report.Overwritten += len(e)
		r.out.Entries = nil
	}
	term := sn.Term
	for _, e := range r.out.Entries {
		if e.GetTerm() < term {
			return damaged(r.dir, 0, "entry %d has term %d, but the previous entry has term %d", e.GetIndex(), e.GetTerm(), term)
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

// copyTail makes the surviving frames of the last segment durable under a
// new number. They may have been read from a page cache that the disk never
// got, and no sync of the old file can be trusted to write them. What was
// torn stays behind: after the copy there are zeros.
//
// The sync of the directory that ends it also makes the names durable that
// recovery has acted by, the snapshot's among them; nothing is removed before.
func (r *recovery) copyTail() (activeSegment, error) {
	old := r.chain[len(r.chain)-1]
	header := old
	header.number++
	header.version, header.salt = formatSegment.version, saltOf(header.id, header.number)
	need := int64(2 * sectorSize)
	err := r.pack(old, func(b []byte) error { need += roundUp(int64(len(b))); return nil })
	if err != nil {
		return activeSegment{}, err
	}
	header.size = max(r.opt.SegmentBytes, need)
	name := segmentName(r.dir, header.number)
	f, err := blankSegment(r.fs, name, header.size)
	if errors.Is(err, ErrFull) {
		// A short one will do: when it is there the old one can go.
		header.size = need
		f, err = blankSegment(r.fs, name, header.size)
	}
	if err != nil {
		return activeSegment{}, fmt.Errorf("recovery needs %d bytes to copy the last log segment; free some disk space and restart: %w", header.size, err)
	}
	end := int64(sectorSize)
	_, err = f.WriteAt(header.encode(), 0)
	if err == nil {
		err = r.pack(old, func(b []byte) error {
			at := end
			end += roundUp(int64(len(b)))
			_, err := f.WriteAt(finishFrame(b, frameBatch, header.salt, at), at)
			return err
		})
	}
	if err == nil {
		err = publish(r.fs, r.dir, name, name, f)
	}
	if err != nil {
		return activeSegment{}, giveUp(r.fs, name, f, err)
	}
	return activeSegment{file: f, header: header, end: end}, nil
}

// packedBytes is how much of several batches goes into one frame of the copy. They are durable together, and small ones need
// not fill a sector each any more.
const packedBytes = 1 << 20

// pack visits what the frames of the copy hold, each behind frameHeaderSize free bytes. The last one is empty: damage to the one
// before it does not look like a torn write.
func (r *recovery) pack(h segmentHeader, visit func([]byte) error) error {
	name := segmentName(r.dir, h.number)
	w, err := openWindow(r.fs, name)
	if err != nil {
		return err
	}
	defer w.close()
	b := make([]byte, frameHeaderSize)
	for at := h.sector(); at < r.tail; {
		f, ok, _ := h.nextFrame(w, at, r.tail)
		if w.err != nil {
			return unreadable(name, at, w.err)
		}
		if !ok || f.offset > at {
			return damaged(name, at, "a frame that was valid earlier in this recovery is now invalid")
		}
		if len(b) > frameHeaderSize && len(b)+len(f.payload) > packedBytes {
			if err := visit(b); err != nil {
				return err
			}
			b = b[:frameHeaderSize]
		}
		b = append(b, f.payload...)
		at = f.end
	}
	if len(b) > frameHeaderSize {
		if err := visit(b); err != nil {
			return err
		}
	}
	return visit(b[:frameHeaderSize])
}

// removeTemporaries makes room before anything is made. They count for
// nothing, so it does not matter how much of this survives.
func (r *recovery) removeTemporaries() error {
	for _, name := range r.list.temporaries {
		if err := r.fs.Remove(path.Join(r.dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// removeLeftovers removes everything that the store no longer consists of.
// A power cut may undo any part of it; the next Open does it again.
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
	for _, index := range r.list.snapshots[:len(r.list.snapshots)-1] {
		if err := r.fs.Remove(snapshotName(r.dir, index)); err != nil {
			return err
		}
	}
	return r.fs.SyncDir(r.dir)
}
