package core

import (
	"encoding/binary"
	"hash/crc32"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/container"
)

// Image is an incremental snapshot. It encodes the state at one index, a slice (a fixed number of
// records) at a time, while the table goes on applying entries. Its parts add up to what Snapshot would
// have returned at that index, except for the order of the records.
//
// A cursor walks through the sessions, then the locks, then the files:
//
//	sessions  [ encoded | cursor -> not yet encoded ....... ] created later
//	locks     [ not yet encoded ........................... ] created later
//	                        ^ about to change: encoded early
//
// It works like copy-on-write. A record that is about to change or be removed is encoded at that
// moment (snapshot_image_preserve.go), and the cursor skips it later. Early locks and files are buffered until
// their section begins, so that a lock never precedes its sessions. A lock with many holds and
// waiters is itself encoded in slices (snapshot_image_split.go). The history comes last. Its messages never
// change, so the image only copies the list of them.
//
// The alternatives cost more. A second table that replays the log in the background doubles the
// memory, persistent data structures allocate for every request, and Go cannot fork. The price of
// this method is that the bytes depend on timing. The hash does not, because it ignores record order.
type Image struct {
	c     *Core
	index uint64
	// epoch identifies this image. A record with this epoch is already encoded, or was created after
	// the image began.
	epoch uint32
	slice int // how many records each Next encodes

	section  imageSection
	sessions cursor[session, sessionInOrder]
	locks    cursor[lock, lockInOrder]
	files    cursor[file, fileInOrder]
	history  []*dlmv1.EndedHold // those that are not encoded yet
	split    splitLocks
	fileIDs  map[uint64]bool

	out                    encoder // the current section
	earlyLocks, earlyFiles encoder // records whose section has not begun
	tail                   encoder // encoded when the image began

	ready    [][]byte // output that precedes out
	returned []byte   // the part that Next returned last
	spare    []byte   // the part before that, which out reuses as its next buffer
	crc      uint32   // of the parts returned so far
}

// imageSection is the part of the snapshot that an Image is writing.
type imageSection uint8

const (
	sectionSessions imageSection = iota
	sectionLocks
	sectionFiles
	sectionHistory
	sectionDone
)

// cursor iterates over a list that changes between its steps.
type cursor[T any, L container.Linker[T]] struct {
	list *container.List[T, L]
	at   *T  // the next item, or nil at the end
	left int // how many of the image's items are not encoded yet
}

func newCursor[T any, L container.Linker[T]](l *container.List[T, L]) cursor[T, L] {
	return cursor[T, L]{list: l, at: l.First, left: l.Len}
}

// next returns the next item, or nil at the end.
func (k *cursor[T, L]) next() *T {
	item := k.at
	if item != nil {
		k.at = k.list.Link(item).Next
	}
	return item
}

// skip moves the cursor off an item that is about to be removed from the list.
func (k *cursor[T, L]) skip(item *T) {
	if k.at == item {
		k.at = k.list.Link(item).Next
	}
}

const (
	// imageBytes ends a slice early if its records are large.
	imageBytes = 256 << 10
	// imagePart limits the bytes that one call of Next returns.
	imagePart = 1 << 20
	// imageItems limits how many holds and waiters of a lock are encoded at once, and so the delay of
	// an entry that changes the lock.
	imageItems = 64
	// typicalRecordBytes is used to size the buffer.
	typicalRecordBytes = 128
)

// BeginImage starts an image of the state as of the last applied entry. slice is the number of records
// that each call of Next encodes, and must be at least 1. Call Next between entries until it is done,
// or call Stop. BeginImage returns nil if another image is in progress.
func (c *Core) BeginImage(slice int) *Image {
	if c.image != nil {
		return nil
	}
	c.imageEpoch++
	format := c.snapshotFormat()
	i := &Image{
		c: c, index: c.index, epoch: c.imageEpoch, slice: slice,
		sessions:   newCursor(&c.sessions.order),
		locks:      newCursor(&c.locks.order),
		files:      newCursor(&c.files.order),
		history:    c.history.Records(),
		split:      splitLocks{maxItems: min(slice, imageItems), lastToken: c.lastToken, lastWaiter: c.lastWaiter},
		fileIDs:    map[uint64]bool{},
		out:        encoder{format: format},
		earlyLocks: encoder{format: format},
		earlyFiles: encoder{format: format},
		tail:       encoder{format: format},
	}
	i.out.head(c)
	i.out.count(i.sessions.left)
	i.earlyLocks.count(i.locks.left)
	i.earlyFiles.count(i.files.left)
	i.tail.tail(c)
	c.image = i
	return i
}

// Index returns the log index whose state the image has.
func (i *Image) Index() uint64 { return i.index }

// Files returns the IDs of the image's files. The set is complete once Next is done.
func (i *Image) Files() map[uint64]bool { return i.fileIDs }

