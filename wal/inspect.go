package wal

import (
	"errors"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// Inspection describes the files of a store, whether intact or corrupt.
type Inspection struct {
	Snapshots   []SnapshotFile // in order of their index
	Segments    []SegmentFile  // in order of their number
	Temporaries []string       // files that were being created or discarded; Open removes them
	// Recovered is the result that Open would return. If Open would fail, it is nil and Err is set.
	Recovered *Recovered
	Err       error
}

// SnapshotFile describes one snapshot. Open uses the newest and removes the others.
type SnapshotFile struct {
	File        string
	Bytes       int64
	Index, Term uint64
	Voters      int
	Err         error // why it cannot be read
}

// SegmentFile is one segment of the log.
type SegmentFile struct {
	File   string
	Number uint64
	Bytes  int64
	// Used is the offset after the last frame that was read.
	Used int64
	// Leftover reports that another segment replaces this one, or that the snapshot covers it. Open
	// removes such a segment.
	Leftover bool
	Frames   int
	// Entries counts the segment's entries, including those that were replaced later.
	Entries int
	// First is the lowest index in the segment, and Last is the index of the entry that was written
	// last. Both are 0 if there are no entries.
	First, Last uint64
	Sealed      bool // its last frame records a graceful shutdown
	// TornBytes is the length of the torn write after the last valid frame.
	TornBytes int64
	Err       error // why the segment is corrupt or unreadable
}

// Record is a log entry with its location.
type Record struct {
	File   string
	Offset int64 // of its frame
	Entry  *raftpb.Entry
}

// Inspect reads as much of a store as it can, continuing past corruption, and changes nothing. If
// visit is not nil, it receives every entry of every segment that is not a leftover, including
// entries that were replaced later.
//
// Inspect fails only with ErrNoStore, ErrUnfinished, ErrSettingAside or an error from listing the
// directory. It reports all other problems in the Inspection.
func Inspect(fsys vfs.FS, dir string, visit func(Record)) (*Inspection, error) {
	l, err := list(fsys, dir)
	if err == nil {
		err = l.unfinished(dir)
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(l.snapshots) == 0 && len(l.segments) == 0 {
		return nil, errors.Join(ErrNoStore, err)
	}
	if err != nil {
		return nil, err
	}
	in := &Inspection{Temporaries: l.temporaries}
	r := &recovery{fs: fsys, dir: dir, list: l}
	steps := []func() error{r.requireSnapshot, r.readSnapshot, r.findWholeChain, r.readChain, r.reconcile}
	for _, step := range steps {
		in.Err = step()
		if in.Err != nil {
			break
		}
	}
	if in.Err == nil {
		in.Recovered = &r.out
	}
	for _, index := range l.snapshots {
		in.Snapshots = append(in.Snapshots, inspectSnapshot(fsys, snapshotName(dir, index)))
	}
	for _, number := range l.segments {
		s := r.inspectSegment(number, visit)
		// Some corruption shows only when a segment is read after its predecessors.
		if at := (*DamageError)(nil); s.Err == nil && errors.As(in.Err, &at) && at.File == s.File {
			s.Err = in.Err
		}
		in.Segments = append(in.Segments, s)
	}
	return in, nil
}

func (r *recovery) requireSnapshot() error {
	if len(r.list.snapshots) == 0 {
		return &DamageError{
			File: r.dir, Why: "there is a log but no snapshot",
			Advice: "put back the missing snapshot file, or, " + adviceRejoin,
		}
	}
	return nil
}

// findWholeChain selects the chain of segments that make up the log. After an error it selects none.
// Each segment is then inspected on its own, and none is mistaken for a leftover.
func (r *recovery) findWholeChain() error {
	err := r.findChain()
	if err != nil {
		r.chain = nil
	}
	return err
}

func inspectSnapshot(fsys vfs.FS, name string) SnapshotFile {
	s := SnapshotFile{File: name}
	b, err := readAll(fsys, name)
	s.Bytes, s.Err = int64(len(b)), err
	if err != nil {
		return s
	}
	_, sn, err := decodeSnapshot(name, b)
	s.Index, s.Term, s.Voters, s.Err = sn.Index, sn.Term, len(sn.Voters), err
	return s
}

// inspectSegment scans one segment. Its successor in the chain, if any, records where its frames
// end.
func (r *recovery) inspectSegment(number uint64, visit func(Record)) SegmentFile {
	s := SegmentFile{File: segmentName(r.dir, number), Number: number}
	w, err := openWindow(r.fs, s.File)
	if err != nil {
		s.Err = err
		return s
	}
	defer w.close()
	s.Bytes = w.size
	head := slices.Clone(w.view(0, segmentHeaderSize))
	if w.err != nil {
		s.Err = unreadable(s.File, 0, w.err)
		return s
	}
	at := slices.IndexFunc(r.chain, func(h segmentHeader) bool { return h.number == number })
	id := r.out.Identity
	if id == (Identity{}) && len(head) >= segmentHeaderSize { // no readable snapshot gave the identity
		id = getIdentity(head[40:])
	}
	s.Leftover = at < 0 && len(r.chain) > 0
	h, err := decodeSegmentHeader(s.File, number, id, head)
	if err != nil {
		if !s.Leftover {
			s.Err = err
		}
		return s
	}
	end := int64(endOpen)
	switch {
	case at >= 0 && at+1 < len(r.chain):
		end = r.chain[at+1].prevEnd
	case number < r.list.segments[len(r.list.segments)-1]:
		end = endUnknown
	}
	entry := func(offset int64, e *raftpb.Entry) error {
		if s.Entries == 0 || e.GetIndex() < s.First {
			s.First = e.GetIndex()
		}
		s.Entries++
		s.Last = e.GetIndex()
		if visit != nil && !s.Leftover {
			visit(Record{s.File, offset, e})
		}
		return nil
	}
	found, err := h.scan(s.File, w, end, scanVisitor{func(int64) {}, func(hardState) {}, entry})
	s.Used, s.Frames, s.Sealed = found.end, found.frames, found.sealed
	if !s.Leftover {
		s.TornBytes, s.Err = found.torn, err
	}
	return s
}
