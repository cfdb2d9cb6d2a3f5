package fault

import (
	"encoding/binary"
	"hash/crc32"
	"path"
	"slices"
	"strings"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/wal"
)

// The layout of package wal's files. It is restated here, so that a bug there cannot hide itself.
const (
	sectorSize     = 512 // also the size of a segment's header
	saltAt         = 32  // the offset in that header
	reusesAt       = 120 // likewise, of the segment whose stale frames the file has
	frameAlignment = 4096
	frameHeadSize  = 16       // magic, checksum, payload length and type, of four bytes each
	checksumTable  = 7 * 4096 // the offset of the blocks' checksums in a sidecar
	checksumSize   = 4
	sidecarSuffix  = ".crc"
)

// fileKind is a kind of file in a data directory.
type fileKind string

const (
	segmentFile  fileKind = "segment"
	snapshotFile fileKind = "snapshot"
	dataFile     fileKind = "data file"
	sidecarFile  fileKind = "sidecar"
)

// corruption is damage to stored bytes. It lasts until it is repaired or overwritten.
type corruption struct {
	*simdisk.Damage
	kind   fileKind
	frame  int64 // the offset of the log frame that it has hit, or -1
	inHead bool  // of a frame

	essential     bool // a recovery that reads the file cannot do without these bytes
	mustBeNoticed bool // by the recovery in progress

	repairedAt         time.Duration // or 0
	recoveriesAtRepair int
}

// isStale reports whether the corruption has hit a segment that was dropped since. If the file is
// reused, those bytes are overwritten or lie after the end of the log.
func (c *corruption) isStale(d *simdisk.Disk) bool {
	return c.kind == segmentFile && c.Name(d) != c.File
}

func (c *corruption) block() int64 { return c.Offset / wal.BlockSize }

// region is the part of a file that a fault may corrupt.
type region struct {
	file     string
	kind     fileKind
	contents []byte // of the whole file, without earlier corruption
	from, to int64
}

// corruptDisk needs a running server. Only then is it certain that this process has read or written
// every synced frame but the last in full.
func corruptDisk(s *server, f *spec.Fault) {
	if !s.Up() {
		return
	}
	const attempts = 20
	rng := netsim.NewRNG(f.Which)
	for range attempts {
		if s.disk.tryToCorrupt(rng, f) {
			return
		}
	}
}

func (d *disk) tryToCorrupt(rng *netsim.RNG, f *spec.Fault) bool {
	r := d.drawRegionAt(rng, f.Place)
	if r == nil {
		return false
	}
	offset, bad, ok := d.drawBadBytes(rng, r, f.Kind)
	if !ok {
		return false
	}
	damage, err := d.server.Disk.Damage(r.file, offset, bad, rng.Chance(600_000))
	if err != nil {
		return false // the bytes were not synced, or would not have changed
	}
	c := &corruption{Damage: damage, kind: r.kind, frame: -1}
	c.inHead = f.Place == spec.PlaceHead || f.Place == spec.PlaceLastHead
	d.classify(c, r)
	d.corruptions = append(d.corruptions, c)

	in := d.server.in
	in.Note("damage", uint64(c.Offset), uint64(c.Last()), digest.Bit(c.essential))
	in.Logf("    %s at %d .. %d, must be noticed: %v", r.file, c.Offset, c.Last(), c.essential)
	in.Count("damage to a " + string(c.kind))
	if c.inHead {
		in.Count("damage to the head of a frame")
	}
	return true
}

// drawBadBytes returns a byte with a flipped bit, a sector of zeros, or a copy of another sector.
func (d *disk) drawBadBytes(rng *netsim.RNG, r *region, kind spec.FaultKind) (offset int64, bad []byte, ok bool) {
	offset = r.from + int64(rng.IntN(int(r.to-r.from)))
	flipped := r.contents[offset] ^ 1<<rng.IntN(8)
	if kind == Rot {
		return offset, []byte{flipped}, true
	}
	offset = offset / sectorSize * sectorSize
	end := min(offset+sectorSize, int64(len(r.contents)))
	bad = make([]byte, end-offset)
	if kind == Stray {
		source := d.drawAnyRegion(rng)
		if source == nil {
			return 0, nil, false
		}
		from := rng.IntN(len(source.contents)/sectorSize+1) * sectorSize
		copy(bad, source.contents[from:])
	}
	return offset, bad, offset >= r.from && end <= r.to
}

// drawRegionAt returns nil if there is no such place, as do the functions below.
func (d *disk) drawRegionAt(rng *netsim.RNG, place spec.Place) *region {
	anywhere := d.drawAnyRegion(rng) // always drawn, because saved plans depend on the order of draws
	switch place {
	case spec.PlaceHead, spec.PlaceLastHead:
		return d.drawFrameHead(rng, place == spec.PlaceLastHead)
	case spec.PlaceBlock:
		return d.drawRegion(rng, dataFile)
	case spec.PlaceChecksum:
		r := d.drawRegion(rng, sidecarFile)
		if r == nil || r.to <= checksumTable {
			return nil
		}
		r.from = checksumTable
		return r
	}
	return anywhere
}

