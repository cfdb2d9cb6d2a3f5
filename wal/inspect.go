package wal

import (
	"errors"
	"io/fs"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// Inspection is what a directory holds, good or bad. Nothing in the directory was changed.
type Inspection struct {
	Snapshots   []SnapshotFile // in order of their index
	Segments    []SegmentFile  // in order of their number
	Temporaries []string       // files that were being made, or removed; Open removes them
	// Recovered is what Open would return; nil if it would fail, with Err.
	Recovered *Recovered
	Err       error
}

// SnapshotFile is one snapshot. Only the newest counts: Open removes the others.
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
	// Used is where the frames end that were read.
	Used int64
	// Leftover: another segment stands for it, or the snapshot covers it. Open removes it.
	Leftover bool
	Frames   int
	// Entries, those that later ones replaced included; the lowest index, and that of the last entry, with which the log ended
	// there. 0 if there are none.
	Entries     int
	First, Last uint64
	Sealed      bool
	// TornBytes follow the last frame: of a batch that was being written.
	TornBytes int64
	Err       error // what is damaged, or why it cannot be read
}

// Record is one entry where it lies in the log.
type Record struct {
	File   string
	Offset int64 // of its frame
	Entry  *raftpb.Entry
}

// Inspect reads all of a store that can be read, past the first damage. visit, if it is not nil, gets every entry in every
// segment that is not a leftover, also those that were overwritten later. Errors: ErrNoStore, ErrUnfinished, or that of listing the
// directory; whatever else is wrong is in the Inspection.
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
	for _, step := range []func() error{r.anySnapshot, r.readSnapshot, r.wholeChain, r.readChain, r.settle} {
		if in.Err = step(); in.Err != nil {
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
		// Some damage shows only beside the segments before it.
		if at := (*DamageError)(nil); s.Err == nil && errors.As(in.Err, &at) && at.File == s.File {
			s.Err = in.Err
		}
		in.Segments = append(in.Segments, s)
	}
	return in, nil
}

func (r *recovery) anySnapshot() error {
	if len(r.list.snapshots) == 0 {
		return &DamageError{
			File: r.dir, Why: "there is a log but no snapshot",
			Advice: "put back the missing snapshot file, or, " + adviceRejoin,
		}
	}
	return nil
}

// wholeChain leaves no part of a chain behind: then every segment is looked at by itself.
func (r *recovery) wholeChain() error {
	err := r.findChain()
	if err != nil {
		r.chain = nil
	}
	return err
}

func inspectSnapshot(fsys vfs.FS, name string) SnapshotFile {
	s := SnapshotFile{File: name}
	b, err := readAll(fsys, name)
	if s.Bytes, s.Err = int64(len(b)), err; err != nil {
		return s
	}
	_, sn, err := decodeSnapshot(name, b)
	s.Index, s.Term, s.Voters, s.Err = sn.Index, sn.Term, len(sn.Voters), err
	return s
}

// inspectSegment looks at one segment by itself. Where its frames must end is known from its successor in the chain.
func (r *recovery) inspectSegment(number uint64, visit func(Record)) SegmentFile {
	s := SegmentFile{File: segmentName(r.dir, number), Number: number}
	w, err := openWindow(r.fs, s.File)
	if s.Err = err; err != nil {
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
	if id == (Identity{}) && len(head) >= segmentHeaderSize { // no snapshot can be read that says whose it is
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
	found, err := h.scan(s.File, w, end, func(hardState) {}, func(offset int64, e *raftpb.Entry) error {
		if s.Entries == 0 || e.GetIndex() < s.First {
			s.First = e.GetIndex()
		}
		s.Entries++
		s.Last = e.GetIndex()
		if visit != nil && !s.Leftover {
			visit(Record{s.File, offset, e})
		}
		return nil
	})
	s.Used, s.Frames, s.Sealed = found.end, found.frames, found.sealed
	if !s.Leftover {
		s.TornBytes, s.Err = found.torn, err
	}
	return s
}
