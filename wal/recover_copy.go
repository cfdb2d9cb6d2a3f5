package wal

import (
	"errors"
	"fmt"
)

// continueLog creates the active segment, from a copy of the log's end. A torn write lies after
// validEnd, and is not copied.
//
// The copy is needed even if nothing is torn. After a failed sync, the last valid frame may exist
// only in the page cache, and another sync of the old file may succeed without writing it.
//
// A directory sync makes every name durable that recovery relied on, including the snapshot's. No
// segment or snapshot may be removed before one.
func (r *recovery) continueLog() (activeSegment, error) {
	active, err := r.copyLastSegment()
	if errors.Is(err, ErrFull) {
		active, err = r.copyInPlaceOfLeftovers()
	}
	if errors.Is(err, ErrFull) {
		active, err = r.copyLastFrame()
	}
	if errors.Is(err, ErrFull) {
		err = fmt.Errorf("recovery cannot copy the end of the log; free some disk space and restart: %w", err)
	}
	return active, err
}

func (r *recovery) lastSegment() segmentHeader { return r.chain[len(r.chain)-1] }

// copyLastSegment replaces the last segment with a copy of its valid frames. If no segment with
// room for more fits, the copy is just large enough for them.
func (r *recovery) copyLastSegment() (activeSegment, error) {
	old := r.lastSegment()
	header := old // keeps old.first, which records that the copy replaces the old segment
	if active, err := r.copyToShortSegment(header); !cannotAllocate(err) {
		return active, err
	}
	free, err := freeBytes(r.fs, r.dir)
	if err != nil {
		return activeSegment{}, err
	}
	// The old segment is removed next, and the space for the next recovery (headroom.go) must be free
	// after that.
	if size := fitSegment(r.opt.SegmentBytes, free+old.size, 0); size > 0 {
		active, err := r.copyFrames(header, old.sector(), size, 0)
		if !errors.Is(err, ErrFull) {
			return active, err
		}
	}
	return r.copyFrames(header, old.sector(), 0, 0)
}

// copyToShortSegment copies the last segment's frames to a small segment, which keeps the next recovery
// quick (short.go). It leaves just enough room for the batches that arrive before the next segment is
// prepared.
func (r *recovery) copyToShortSegment(header segmentHeader) (activeSegment, error) {
	if err := r.short.probe(); err != nil {
		return activeSegment{}, err
	}
	return r.copyFrames(header, header.sector(), 0, roundUp(r.opt.ShortBytes/4))
}

// copyInPlaceOfLeftovers removes the files that an interrupted recovery has left, and then tries again
// to copy the last segment.
func (r *recovery) copyInPlaceOfLeftovers() (activeSegment, error) {
	err := r.fs.SyncDir(r.dir)
	if err == nil {
		err = r.removeLeftovers(r.lastSegment().number)
	}
	if err != nil {
		return activeSegment{}, err
	}
	return r.copyLastSegment()
}

// copyLastFrame closes the last segment before its last frame, and starts a new one with that frame.
// All earlier frames were synced before it was written.
func (r *recovery) copyLastFrame() (activeSegment, error) {
	old, header := r.lastSegment(), r.beforeLast
	header.id, header.first = old.id, old.number+1
	active, err := r.copyFrames(header, header.prevEnd, 0, 0)
	if err != nil {
		return activeSegment{}, err
	}
	r.closed = append(r.closed, closedSegment{number: old.number, lastIndex: header.lastIndex})
	if old.version != formatSegment.version {
		return active, nil // its frames share sectors, so nothing may be written there
	}
	f, err := r.fs.Open(segmentName(r.dir, old.number))
	if err == nil {
		closed := activeSegment{file: f, header: old, end: header.prevEnd}
		_, err = closed.writeEndMarker()
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return activeSegment{}, errors.Join(err, active.file.Close())
	}
	return active, nil
}

// copyFrames publishes a zero-filled segment of at least minSize bytes, with the last segment's valid
// frames from an offset on. It fills in the header's number, version, salt and size. It adds room for
// more frames, but only up to the size of a short segment, or each restart would lengthen the copy.
func (r *recovery) copyFrames(header segmentHeader, from, minSize, room int64) (activeSegment, error) {
	header.number, header.reuses = r.lastSegment().number+1, 0
	header.version, header.salt = formatSegment.version, saltOf(header.id, header.number)
	need := int64(2 * sectorSize) // for the header and the end marker
	err := r.pack(from, func(b []byte) error { need += roundUp(int64(len(b))); return nil })
	if err != nil {
		return activeSegment{}, err
	}
	header.size = max(minSize, need, min(need+room, r.opt.ShortBytes))
	name := segmentName(r.dir, header.number)
	f, err := blankSegment(r.fs, name, header.size)
	if err != nil {
		return activeSegment{}, fmt.Errorf("a segment of %d bytes: %w", header.size, err)
	}
	end := int64(sectorSize)
	_, err = f.WriteAt(header.encode(), 0)
	if err == nil {
		err = r.pack(from, func(b []byte) error {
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
		return activeSegment{}, abortTemporary(r.fs, name, f, err)
	}
	return activeSegment{file: f, header: header, end: end}, nil
}

// packedBytes limits the batches that share one frame of the copy. The whole copy becomes durable at
// once, so small batches no longer need a sector each.
const packedBytes = 1 << 20

// pack calls visit with each payload of a copy that begins at an offset, preceded by frameHeaderSize
// reserved bytes. The last payload is empty: it is a sync marker, so that later corruption of the
// frame before it is not mistaken for a torn write.
func (r *recovery) pack(from int64, visit func([]byte) error) error {
	h := r.lastSegment()
	name := segmentName(r.dir, h.number)
	w, err := openWindow(r.fs, name)
	if err != nil {
		return err
	}
	defer w.close()
	b := make([]byte, frameHeaderSize)
	for at := from; at < r.validEnd; {
		f, ok, _ := h.nextFrame(w, at, r.validEnd)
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
