package wal

import (
	"bytes"
	"errors"
	"hash/crc32"
	"path"
	"slices"

	"dlm/wal/vfs"
)

// RecoverFile checks, at start, a file that the recovered snapshot counts on:
// it exists, it is long enough, and its tail is the one with tailCRC. A last
// sector that a power cut spoilt while the file grew is repaired from its
// slot. After that the file continues at length.
//
// Full blocks are verified when they are read.
func (s *Store) RecoverFile(id, length uint64, tailCRC uint32) error {
	if err := s.usable(); err != nil {
		return err
	}
	if length == 0 {
		return nil // nothing was promised; the first write creates it
	}
	o, err := s.openPair(id)
	if err != nil {
		return s.openDamage(id, err)
	}
	x, err := s.examine(id, length, tailCRC, o)
	if err == nil {
		err = s.repair(x, o)
	}
	if err = errors.Join(err, o.close()); err != nil {
		return s.fail(err)
	}
	s.files.state[id] = &fileState{
		length: length, crc: blockCRC(id, length/BlockSize, x.tail), inherited: true, old: x.layout == &oldLayout,
	}
	return nil
}

// examination is what the end of a file and of its sidecar should be. It is
// the one judgement, for recovery and for inspection, and changes nothing.
type examination struct {
	id, length uint64
	layout     *layout
	slots      [2]slot
	tail       []byte // of the last, incomplete block
	crcs       []byte // of the sidecar's last sector, up to the last CRC
	// What is there differs and has to be written again.
	tailSpoilt, crcsSpoilt bool
}

// firstCRC is the block of the first checksum in crcs.
func (x *examination) firstCRC() uint64 { return uint64(x.layout.lastCRCs(x.length)-x.layout.crcs) / 4 }

// examine returns what it knows also with the error of a damaged tail.
func (s *Store) examine(id, length uint64, tailCRC uint32, o *openFile) (*examination, error) {
	name := fileName(s.dir, id) + sidecarSuffix
	head := make([]byte, newLayout.crcs)
	if err := readAtMost(o.side, head, 0); err != nil {
		return nil, unreadable(name, 0, err)
	}
	version, err := checkFileHeader(name, head[:sidecarHeaderSize], formatSidecar)
	if err != nil {
		return nil, err
	}
	if got := le.Uint64(head[16:]); got != id {
		return nil, damaged(name, 16, "it belongs to file %016x", got)
	}
	x := &examination{id: id, length: length, layout: layoutOf(version)}
	for i := range x.slots {
		x.slots[i] = x.layout.decodeSlot(id, head[x.layout.slot+int64(i)*x.layout.size:])
	}
	x.tail = make([]byte, length%BlockSize)
	start := int64(length) - int64(len(x.tail))
	if err := readFull(o.data, x.tail, start); err != nil {
		return nil, s.shortDamage(id, o.data, start, length, err)
	}
	from := x.layout.lastCRCs(length)
	x.crcs = make([]byte, x.layout.placeOf(length/BlockSize)-from)
	if err := readAtMost(o.side, x.crcs, from); err != nil {
		return nil, unreadable(name, from, err)
	}
	if err := s.mendCRCs(x, o); err != nil {
		return nil, err
	}
	return x, s.mendTail(x, tailCRC)
}

func (s *Store) mendTail(x *examination, tailCRC uint32) error {
	damage := s.tailDamage(x.id, x.length, x.tail, tailCRC)
	if damage == nil {
		return nil
	}
	at := x.layout.lastData(x.length) - (x.length - uint64(len(x.tail)))
	for i := range x.slots {
		if !x.layout.coversData(&x.slots[i], x.length) {
			continue
		}
		mended := slices.Clone(x.tail)
		copy(mended[at:], x.slots[i].data)
		if crc32.Checksum(mended, castagnoli) == tailCRC {
			x.tail, x.tailSpoilt = mended, true
			return nil
		}
	}
	return damage
}

// mendCRCs takes CRCs of the sidecar's last sector from the slots that have
// it, but for those that their block confirms. A slot was made of what lay in
// place then, and that may have been damaged: it must not take the place of
// what is right.
func (s *Store) mendCRCs(x *examination, o *openFile) error {
	first := x.firstCRC()
	mended := slices.Clone(x.crcs)
	for at := 0; at < len(mended); at += 4 {
		crc := mended[at : at+4]
		others := x.slotCRCs(at, crc)
		if len(others) == 0 {
			continue
		}
		sum, err := s.sumBlock(x.id, first+uint64(at)/4, o)
		if err != nil {
			return err
		}
		if le.Uint32(crc) == sum {
			continue
		}
		le.PutUint32(crc, others[0])
		if slices.Contains(others, sum) {
			le.PutUint32(crc, sum)
		}
	}
	x.crcsSpoilt = !bytes.Equal(mended, x.crcs)
	x.crcs = mended
	return nil
}

