package wal

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"strings"
)

// A segment that compaction has dropped can be reused unchanged as the spare, the file that becomes the
// next segment (short.go), so that the log writes each sector once instead of filling it with zeros
// first. Its old frames are then stale: each frame's CRC covers a salt that is unique to its segment,
// so the old frames fail the check as reliably as torn ones.
//
//	rotate            Cut                Recycle         PrepareSegment    rotate
//	segment-7   -->   used-7.tmp   -->   (kept)    -->   (the spare)  -->  segment-12
//	                                                                       [header|new|new|stale|stale]
//
// A segment is reused only if all of this holds:
//   - It is short, and this run has created it. A disk that was rolled back repeats numbers, and so
//     salts. A copy that recovery has made is not reused either.
//   - Every frame took one sector. Salts are predictable, so a client's bytes at the start of a
//     sector could imitate a frame of a later segment.
//   - Its frames and end marker fill the file. All stale frames then have one salt, and the new
//     header names its segment, so that recovery can tell them from a torn write.

const (
	usedPrefix = "used-"
	// maxUsed bounds the space that dropped segments keep. A steady load needs two of them, and a
	// member that compacts late needs a third.
	maxUsed = 3
)

// fillsItsFile reports whether the end marker of a segment that is being closed takes its last sector.
func (a activeSegment) fillsItsFile() bool { return a.end+sectorSize == a.header.size }

// retiredName returns the name of a dropped segment, without the suffix of temporary files.
func (c closedSegment) retiredName(dir string) string {
	if c.reusable {
		return path.Join(dir, fmt.Sprintf("%s%016x", usedPrefix, c.number))
	}
	return segmentName(dir, c.number)
}

// Recycle keeps some of the files that Cut returned as future segments, and returns the rest for
// Discard. It keeps none while space is short. The call is optional. Only the file goroutine may
// make it.
func (s *Store) Recycle(retired []string) (rest []string, err error) {
	if err := s.usable(); err != nil {
		return nil, err
	}
	h := s.short
	for _, file := range retired {
		name := strings.TrimSuffix(file, temporary)
		number, reusable := parseHex(path.Base(name), usedPrefix)
		if !reusable || len(h.used) == maxUsed {
			rest = append(rest, file)
			continue
		}
		h.used = append(h.used, &nextSegment{name: name, size: h.opt.ShortBytes, reuses: number})
	}
	if len(rest) == len(retired) {
		return rest, nil
	}
	if err := h.requireAmpleForSpare(s.expected.Load()); err != nil && !errors.Is(err, ErrFull) {
		return nil, s.fail(err)
	}
	return rest, nil
}

// requireAmpleForSpare returns ErrFull unless the disk would be far from full even with a new spare. If
// space is short, it first removes the segments that are kept for reuse, which may be enough.
func (h *shortSegments) requireAmpleForSpare(expected uint64) error {
	need := uint64(h.opt.ShortBytes) + expected
	err := h.requireAmple(need)
	if !errors.Is(err, ErrFull) || len(h.used) == 0 {
		return err
	}
	if err := h.freeUsed(); err != nil {
		return err
	}
	return h.requireAmple(need)
}

// keepsSpaceThatIsShort reports whether the dropped segments that are kept for reuse must be freed,
// given a new measurement of the disk.
func (h *shortSegments) keepsSpaceThatIsShort(free, inodes, expected uint64) bool {
	if len(h.used) == 0 {
		return false
	}
	return free < h.ampleBytes(uint64(h.opt.ShortBytes)+expected) || inodes < ampleInodes
}

func (h *shortSegments) freeUsed() (err error) {
	for _, n := range h.used {
		err = errors.Join(err, h.remove(n))
	}
	h.used = nil
	return err
}

// offerUsed makes one of the segments that are kept for reuse the spare, and reports whether there was
// one.
func (h *shortSegments) offerUsed() (offered bool, err error) {
	for len(h.used) > 0 {
		n := h.used[0]
		h.used = h.used[1:]
		f, err := h.open(n)
		if f != nil {
			if err := f.Close(); err != nil {
				return false, err
			}
			h.spare.Store(n)
			return true, nil
		}
		if err := errors.Join(err, h.remove(n)); err != nil {
			return false, err
		}
	}
	return false, nil
}

// writtenEnd returns the offset after the last byte that was written to a segment, but at least from.
// stale is how many bytes before that offset, and after from, are those of stale frames.
func (h *segmentHeader) writtenEnd(w *window, from int64) (end, stale int64) {
	if h.reuses == 0 {
		return w.nonzeroEnd(from), 0
	}
	earlier := segmentHeader{version: h.version, salt: saltOf(h.id, h.reuses)}
	end = from
	var staleSoFar int64
	for at := from; at < w.size && w.err == nil; at += sectorSize {
		if _, isStale := earlier.frameAt(w, at); isStale {
			staleSoFar += sectorSize
		} else if written := bytes.TrimRight(w.view(at, sectorSize), "\x00"); len(written) > 0 {
			end, stale = at+int64(len(written)), staleSoFar
		}
	}
	return end, stale
}
