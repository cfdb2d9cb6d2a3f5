package wal

import (
	"fmt"
	"path"

	"go.etcd.io/raft/v3/raftpb"
)

// A segment's successor records the offset at which the segment's frames end. These negative values
// take the place of that offset when there is no such record.
const (
	endOpen    = -1 // the last segment, which may end in a torn write
	endUnknown = -2 // a later segment exists, but its record is unavailable (Inspect only)
)

// scanResult summarizes the frames of a segment.
type scanResult struct {
	end    int64 // offset after the last valid frame
	frames int
	sealed bool  // the last valid frame records a graceful shutdown
	torn   int64 // length of the torn write that starts at end, or 0
}

// scanVisitor receives each frame of a segment, and then its records.
type scanVisitor struct {
	frame func(offset int64)
	hard  func(hardState)
	entry func(offset int64, e *raftpb.Entry) error
}

// scan passes a segment's frames and records to visit, in order, and decides whether an invalid frame
// is a torn write or corruption. Open and Inspect both use it, so they cannot disagree.
//
// end is the successor's prevEnd, or endOpen, or endUnknown. After an error, the result describes the
// frames before it.
func (h *segmentHeader) scan(
	name string, w *window, end int64, visit scanVisitor,
) (s scanResult, err error) {
	s.end = min(h.sector(), w.size)
	if w.size < h.size {
		return s, damaged(name, w.size, "the file is truncated, expected %d bytes", h.size)
	}
	closed := end >= 0
	for !closed || s.end < end {
		f, found, torn := h.nextFrame(w, s.end, end)
		if w.err != nil {
			break
		}
		skippedInvalid := found && f.offset > s.end
		if closed && (!found || skippedInvalid || f.end > end) {
			break // corruption, reported below
		}
		if !found {
			// The log ends here. Any bytes that were written after it are a torn write.
			s.torn = torn
			return s, nil
		}
		if skippedInvalid {
			// Corruption: f was written only after the invalid frame had been synced.
			return s, damaged(name, s.end, "an invalid frame is followed by a valid one at offset %d", f.offset)
		}
		if f.kind == frameEnd && end == endUnknown {
			return s, nil
		}
		if f.kind == frameEnd {
			return s, &DamageError{
				File:   segmentName(path.Dir(name), h.number+1),
				Why:    fmt.Sprintf("it is missing, but %s records that it was created", name),
				Advice: "put back the missing file, or, " + adviceRejoin,
			}
		}
		if f.kind == 0 || f.kind > frameSecond {
			return s, fmt.Errorf("%w: %s has a frame of kind %d at offset %d", ErrVersion, name, f.kind, f.offset)
		}
		visit.frame(f.offset)
		err := eachRecord(f.payload, visit.hard, func(e *raftpb.Entry) error { return visit.entry(f.offset, e) })
		if err != nil {
			return s, damaged(name, f.offset, "the frame has a valid checksum but invalid contents: %v", err)
		}
		s.end, s.sealed = f.end, f.kind == frameSeal
		s.frames++
	}
	if w.err != nil {
		return s, unreadable(name, w.at, w.err)
	}
	if s.end != end { // a closed segment cannot be torn: it was durable before its successor existed
		return s, damaged(name, s.end, "an invalid frame is followed by segment %d", h.number+1)
	}
	return s, nil
}
