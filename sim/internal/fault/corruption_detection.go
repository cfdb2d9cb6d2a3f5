package fault

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"

	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/wal"
)

// A server must refuse corrupt bytes, name their file and offset, and refuse nothing else (G5). After
// a correct refusal, the operator restores the bytes, as from a backup.

func (d *disk) anyCorruption(holds func(*corruption) bool) bool {
	return slices.ContainsFunc(d.corruptions, holds)
}

// dataFileOf returns the data file of a sidecar, and any other path unchanged.
func dataFileOf(name string) string { return strings.TrimSuffix(name, sidecarSuffix) }

// endsInReusedSegment reports whether stale frames follow the end of the log.
func (d *disk) endsInReusedSegment() bool {
	files := d.list(segmentFile)
	if len(files) == 0 {
		return false
	}
	last := d.server.Disk.Bytes(files[len(files)-1])
	return len(last) >= sectorSize && binary.LittleEndian.Uint64(last[reusesAt:]) != 0
}

func (d *disk) beforeRecovery() {
	if d.server.in.Config.ShortBytes > 0 && d.endsInReusedSegment() {
		d.server.in.Count("recovery from a reused segment")
	}
	for _, c := range d.corruptions {
		if c.Live() && !c.Seen() {
			// The page cache hides it, and even an interrupted recovery may copy the good bytes elsewhere.
			c.essential = false
		}
		c.mustBeNoticed = c.essential && c.Live() && d.recoveryReads(c)
	}
}

// recoveryReads reports whether a corruption is in the newest snapshot, or in a segment from which the
// numbers continue without a gap.
func (d *disk) recoveryReads(c *corruption) bool {
	files := d.list(c.kind)
	i, last := slices.Index(files, c.Name(d.server.Disk)), len(files)-1
	switch {
	case i < 0, c.isStale(d.server.Disk):
		return false
	case c.kind == snapshotFile:
		return i == last
	}
	return segmentNumber(files[last])-segmentNumber(files[i]) == uint64(last-i)
}

func segmentNumber(name string) uint64 {
	n, _ := strconv.ParseUint(name[len(name)-16:], 16, 64)
	return n
}

func (d *disk) recovered() {
	d.recoveries++
	for _, c := range d.corruptions {
		if c.mustBeNoticed {
			d.server.in.Fail("G5", "recovery has not noticed damage to %s at %d", c.File, c.Offset)
		}
	}
}

func (d *disk) repair(c *corruption) {
	in := d.server.in
	in.Checked("G5 refused")
	in.Count("damage refused: " + string(c.kind))
	in.probes.HitIf(probe.HeadRefused, c.inHead)
	in.Note("repair", uint64(c.Offset), 0, 0)
	c.Undo()
	c.repairedAt, c.recoveriesAtRepair = in.Now(), d.recoveries
}

// repairIfExplained reports whether an error names an injected corruption, and then repairs that.
func (d *disk) repairIfExplained(err error) bool {
	refusal, ok := errors.AsType[*wal.DamageError](err)
	if !ok {
		return false
	}
	for _, c := range d.corruptions {
		if c.Live() && c.Seen() && d.explains(c, refusal) {
			d.repair(c)
			return true
		}
	}
	for _, c := range d.corruptions {
		if copied := d.copiedChecksum(c, refusal); copied != nil {
			d.corruptions = append(d.corruptions, copied)
			d.repair(copied)
			return true
		}
	}
	return d.restoreTornRepair(refusal)
}

func (d *disk) explains(c *corruption, refusal *wal.DamageError) bool {
	name := c.Name(d.server.Disk)
	switch {
	case c.kind == dataFile || c.kind == sidecarFile:
		return dataFileOf(refusal.File) == dataFileOf(name)
	case refusal.File != name, c.isStale(d.server.Disk):
		return false
	case c.frame >= 0:
		return refusal.Offset == c.frame
	case c.kind == snapshotFile || c.Offset < sectorSize:
		return refusal.Offset < sectorSize
	}
	// The frame was unknown at the time: it was the last one, or stood behind other corruption.
	segment := d.server.Disk.Bytes(name)
	return refusal.Offset+frameHeadSize <= int64(len(segment)) && frameAt(segment, refusal.Offset).overlaps(c)
}

// copiedChecksum returns the copy of a corrupt checksum that a refusal is about, or nil. The store
// copies checksums without verifying them: into a new sidecar, or from a slot into the table.
func (d *disk) copiedChecksum(c *corruption, refusal *wal.DamageError) *corruption {
	if c.kind != sidecarFile || dataFileOf(c.File) != refusal.File {
		return nil
	}
	at := checksumTable + refusal.Offset/wal.BlockSize*checksumSize
	damage := d.server.Disk.Copied(c.Damage, at, at+checksumSize)
	if damage == nil {
		return nil
	}
	return &corruption{Damage: damage, kind: c.kind, frame: -1}
}

// restoreTornRepair reports whether a refusal is about a corrupt block that the server has begun to
// overwrite with another member's copy. A power cut or a failed sync then leaves the block corrupt in
// another way, which Undo cannot reverse. The operator rewrites the block instead.
func (d *disk) restoreTornRepair(refusal *wal.DamageError) bool {
	s, name, block := d.server, refusal.File, refusal.Offset/wal.BlockSize
	i := slices.IndexFunc(d.corruptions, func(c *corruption) bool {
		return c.File == name && c.block() == block && !c.Live() && c.repairedAt == 0
	})
	if i < 0 || !slices.Contains(d.fetched, name) || s.in.Config.Quiet {
		return false
	}
	var logged []byte
	for _, f := range s.in.checks.Log.Files {
		if observe.DataFilePath(f.ID) == name {
			logged = f.Data
		}
	}
	from := block * wal.BlockSize
	to := min(from+wal.BlockSize, int64(len(logged)), int64(len(s.Disk.Bytes(name))))
	f, err := s.Disk.FS().Open(name)
	if err == nil {
		err = errors.Join(f.WriteSynced(logged[from:to], from), f.Close())
	}
	if err == nil { // otherwise a fault has hit the operator too, and the refusal will recur
		s.in.Count("a repair was torn")
		d.repair(d.corruptions[i])
	}
	return true
}

// explainsFileTask is repairIfExplained for the newest file task. The corruption that it met may have
// been repaired while it ran, because a read was refused too.
func (d *disk) explainsFileTask(err error) bool {
	if d.repairIfExplained(err) {
		return true
	}
	refusal, ok := errors.AsType[*wal.DamageError](err)
	return ok && d.anyCorruption(func(c *corruption) bool {
		return c.repairedAt != 0 && c.repairedAt >= d.fileTaskBegan && dataFileOf(c.File) == refusal.File
	})
}

// irreparable reports whether a file is refused whose sidecar was corrupt during the last recovery.
// Recovery needs the sidecar to undo a torn write, and a later repair of the sidecar comes too late.
func (d *disk) irreparable(err error) bool {
	refusal, ok := errors.AsType[*wal.DamageError](err)
	return ok && d.anyCorruption(func(c *corruption) bool {
		metByRecovery := c.repairedAt == 0 || c.recoveriesAtRepair == d.recoveries
		return c.kind == sidecarFile && dataFileOf(c.File) == refusal.File && metByRecovery
	})
}

// MostCorruptions returns the highest number of unrepaired corruptions on any one disk.
func (in *Injector) MostCorruptions() (most int) {
	for _, s := range in.servers {
		n := 0
		for _, c := range s.disk.corruptions {
			if c.Live() {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}
