package simdisk

import (
	"encoding/binary"
	"io"
	"io/fs"
	"slices"
)

// The sync state of a sector or of a file's length.
const (
	clean = iota // cache and medium agree
	dirty        // modified; the next sync stores it
	lost         // its sync failed; later syncs skip it
)

const (
	// sectorSize is the unit in which a torn write mixes old and new bytes.
	sectorSize = 512
	// blockSectors is the number of sectors in a physical block, which the drive writes as a whole.
	blockSectors = 4096 / sectorSize
)

// inode is a file. Readers see the cache, and the medium survives a power cut.
type inode struct {
	cache       []byte
	medium      []byte // may extend past length, where it is unreachable
	length      int    // on the medium
	lengthState uint8  // clean, dirty or lost, as for sectors
	sectorState []uint8
	unsynced    bool // a sector or the length is not clean

	damage []*Damage
	hidden bool // the medium has corruption that the cache hides
}

func (n *inode) markDirty(from, to int) {
	if from >= to {
		return
	}
	n.unsynced = true
	for last := (to - 1) / sectorSize; len(n.sectorState) <= last; {
		n.sectorState = append(n.sectorState, clean)
	}
	for s := from / sectorSize; s*sectorSize < to; s++ {
		n.sectorState[s] = dirty
	}
}

func (n *inode) resize(size int) {
	if size == len(n.cache) {
		return
	}
	if size < len(n.cache) {
		// Truncated bytes read as zeros if the file grows again.
		n.markDirty(size, len(n.cache))
		n.overwritten(size, len(n.cache))
		n.cache = n.cache[:size]
	} else {
		n.cache = append(n.cache, make([]byte, size-len(n.cache))...)
	}
	n.lengthState, n.unsynced = dirty, true
}

func (n *inode) write(p []byte, off int) {
	n.resize(max(len(n.cache), off+len(p)))
	copy(n.cache[off:], p)
	n.markDirty(off, off+len(p))
	n.overwritten(off, off+len(p))
}

// sector returns the cached content of sector s, padded with zeros.
func (n *inode) sector(s int) (content [sectorSize]byte) {
	if from := s * sectorSize; from < len(n.cache) {
		copy(content[:], n.cache[from:])
	}
	return content
}

func (n *inode) store(s int, content []byte) {
	n.growMedium(s + 1)
	copy(n.medium[s*sectorSize:], content)
	n.stored(s, content)
}

// storeCached copies the sectors [first, end) from the cache to the medium.
func (n *inode) storeCached(first, end int) {
	n.growMedium(end)
	from, to := first*sectorSize, end*sectorSize
	k := 0
	if from < len(n.cache) {
		k = copy(n.medium[from:to], n.cache[from:])
	}
	clear(n.medium[from+k : to])
	if len(n.damage) > 0 {
		for s := first; s < end; s++ {
			n.stored(s, n.medium[s*sectorSize:(s+1)*sectorSize])
		}
	}
}

// growMedium extends the medium to at least the given number of sectors.
func (n *inode) growMedium(sectors int) {
	if end := sectors * sectorSize; len(n.medium) < end {
		n.medium = append(n.medium, make([]byte, end-len(n.medium))...)
	}
}

func (n *inode) sync() {
	if !n.unsynced {
		return
	}
	n.syncRange(0, len(n.sectorState)*sectorSize)
	if n.lengthState == dirty {
		n.length, n.lengthState = len(n.cache), clean
	}
	n.unsynced = slices.Contains(n.sectorState, lost) || n.lengthState == lost
}

// syncRange syncs the sectors of the bytes [from, to), and extends the durable length to cover them.
func (n *inode) syncRange(from, to int) {
	for s := from / sectorSize; s*sectorSize < to && s < len(n.sectorState); s++ {
		first := s
		for ; s*sectorSize < to && s < len(n.sectorState) && n.sectorState[s] == dirty; s++ {
			n.sectorState[s] = clean
		}
		if first < s {
			n.storeCached(first, s)
		}
	}
	to = min(to, len(n.cache))
	if to > n.length && n.lengthState == dirty {
		n.length = to
		if to == len(n.cache) {
			n.lengthState = clean
		}
	}
}

func (n *inode) syncFailed() {
	n.syncRangeFailed(0, len(n.sectorState)*sectorSize)
	if n.lengthState == dirty {
		n.lengthState = lost
	}
}

func (n *inode) syncRangeFailed(from, to int) {
	for s := from / sectorSize; s*sectorSize < to && s < len(n.sectorState); s++ {
		if n.sectorState[s] == dirty {
			n.sectorState[s] = lost
		}
	}
	if to > n.length && n.lengthState == dirty {
		n.lengthState = lost
	}
}

func (n *inode) powerCut(d *Disk) {
	if !n.unsynced && !n.hidden {
		return
	}
	if n.lengthState != clean {
		switch low, high := min(n.length, len(n.cache)), max(n.length, len(n.cache)); d.intN(3) {
		case 0:
			n.length = len(n.cache)
		case 1:
			n.length = low + d.intN(high-low+1)
		}
		n.lengthState = clean
	}
	written := make([]bool, len(n.sectorState)/blockSectors+1) // blocks that were being written
	for s, state := range n.sectorState {
		if state == clean {
			continue
		}
		n.sectorState[s] = clean
		written[s/blockSectors] = true
		switch content := n.sector(s); d.intN(3) {
		case 0:
			n.store(s, content[:])
		case 1:
			n.corrupt(d, s)
		}
	}
	n.corruptNeighbours(d, written)
	// Sectors past the end are gone: a file that grows again shows zeros.
	n.medium = n.medium[:min(len(n.medium), n.length)]
	n.cache = make([]byte, n.length)
	copy(n.cache, n.medium)
	n.unsynced, n.hidden = false, false
}