func (d *disk) drawAnyRegion(rng *netsim.RNG) *region {
	return d.drawRegion(rng, netsim.Pick(rng, segmentFile, segmentFile, snapshotFile, dataFile, dataFile, sidecarFile))
}

// drawRegion draws a whole file, but spares the last frame of the log and what follows it. Corruption
// there looks like a torn write, and is the one exception to G5.
func (d *disk) drawRegion(rng *netsim.RNG, kind fileKind) *region {
	s, files := d.server, d.list(kind)
	if len(files) == 0 {
		return nil
	}
	i, last := rng.IntN(len(files)), len(files)-1
	if kind == snapshotFile {
		i = last
	}
	r := &region{kind: kind, file: files[i], contents: s.Disk.Bytes(files[i])}
	for _, c := range d.corruptions {
		if c.Live() && c.Name(s.Disk) == r.file {
			c.Mend(r.contents)
		}
	}
	r.to = int64(len(r.contents))
	// During a write, the last segment's name may not be durable yet, so the log may end in the one before.
	midWrite := s.in.Config.Interleave && s.DiskState().WritingLog
	if kind == segmentFile && (i == last || midWrite && i == last-1) {
		r.to = d.lastFrame(r)
	}
	if r.to == 0 {
		return nil
	}
	return r
}

// list returns the paths of the finished files of a kind, in order.
func (d *disk) list(kind fileKind) (files []string) {
	dir, prefix, suffix := observe.DataDir, string(kind)+"-", ""
	switch kind {
	case dataFile:
		dir, prefix = observe.FilesDir, ""
	case sidecarFile:
		dir, prefix, suffix = observe.FilesDir, "", sidecarSuffix
	}
	names, err := d.server.Disk.FS().List(dir)
	if err != nil {
		return nil
	}
	for _, name := range names {
		if strings.HasPrefix(name, prefix) && path.Ext(name) == suffix {
			files = append(files, path.Join(dir, name))
		}
	}
	return files
}

// drawFrameHead draws the checksum and the length of a frame.
func (d *disk) drawFrameHead(rng *netsim.RNG, last bool) *region {
	r := d.drawRegion(rng, segmentFile)
	if r == nil {
		return nil
	}
	frames := slices.DeleteFunc(d.syncedFrames(r), func(f frame) bool { return f.from >= r.to })
	if len(frames) == 0 {
		return nil
	}
	i := rng.IntN(len(frames))
	if last {
		i = len(frames) - 1
	}
	r.from, r.to = frames[i].from+4, frames[i].from+12
	return r
}

// frame is the extent of a frame in a segment, without its padding.
type frame struct{ from, to int64 }

func frameAt(segment []byte, offset int64) frame {
	return frame{offset, offset + frameHeadSize + int64(binary.LittleEndian.Uint32(segment[offset+8:]))}
}

// belongsTo tells a frame of a segment from a stale one, which an earlier use of the file has left.
func (f frame) belongsTo(segment []byte) bool {
	if f.to > int64(len(segment)) {
		return false
	}
	salt := slices.Clone(segment[saltAt : saltAt+8])
	covered := append(binary.LittleEndian.AppendUint64(salt, uint64(f.from)), segment[f.from+8:f.to]...)
	return crc32.Checksum(covered, crc32.MakeTable(crc32.Castagnoli)) == binary.LittleEndian.Uint32(segment[f.from+4:])
}

func (f frame) overlaps(c *corruption) bool { return f.from <= c.Last() && c.Offset < f.to }

func (d *disk) syncedFrames(r *region) (frames []frame) {
	at := int64(frameAlignment)
	for at+frameHeadSize <= int64(len(r.contents)) && string(r.contents[at:at+4]) == "DLMF" {
		f := frameAt(r.contents, at)
		if !f.belongsTo(r.contents) || !d.server.Disk.Synced(r.file, f.from, f.to) {
			break
		}
		frames = append(frames, f)
		at = (f.to + frameAlignment - 1) / frameAlignment * frameAlignment
	}
	return frames
}

// lastFrame returns the offset of the last synced frame. Without one it returns 0, which spares the
// header too, since recovery may do without an empty segment.
func (d *disk) lastFrame(r *region) int64 {
	if frames := d.syncedFrames(r); len(frames) > 0 {
		return frames[len(frames)-1].from
	}
	return 0
}

// classify decides whether recovery needs the corrupt bytes.
func (d *disk) classify(c *corruption, r *region) {
	switch c.kind {
	case snapshotFile:
		c.essential = true
	case segmentFile:
		c.essential = c.Offset < sectorSize
		frames := d.syncedFrames(r)
		if i := slices.IndexFunc(frames, func(f frame) bool { return f.overlaps(c) }); i >= 0 && i < len(frames)-1 {
			c.frame = frames[i].from
			c.essential = !hasSecondCopy(r.contents[c.frame:])
		}
	}
}

// hasSecondCopy reports whether a frame is written twice, as a cluster member's vote is. Recovery then
// needs only one of the copies.
func hasSecondCopy(frame []byte) bool {
	const typeOffset, firstCopy, secondCopy = 12, 4, 5
	return frame[typeOffset] == firstCopy || frame[typeOffset] == secondCopy
}
