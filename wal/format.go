package wal

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"dlm/wal/vfs"
)

// Every number on the disk is little-endian. Every file begins with a magic
// of 8 bytes, a version (u32) and a CRC (u32) at the same place in each
// version, so that "written by another version" and "damaged" stay apart.

var (
	le         = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

const (
	sectorSize = vfs.SectorSize
	crcAt      = 12 // of the header's CRC, which counts as zero in itself
)

// format is a kind of file with its newest version. Older ones are read too.
type format struct {
	magic   string
	version uint32
}

// The newest is written, but for snapshots (see encodeSnapshotHead). Version 1 of segments and sidecars counts on sectors of oldSector bytes. Nothing is ever written to such a file: a write may
// spoil what is durable beside it.
var (
	formatSegment  = format{"DLM-log\n", 2}
	formatSnapshot = format{"DLM-snp\n", 2}
	formatSidecar  = format{"DLM-crc\n", 2}
)

const oldSector = 512

func roundUp(n int64) int64 { return roundTo(n, sectorSize) }

func roundTo(n, unit int64) int64 { return (n + unit - 1) / unit * unit }

// putFileHeader begins a file: magic and version. The CRC follows with
// putHeaderCRC, when the rest of the covered bytes is in place.
func putFileHeader(b []byte, f format) {
	copy(b, f.magic)
	le.PutUint32(b[8:], f.version)
}

func headerCRC(covered []byte) uint32 {
	crc := crc32.Update(0, castagnoli, covered[:crcAt])
	crc = crc32.Update(crc, castagnoli, make([]byte, 4))
	return crc32.Update(crc, castagnoli, covered[crcAt+4:])
}

func putHeaderCRC(covered []byte) { le.PutUint32(covered[crcAt:], headerCRC(covered)) }

// checkFileHeader checks magic, CRC and version, in this order, and returns the version.
func checkFileHeader(name string, covered []byte, f format) (version uint32, err error) {
	if len(covered) < crcAt+4 || string(covered[:8]) != f.magic {
		return 0, damaged(name, 0, "it does not begin with %q", f.magic)
	}
	if got, want := le.Uint32(covered[crcAt:]), headerCRC(covered); got != want {
		return 0, damaged(name, crcAt, "checksum is %08x, expected %08x", got, want)
	}
	version = le.Uint32(covered[8:])
	if version < 1 || version > f.version {
		return version, fmt.Errorf("%w: %s has version %d, this program reads 1 to %d", ErrVersion, name, version, f.version)
	}
	return version, nil
}

func (id Identity) put(b []byte) {
	copy(b, id.ClusterID[:])
	le.PutUint64(b[16:], id.MemberID)
}

func getIdentity(b []byte) (id Identity) {
	copy(id.ClusterID[:], b)
	id.MemberID = le.Uint64(b[16:])
	return id
}

const identitySize = 24

// A segment's header has a sector for itself:
//
//	 0       8       12      16       24       32       40              56
//	+-------+-------+-------+--------+--------+--------+---------------+--------+
//	| magic |version|  CRC  | number | first  |  salt  | cluster id 16 | member |
//	+-------+-------+-------+--------+--------+--------+---------------+--------+
//	 64     72        80         88        96     104    112      120        512
//	+------+---------+----------+---------+------+------+--------+----------+
//	| size | prevEnd |last index|last term| term | vote | commit |  zeros   |
//	+------+---------+----------+---------+------+------+--------+----------+
//
// The CRC covers these bytes, in each version: so an older program can say that
// the segment is of a newer one. In version 1 the first frame follows at once.
type segmentHeader struct {
	version uint32
	number  uint64
	// first is the lowest number that this segment stands for: its own, or
	// that of the segment whose frames recovery has copied into this one.
	// The segments in [first, number) are not to be read.
	first uint64
	salt  uint64
	id    Identity
	size  int64 // of the file, at least
	// prevEnd is where the frames of segment first-1 end. All of them were
	// durable before this header was: a bad one is damage, never torn.
	prevEnd int64
	// What was current when the segment began.
	lastIndex, lastTerm uint64
	hard                hardState
}

const segmentHeaderSize = 512

// sector is what frames begin on.
func (h *segmentHeader) sector() int64 {
	if h.version == 1 {
		return oldSector
	}
	return sectorSize
}

// saltOf never gives two segments of all clusters the same salt (but by a
// collision of 64 bits), so that bytes of another segment that a file system
// lets shine through are not valid here.
func saltOf(id Identity, number uint64) uint64 {
	var b [identitySize + 8]byte
	id.put(b[:])
	le.PutUint64(b[identitySize:], number)
	sum := sha256.Sum256(b[:])
	return le.Uint64(sum[:])
}

// encode returns the first sector of a segment, which is of the newest version.
func (h *segmentHeader) encode() []byte {
	b := make([]byte, sectorSize)
	putFileHeader(b, formatSegment)
	le.PutUint64(b[16:], h.number)
	le.PutUint64(b[24:], h.first)
	le.PutUint64(b[32:], h.salt)
	h.id.put(b[40:])
	le.PutUint64(b[64:], uint64(h.size))
	le.PutUint64(b[72:], uint64(h.prevEnd))
	le.PutUint64(b[80:], h.lastIndex)
	le.PutUint64(b[88:], h.lastTerm)
	h.hard.put(b[96:])
	putHeaderCRC(b[:segmentHeaderSize])
	return b
}

func decodeSegmentHeader(name string, number uint64, id Identity, b []byte) (segmentHeader, error) {
	if len(b) < segmentHeaderSize {
		return segmentHeader{}, damaged(name, 0, "the file has %d bytes, but its header needs %d", len(b), segmentHeaderSize)
	}
	b = b[:segmentHeaderSize]
	version, err := checkFileHeader(name, b, formatSegment)
	if err != nil {
		return segmentHeader{}, err
	}
	h := segmentHeader{
		version: version,
		number:  le.Uint64(b[16:]), first: le.Uint64(b[24:]), salt: le.Uint64(b[32:]),
		id: getIdentity(b[40:]), size: int64(le.Uint64(b[64:])), prevEnd: int64(le.Uint64(b[72:])),
		lastIndex: le.Uint64(b[80:]), lastTerm: le.Uint64(b[88:]), hard: getHardState(b[96:]),
	}
	switch {
	case h.id != id:
		return h, damaged(name, 40, "it belongs to member %x of cluster %x, but the snapshot to member %x of cluster %x",
			h.id.MemberID, h.id.ClusterID, id.MemberID, id.ClusterID)
	case h.number != number:
		return h, damaged(name, 16, "its header names segment %d", h.number)
	case h.salt != saltOf(id, number) || h.first == 0 || h.first > h.number || h.size < h.sector() || h.prevEnd < 0:
		return h, damaged(name, 24, "its header is inconsistent")
	}
	return h, nil
}

// A frame begins on a sector boundary, so that writing one never touches a
// sector that is durable already:
//
//	 0       4     8        12     13    16
//	+-------+-----+--------+------+-----+---------------+----------------+
//	| magic | CRC | length | kind |  0  | payload       | zeros to the   |
//	|       |     |        |      |     | length bytes  | next sector    |
//	+-------+-----+--------+------+-----+---------------+----------------+
//
// The CRC covers the segment's salt, the frame's offset, and everything from
// length to the end of the payload.
const (
	magicFrame      = 0x464d4c44 // "DLMF"
	frameHeaderSize = 16

	frameBatch  = 1 // records of one batch, or of several that recovery has copied
	frameEnd    = 2 // the next segment is durable; no payload
	frameSeal   = 3 // the process ended in order; no payload
	frameFirst  = 4 // records of a batch that is written twice: a frame with the same payload follows
	frameSecond = 5 // that one; it counts only if the first is bad

	maxFrameBytes = 1 << 30
)

func frameCRC(frame []byte, salt uint64, offset int64) uint32 {
	var place [16]byte
	le.PutUint64(place[:], salt)
	le.PutUint64(place[8:], uint64(offset))
	return crc32.Update(crc32.Update(0, castagnoli, place[:]), castagnoli, frame[8:])
}

// finishFrame turns b (frameHeaderSize free bytes and the payload) into the
// frame for that place, padded to whole sectors.
func finishFrame(b []byte, kind byte, salt uint64, offset int64) []byte {
	clear(b[:frameHeaderSize])
	le.PutUint32(b, magicFrame)
	le.PutUint32(b[8:], uint32(len(b)-frameHeaderSize))
	b[12] = kind
	le.PutUint32(b[4:], frameCRC(b, salt, offset))
	return append(b, make([]byte, roundUp(int64(len(b)))-int64(len(b)))...)
}

type frame struct {
	kind    byte
	payload []byte // in the window: good until it moves on
	offset  int64
	end     int64 // a multiple of the segment's sectors
}

// nextFrame returns the frame at an offset, or the next good one after it, which its offset tells: then the one that was to be
// there is bad. Of a batch that was written twice either frame will do. end is where the frames end, or negative.
//
// If there is none, last is where the bytes end that are not zero.
func (h *segmentHeader) nextFrame(w *window, offset, end int64) (f frame, ok bool, last int64) {
	f, ok = h.frameAt(w, offset)
	if ok && f.kind != frameSecond {
		if f.kind == frameFirst {
			f.end += f.end - offset
		}
		return f, true, 0
	}
	if last = end; end < 0 {
		last = w.lastByte(offset)
	}
	for at := offset + h.sector(); at < last; at += h.sector() {
		f, ok := h.frameAt(w, at)
		if ok && f.kind == frameSecond {
			f.offset -= f.end - at // where the first is, or was
		}
		// A second frame may be left of a batch that had no room (see ErrFull). Another has taken the place of its first.
		if ok && f.offset >= offset {
			return f, true, last
		}
	}
	return frame{}, false, last
}

// frameAt looks for a valid frame at an offset of the segment.
func (h *segmentHeader) frameAt(w *window, offset int64) (frame, bool) {
	head := w.view(offset, frameHeaderSize)
	if len(head) < frameHeaderSize || le.Uint32(head) != magicFrame {
		return frame{}, false
	}
	length := frameHeaderSize + int64(le.Uint32(head[8:]))
	padded := roundTo(length, h.sector())
	if length > frameHeaderSize+maxFrameBytes || padded > w.size-offset {
		return frame{}, false
	}
	whole := w.view(offset, length)
	if w.err != nil || frameCRC(whole, h.salt, offset) != le.Uint32(whole[4:]) {
		return frame{}, false
	}
	return frame{kind: whole[12], payload: whole[frameHeaderSize:], offset: offset, end: offset + padded}, true
}
