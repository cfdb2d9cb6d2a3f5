package fault

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"dlm/core"
	"dlm/sim/internal/check"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
	"dlm/wal"
	"dlm/wal/vfs"
)

// readRefused judges a read of a data file that was refused because of corruption. It is not known
// which server has answered, so a fault on any of them explains it.
func (in *Injector) readRefused(file uint64, detail string) {
	if in.Config.Quiet && !in.isIrreparable(file) {
		in.Fail("G5", "a read or a backup is refused, although a server has the file intact: %s", detail)
	}
	switch {
	case in.anyServer(func(s *server) bool { return len(s.disk.corruptionsOf(file)) > 0 }):
		// A late answer may be from before a repair. The operator repairs what the message names.
		in.anyServer(func(s *server) bool { return s.disk.repairNamed(detail) })
	case in.readsRefused < in.failedReads():
		in.readsRefused++
		in.Count("a read failed and was refused")
	default:
		in.Fail("G5", "a read was refused though nothing is damaged: %s", detail)
	}
}

func (in *Injector) failedReads() (n int) {
	for _, s := range in.servers {
		n += s.Disk.FailedReads()
	}
	return n
}

// repairNamed repairs one corruption in the file that a message names, and reports whether there was one.
func (d *disk) repairNamed(detail string) bool {
	for _, c := range d.corruptions {
		name := c.Name(d.server.Disk)
		if c.Live() && name != "" && strings.Contains(detail, dataFileOf(name)) {
			d.repair(c)
			return true
		}
	}
	return false
}

// corruptionsOf returns all corruptions of a data file and its sidecar, repaired or not.
func (d *disk) corruptionsOf(file uint64) []*corruption {
	other := func(c *corruption) bool { return dataFileOf(c.File) != observe.DataFilePath(file) }
	return slices.DeleteFunc(slices.Clone(d.corruptions), other)
}

// isIrreparable reports whether the cluster could not have repaired a file from another member.
func (in *Injector) isIrreparable(file uint64) bool {
	intact := func(s *server) bool { return len(s.disk.corruptionsOf(file)) == 0 }
	unverifiable := func(s *server) bool { return cannotVerifyCopy(s.disk.corruptionsOf(file)) }
	return !in.anyServer(intact) || in.anyServer(unverifiable)
}

// cannotVerifyCopy reports whether a file is corrupt in a block, in that block's checksum, and in a
// third place. Only the checksum of the whole file could confirm a copy of the block, and it fails too.
func cannotVerifyCopy(all []*corruption) bool {
	return len(all) > 2 && slices.ContainsFunc(all, func(sum *corruption) bool {
		block := (sum.Offset - checksumTable) / checksumSize
		inBlock := func(c *corruption) bool { return c.kind == dataFile && c.block() == block }
		return sum.kind == sidecarFile && slices.ContainsFunc(all, inBlock)
	})
}

// RestoreLostBlocks repairs the blocks that are corrupt on every server that has them, and so keep the
// others from catching up. It reports whether there were any. One intact copy must suffice without help.
func (in *Injector) RestoreLostBlocks() (restored bool) {
	sources := slices.DeleteFunc(slices.Clone(in.servers), func(s *server) bool { return s.Downloads() > 0 })
	if in.Failed() || len(sources) == 0 || len(sources) == len(in.servers) {
		return false
	}
	for _, c := range sources[0].disk.corruptions {
		inSameBlock := func(other *corruption) bool {
			return other.Live() && other.kind == dataFile && other.File == c.File && other.block() == c.block()
		}
		intact := func(s *server) bool { return !s.disk.anyCorruption(inSameBlock) }
		if inSameBlock(c) && !slices.ContainsFunc(sources, intact) {
			in.Count("a block is damaged on all servers that have it")
			sources[0].disk.repair(c)
			restored = true
		}
	}
	return restored
}

// ReadFile reads a running server's copy of a file. It repairs each corruption that the server refuses.
func (in *Injector) ReadFile(id int, f *model.File) (got check.StoredFile) {
	s := in.servers[id]
	record, ok := s.Replica.Core().File(f.Name)
	if !ok {
		return check.StoredFile{Err: errors.New("it is missing")}
	}
	got.Served, got.Err = readThroughStore(s.Store, record)
	for s.disk.repairIfExplained(got.Err) {
		got.Served, got.Err = readThroughStore(s.Store, record)
	}
	if got.Err != nil {
		got.Irreparable = s.disk.irreparable(got.Err)
		return got
	}
	got.OnDisk, got.Err = readDirectly(s.Disk.FS(), observe.DataFilePath(f.ID))
	return got
}

func readThroughStore(store *wal.Store, r core.FileRecord) ([]byte, error) {
	var all []byte
	for uint64(len(all)) < r.Length {
		part, err := store.ReadFile(r.ID, r.Length, r.TailCRC, uint64(len(all)), model.ReadMost)
		if err != nil {
			return nil, err
		}
		if len(part) == 0 {
			break
		}
		all = append(all, part...)
	}
	return all, nil
}

func readDirectly(fs vfs.FS, name string) ([]byte, error) {
	f, err := fs.Open(name)
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, size)
	if n, err := f.ReadAt(b, 0); n < len(b) {
		return nil, fmt.Errorf("%d bytes read of %d: %w", n, size, err)
	}
	return b, f.Close()
}
