package wal

import (
	"fmt"
	"path"

	"go.etcd.io/raft/v3/raftpb"
)

// Where the frames of a segment end, if no successor's head says so.
const (
	endOpen    = -1 // it is the last segment: a batch may have been on its way
	endUnknown = -2 // it has a successor that does not say (inspection only)
)

// scan is what a segment's frames came to.
type scan struct {
	end    int64 // of the last good one
	frames int
	sealed bool  // the last one is a seal
	torn   int64 // bytes behind it, of a batch that was being written
}

// scan reads a segment's frames in order and judges whatever is wrong with them: the one judgement, for recovery and for
// inspection. end is where the successor's head says that they end, or endOpen, or endUnknown. What was read before the damage
// is in the result.
func (h *segmentHeader) scan(name string, w *window, end int64, hard func(hardState), entry func(offset int64, e *raftpb.Entry) error) (s scan, err error) {
	s.end = min(h.sector(), w.size)
	if w.size < h.size {
		return s, damaged(name, w.size, "the file is truncated, expected %d bytes", h.size)
	}
	for end < 0 || s.end < end {
		f, ok, last := h.nextFrame(w, s.end, end)
		if w.err != nil || end >= 0 && (!ok || f.offset > s.end || f.end > end) {
			break
		}
		if !ok { // it is what was being written when the last run ended
			s.torn = last - s.end
			return s, nil
		}
		if f.offset > s.end { // a batch was written after this place had been synced
			return s, damaged(name, s.end, "an invalid frame is followed by a valid one at offset %d", f.offset)
		}
		if f.kind == frameEnd && end == endUnknown {
			return s, nil
		}
		if f.kind == frameEnd {
			return s, &DamageError{
				File: segmentName(path.Dir(name), h.number+1), Why: fmt.Sprintf("it is missing, but %s records that it was created", name),
				Advice: "put back the missing file, or, " + adviceRejoin,
			}
		}
		if f.kind == 0 || f.kind > frameSecond {
			return s, fmt.Errorf("%w: %s has a frame of kind %d at offset %d", ErrVersion, name, f.kind, f.offset)
		}
		err := eachRecord(f.payload, hard, func(e *raftpb.Entry) error { return entry(f.offset, e) })
		if err != nil {
			return s, damaged(name, f.offset, "the frame has a valid checksum but invalid contents: %v", err)
		}
		s.end, s.sealed = f.end, f.kind == frameSeal
		s.frames++
	}
	if w.err != nil {
		return s, unreadable(name, w.at, w.err)
	}
	if s.end != end { // up to there everything was durable when the successor was begun
		return s, damaged(name, s.end, "an invalid frame is followed by segment %d", h.number+1)
	}
	return s, nil
}