// Stop abandons the image. It does nothing if the image is done.
func (i *Image) Stop() {
	if i.c.image == i {
		i.c.image = nil
	}
}

// Next encodes a slice and returns the next part of the snapshot, which has at most 1 MiB and may be
// empty. done is true for the last part.
//
// Its time is proportional to the slice. Each hold and each waiter counts as a record, and so does a
// session with all its recorded responses.
//
// The part is valid until the next call, which reuses its memory. Otherwise an image would produce
// its own size in garbage, and collecting that delays requests more than encoding does.
func (i *Image) Next() (part []byte, done bool) {
	i.spare = i.returned
	if len(i.ready) == 0 {
		i.encodeSlice()
	}
	part = i.takePart()
	i.crc = crc32.Update(i.crc, castagnoli, part)
	done = i.section == sectionDone && len(i.ready) == 0
	if done {
		part = binary.LittleEndian.AppendUint32(part, i.crc)
		i.c.image = nil
	}
	i.returned = part
	return part, done
}

// encodeSlice encodes the next records, and leaves at least one buffer in ready.
func (i *Image) encodeSlice() {
	left := i.sessions.left + i.locks.left + i.files.left + len(i.history)
	i.out.b = slices.Grow(i.out.b, min(min(i.slice, left)*typicalRecordBytes, imageBytes+imageBytes/8))
	for budget := i.slice; budget > 0 && i.section != sectionDone; {
		if len(i.ready) > 0 || len(i.out.b) >= imageBytes {
			break // there is enough to return
		}
		budget -= i.step()
	}
	if len(i.out.b) > 0 || len(i.ready) == 0 {
		i.flush()
	}
}

// takePart removes at most imagePart bytes from the front of ready.
func (i *Image) takePart() []byte {
	first := i.ready[0]
	if len(first) > imagePart {
		i.ready[0] = first[imagePart:]
		return first[:imagePart:imagePart]
	}
	i.ready = i.ready[1:]
	return first
}

// flush moves the buffer of i.out to i.ready.
func (i *Image) flush() {
	i.ready = append(i.ready, i.out.b)
	i.out.b, i.spare = i.spare[:0], nil
}

// step visits one record or begins the next section. It returns its cost, in records.
func (i *Image) step() int {
	switch i.section {
	case sectionSessions:
		if i.sessions.left == 0 {
			i.beginSection(sectionLocks, &i.earlyLocks)
		} else {
			i.session(i.sessions.next())
		}
	case sectionLocks:
		switch {
		case len(i.split.queue) > 0:
			return i.continueSplitLock()
		case i.locks.left > 0:
			return i.lock(i.locks.next())
		}
		i.out.endOfLocks()
		i.beginSection(sectionFiles, &i.earlyFiles)
	case sectionFiles:
		if i.files.left == 0 {
			i.section = sectionHistory
			i.out.count(len(i.history))
		} else {
			i.file(i.files.next())
		}
	case sectionHistory:
		if len(i.history) == 0 {
			i.beginSection(sectionDone, &i.tail)
		} else {
			i.out.endedHold(i.history[0])
			i.history = i.history[1:]
		}
	}
	return 1
}

// beginSection outputs what has been buffered for a section. It does not copy a large buffer.
func (i *Image) beginSection(section imageSection, buffered *encoder) {
	i.section = section
	if len(buffered.b) < imageBytes/8 {
		i.out.b = append(i.out.b, buffered.b...)
	} else {
		i.flush()
		i.ready = append(i.ready, buffered.b)
	}
	buffered.b = nil
}

// session encodes a session, unless it is already encoded or is newer than the image.
func (i *Image) session(s *session) {
	if s.imageEpoch == i.epoch {
		return
	}
	s.imageEpoch = i.epoch
	i.sessions.left--
	i.out.session(s)
}

// lock encodes a lock, or begins to if the lock is large, unless it is already encoded or is newer than
// the image. It returns its cost, in records.
func (i *Image) lock(l *lock) int {
	if l.imageEpoch == i.epoch {
		return 1
	}
	l.imageEpoch = i.epoch
	i.locks.left--
	items := i.c.locks.holdCount(l) + l.waiters.Len
	if items > i.split.maxItems {
		i.beginSplitLock(l)
		return 1
	}
	i.lockEncoder().lock(&i.c.locks, l)
	return max(items, 1)
}

// lockEncoder returns the encoder that takes lock records now.
func (i *Image) lockEncoder() *encoder {
	if i.section < sectionLocks {
		return &i.earlyLocks
	}
	return &i.out
}

// file encodes a file, unless it is already encoded or is newer than the image.
func (i *Image) file(f *file) {
	if f.imageEpoch == i.epoch {
		return
	}
	f.imageEpoch = i.epoch
	i.files.left--
	i.fileIDs[f.ID] = true
	e := &i.out
	if i.section < sectionFiles {
		e = &i.earlyFiles
	}
	e.file(f)
}