// corrupt fills a sector with garbage.
func (n *inode) corrupt(d *Disk, s int) {
	var garbage [sectorSize]byte
	for i := 0; i < sectorSize; i += 8 {
		binary.LittleEndian.PutUint64(garbage[i:], d.rng.Uint64())
	}
	n.store(s, garbage[:])
}

// corruptNeighbours corrupts some durable sectors that share a block with an interrupted write. The
// drive's read-modify-write cycle rewrites the whole block.
func (n *inode) corruptNeighbours(d *Disk, written []bool) {
	for block, hit := range written {
		if !hit || d.intN(4) > 0 {
			continue
		}
		for s := block * blockSectors; s < (block+1)*blockSectors && s*sectorSize < len(n.medium); s++ {
			if d.coinFlip() {
				n.corrupt(d, s)
			}
		}
	}
}

// handle is vfs.File on an inode.
type handle struct {
	d      *Disk
	n      *inode
	epoch  uint64
	closed bool
}

func (h *handle) usable() error {
	if h.closed || h.epoch != h.d.epoch {
		return ErrDead
	}
	return nil
}

func (h *handle) beginRead() error {
	if err := h.usable(); err != nil {
		return err
	}
	return h.d.beginRead()
}

func (h *handle) beginMutation(kind string) error {
	if err := h.usable(); err != nil {
		return err
	}
	return h.d.beginMutation(kind, "", h.n)
}

func (h *handle) ReadAt(p []byte, off int64) (int, error) {
	if err := h.beginRead(); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	if countDown(&h.d.failRead) {
		h.d.failedReads++
		return 0, ErrInjected
	}
	if off >= int64(len(h.n.cache)) {
		if len(p) == 0 {
			return 0, nil
		}
		return 0, io.EOF
	}
	k := copy(p, h.n.cache[off:])
	if k < len(p) {
		return k, io.EOF
	}
	return k, nil
}

func (h *handle) WriteAt(p []byte, off int64) (int, error) {
	if err := h.usable(); err != nil {
		return 0, err
	}
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	// A write is partial if the process stops during it, or if it fails.
	wasStopped := h.d.stopped
	cause := h.d.beginMutation("write", "", h.n)
	if wasStopped {
		return 0, cause
	}
	if cause == nil && countDown(&h.d.failWrite) {
		cause = ErrInjected
	}
	if cause != nil {
		if len(p) == 0 {
			return 0, cause
		}
		k := h.d.intN(len(p) + 1)
		if h.d.coinFlip() {
			k = k / sectorSize * sectorSize
		}
		h.n.write(p[:k], int(off))
		return k, cause
	}
	if h.d.copyOnWrite && len(p) > 0 && h.d.Free() == 0 {
		k := h.d.intN(len(p)) / sectorSize * sectorSize // a prefix still fitted
		if int(off)+k <= len(h.n.cache) {
			h.n.write(p[:k], int(off))
		}
		return 0, noSpace("write in place")
	}
	if k := h.d.allocate(h.n, int(off)+len(p)) - int(off); k < len(p) {
		if k > 0 {
			h.n.write(p[:k], int(off))
		}
		return max(k, 0), noSpace("write")
	}
	h.n.write(p, int(off))
	return len(p), nil
}

func (h *handle) Sync() error {
	if err := h.beginMutation("sync"); err != nil {
		return err
	}
	if countDown(&h.d.failSync) {
		h.n.syncFailed()
		return ErrInjected
	}
	h.n.sync()
	return nil
}

// SyncRange is the second half of WriteSynced, for callers that pause between the write and the sync.
func (h *handle) SyncRange(off int64, length int) error {
	if err := h.beginMutation("sync"); err != nil {
		return err
	}
	if countDown(&h.d.failSync) {
		h.n.syncRangeFailed(int(off), int(off)+length)
		return ErrInjected
	}
	h.n.syncRange(int(off), int(off)+length)
	return nil
}

func (h *handle) WriteSynced(p []byte, off int64) error {
	if _, err := h.WriteAt(p, off); err != nil {
		return err
	}
	return h.SyncRange(off, len(p))
}

func (h *handle) Truncate(size int64) error {
	if err := h.beginMutation("truncate"); err != nil {
		return err
	}
	if size < 0 {
		return fs.ErrInvalid
	}
	if h.d.allocate(h.n, int(size)) < int(size) {
		return noSpace("truncate")
	}
	h.n.resize(int(size))
	return nil
}

// Allocate implements vfs.Allocate. This disk has no sparse files, so growing one reserves its space.
func (h *handle) Allocate(size int64) error { return h.Truncate(size) }

func (h *handle) Size() (int64, error) {
	if err := h.beginRead(); err != nil {
		return 0, err
	}
	return int64(len(h.n.cache)), nil
}

func (h *handle) Close() error {
	if err := h.usable(); err != nil {
		return err
	}
	h.closed = true
	h.d.open--
	return nil
}