// slotCRCs are those that slots have for a place in the sidecar's last sector
// and that differ from the one there.
func (x *examination) slotCRCs(at int, there []byte) (others []uint32) {
	for i := range x.slots {
		if t := &x.slots[i]; x.layout.coversCRCs(t, x.length) && !bytes.Equal(t.crcs[at:at+4], there) {
			others = append(others, le.Uint32(t.crcs[at:]))
		}
	}
	return others
}

func (s *Store) sumBlock(id, block uint64, o *openFile) (uint32, error) {
	data := make([]byte, BlockSize)
	at := int64(block * BlockSize)
	if err := readAtMost(o.data, data, at); err != nil {
		return 0, unreadable(fileName(s.dir, id), at, err)
	}
	return blockCRC(id, block, data), nil
}

// repair writes what was spoilt. It need not be synced: the slot stays until
// something is. But a slot of the old layout has less than what the write may
// spoil, so a new sidecar comes first.
func (s *Store) repair(x *examination, o *openFile) error {
	if x.layout == &oldLayout && (x.tailSpoilt || x.crcsSpoilt) {
		if err := s.replaceSidecar(x.id, x.length, o, x.layout, crcRun{x.firstCRC(), x.crcs}, x.tail); err != nil {
			return err
		}
		x.layout, x.crcsSpoilt = &newLayout, false
	}
	if x.tailSpoilt {
		if _, err := o.data.WriteAt(x.tail, int64(x.length)-int64(len(x.tail))); err != nil {
			return fullError(err)
		}
	}
	if x.crcsSpoilt {
		if _, err := o.side.WriteAt(x.crcs, x.layout.lastCRCs(x.length)); err != nil {
			return fullError(err)
		}
	}
	return nil
}

// adopt is asked before the first write to a file of an earlier run. What
// recovery read is not yet durable: which of the slots and the tail in place
// the disk really has, nobody knows, only that one of them will do. So none
// of them is written over before a fresh sidecar, with a slot for the file as
// it is, is durable in place of the old one.
func (s *Store) adopt(id uint64, o *openFile, st *fileState) error {
	tail, err := s.readTail(id, o, st)
	if err != nil {
		return err
	}
	if err := s.replaceSidecar(id, st.length, o, st.layout(), crcRun{}, tail); err != nil {
		return err
	}
	st.inherited, st.old, st.nextSlot = false, false, 1
	// The length, too, may be one that only the cache knows, since a sync that
	// failed: writing the same bytes again would not change it, and the next
	// sync would pass it over.
	err = o.data.Truncate(int64(st.length))
	st.inherited = err != nil // then all of it is done again
	return fullError(err)
}

// replaceSidecar makes a sidecar of the newest version durable in place of the
// one that o has. The checksums in better replace those there.
func (s *Store) replaceSidecar(id, length uint64, o *openFile, from *layout, better crcRun, tail []byte) error {
	name := fileName(s.dir, id) + sidecarSuffix
	f, err := createTemporary(s.fs, name)
	if err != nil {
		return err
	}
	if err = copyCRCs(o.side, f, from, length, better); err == nil {
		err = beginSidecar(f, id, length, tail)
	}
	if err == nil {
		err = publish(s.fs, path.Join(s.dir, filesDir), name, name, f)
	}
	if err != nil {
		return giveUp(s.fs, name, f, named(name, err))
	}
	old := o.side
	o.side = f
	return old.Close()
}

func copyCRCs(side, to vfs.File, from *layout, length uint64, better crcRun) error {
	size := from.placeOf(length/BlockSize) - from.crcs
	buffer := make([]byte, min(1<<20, size))
	for at := int64(0); at < size; at += int64(len(buffer)) {
		part := buffer[:min(int64(len(buffer)), size-at)]
		if err := readAtMost(side, part, from.crcs+at); err != nil {
			return err
		}
		if _, err := to.WriteAt(part, newLayout.crcs+at); err != nil {
			return err
		}
	}
	if len(better.crcs) == 0 {
		return nil
	}
	_, err := to.WriteAt(better.crcs, newLayout.placeOf(better.first))
	return err
}

// beginSidecar writes the header, and the first slot for a file whose CRCs are there.
func beginSidecar(side vfs.File, id, length uint64, tail []byte) error {
	if _, err := side.WriteAt(encodeSidecarHeader(id), 0); err != nil {
		return err
	}
	t, err := makeSlot(side, length, tail)
	if err != nil {
		return err
	}
	_, err = side.WriteAt(t.encode(id), newLayout.slot)
	return err
}
