package catchup

import (
	"fmt"
	"hash/crc32"

	"dlm/core"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Contradiction describes a download that does not match the checksums in its snapshot.
type Contradiction struct {
	Source uint64
	File   string // its name in the snapshot
	Cause  Cause
}

// Cause says whose fault a Contradiction is.
type Cause int

const (
	// BadSource means that the source's copy of the file does not match the snapshot.
	BadSource Cause = iota
	// Undecided means that the member's history differs from a snapshot which no majority has confirmed.
	Undecided
	// OwnHistory means that the member's history differs from the majority's.
	OwnHistory
	// Unfinished means that the source has not sent the whole file, which would have shown who is wrong.
	Unfinished
)

func (c *Contradiction) Error() string {
	switch c.Cause {
	case BadSource:
		return fmt.Sprintf("the source's copy of file %q does not match its checksum", c.File)
	case Unfinished:
		return fmt.Sprintf("file %q does not match its checksum, and the source could not send all of it for comparison", c.File)
	case Undecided:
		return fmt.Sprintf("the source has another history of file %q, and no majority has confirmed it yet", c.File)
	}
	return fmt.Sprintf("the cluster has another history of file %q than this server", c.File)
}

// ownPart takes a file of the downloaded snapshot, and returns the length and checksum that it has in
// the member's own, older lock table. It returns false if appends cannot have turned the member's
// version into the snapshot's.
func ownPart(own *core.Core, want core.FileRecord) (prefix, bool) {
	if want.ID >= own.NextFileID() {
		return prefix{}, true
	}
	r, exists := own.File(want.Name)
	sameFile := exists && r.ID == want.ID && r.Lock == want.Lock
	canGrow := r.Length < want.Length || r.Length == want.Length && r.CRC == want.CRC
	return prefix{r.Length, r.CRC}, sameFile && canGrow
}

// prefix describes the first bytes of a file.
type prefix struct {
	length uint64
	crc    uint32
}

func (p *prefix) extend(data []byte) {
	p.length += uint64(len(data))
	p.crc = crc32.Update(p.crc, castagnoli, data)
}

// staged describes the bytes that downloads have added to a file.
type staged struct {
	own prefix // the file without those bytes, according to the member's table
	end prefix // the file including them
}

// transfer verifies one file while its bytes arrive in order.
//
// The first pass extends the checksum in the member's table over the missing tail. It reads nothing
// from the disk, so a corrupt block there does not matter. A mismatch does not show who is wrong, so
// a second pass fetches the whole file from the present source, unless the first pass has done so:
//
//	the whole file   its first bytes        verdict
//	mismatches                              the source is bad
//	matches          differ from ours       the histories differ
//	matches          equal ours             the file is right; an earlier source was bad
type transfer struct {
	want       core.FileRecord // the file according to the downloaded snapshot
	own        prefix          // the file according to the member's lock table
	got        prefix          // the bytes that have been checksummed so far
	fromStart  bool            // the first pass begins at offset 0
	secondPass bool
	differs    bool // the second pass has found that the file's first bytes differ from the member's
}

// newTransfer continues after the bytes that earlier downloads have staged, if they can be verified.
func newTransfer(want core.FileRecord, own prefix, earlier staged) *transfer {
	t := &transfer{want: want, own: own, got: own}
	usable := earlier.end.length < want.Length || earlier.end == prefix{want.Length, want.CRC}
	if earlier.own == own && usable {
		t.got = earlier.end
	}
	t.fromStart = t.got.length == 0
	return t
}

// rest returns the bytes that have yet to arrive.
func (t *transfer) rest() span {
	return span{t.want.ID, t.want.Length, t.want.TailCRC, t.got.length, t.want.Length - t.got.length}
}

func (t *transfer) complete() bool { return t.got.length >= t.want.Length }

func (t *transfer) matches() bool { return t.got == prefix{t.want.Length, t.want.CRC} }

// take checksums the next bytes, and returns those that are to be staged.
func (t *transfer) take(data []byte) Write {
	if t.got.length < t.own.length {
		n := min(uint64(len(data)), t.own.length-t.got.length)
		t.got.extend(data[:n])
		t.differs, data = t.got != t.own, data[n:]
	}
	offset := t.got.length
	t.got.extend(data)
	if t.differs {
		return Write{}
	}
	return Write{File: t.want.ID, Offset: offset, Data: data, after: staged{t.own, t.got}}
}

// discard returns the write that removes the staged bytes.
func (t *transfer) discard() Write {
	return Write{File: t.want.ID, Offset: t.own.length, after: staged{t.own, t.own}}
}

// Write is a chunk of a data file, for wal.Store.StageFile.
type Write struct {
	File, Offset uint64
	Data         []byte
	after        staged
}

// Base returns the length of the file without downloaded bytes.
func (w Write) Base() uint64 { return w.after.own.length }

// join adds a write to a list. It merges adjacent chunks, so that a slow disk gets fewer and larger
// writes.
func join(writes []Write, w Write) []Write {
	if len(writes) > 0 {
		if last := &writes[len(writes)-1]; last.File == w.File && last.after.end.length == w.Offset {
			last.Data, last.after = append(last.Data, w.Data...), w.after
			return writes
		}
	}
	return append(writes, w)
}
