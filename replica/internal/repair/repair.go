// Package repair replaces corrupt blocks of data files with another member's copy.
//
//	Reader.Read --> Begin --> Poll ... Piece --> Write.Run --> Written --> the job runs again
//	meets a fault   the job   asks all members   verifies,
//	                waits                        then writes
//
// All members are asked at once, so one that is down costs no time. The job runs again after a
// failed repair too. It then meets the same fault, which Begin refuses, and reports it.
package repair

import (
	"errors"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/wal"
)

const (
	askEvery = 500 * time.Millisecond
	// refusals is how often a member must answer that it has no copy before it is no longer asked. The
	// first time it may not have the bytes yet.
	refusals = 2
	// patience is how long members may take to respond.
	patience = 4 * time.Second
	// maxActive is how many repairs fetch at a time.
	maxActive = 4
)

// Outcome describes a repair that has ended.
type Outcome struct {
	File          string // its name
	Offset, Bytes uint64 // the blocks that were replaced, or that remain corrupt
	Source        uint64 // the member that supplied them; 0 if the repair failed
	Err           error  // the corruption, and why it remains; nil if it was repaired
}

// Pull is a request to send.
type Pull struct {
	To   uint64
	Pull *dlmv1.PeerPull
}

// Repairer holds a member's repairs in progress. The zero value is idle.
type Repairer struct {
	// Observe, if set, is told of every repair that ends.
	Observe func(Outcome)
	// Repaired counts the blocks that were replaced, and Failed the repairs that failed.
	Repaired, Failed uint64

	repairs []*repair // in the order of their Begin
}

type repair struct {
	fault   Fault
	file    core.FileRecord
	waiters []waiter

	asked          bool
	began, askedAt time.Duration
	refused        map[uint64]int // by member
	writing        bool
	unverified     bool // a copy was rejected
}

type waiter struct {
	reader *Reader
	until  time.Duration
	resume func()
}

// Begin starts to repair the reader's fault in file, or joins a repair of it. It calls resume when the
// repair has ended, or at the deadline until, if that comes first (0 = no deadline). It returns false
// if this reader has waited for the same blocks before.
func (r *Repairer) Begin(reader *Reader, file core.FileRecord, until time.Duration, resume func()) bool {
	fault := reader.fault
	if fault.is(reader.tried) {
		return false
	}
	*reader = Reader{tried: fault}
	i := slices.IndexFunc(r.repairs, func(x *repair) bool { return x.fault.is(fault) })
	if i < 0 {
		i, r.repairs = len(r.repairs), append(r.repairs, &repair{fault: *fault, file: file, refused: map[uint64]int{}})
		// The reader may have known a shorter file, but checksums cover whole blocks of this one.
		blocks := (fault.Bytes + wal.BlockSize - 1) / wal.BlockSize
		r.repairs[i].fault.Bytes = min(blocks*wal.BlockSize, file.Length-fault.Offset)
	}
	r.repairs[i].waiters = append(r.repairs[i].waiters, waiter{reader, until, resume})
	return true
}

// Active reports whether a repair is in progress, so that Poll has to be called.
func (r *Repairer) Active() bool { return len(r.repairs) > 0 }

// Poll returns the requests that are due to the other members, and ends the repairs that cannot
// succeed.
func (r *Repairer) Poll(now time.Duration, others []uint64) (pulls []Pull) {
	for _, x := range r.repairs {
		x.waiters = slices.DeleteFunc(x.waiters, func(w waiter) bool {
			late := w.until != 0 && now >= w.until
			if late {
				w.resume()
			}
			return late
		})
	}
	for i := 0; i < min(len(r.repairs), maxActive); i++ {
		x := r.repairs[i]
		if x.writing {
			continue
		}
		open := slices.DeleteFunc(slices.Clone(others), func(id uint64) bool { return x.refused[id] >= refusals })
		if len(open) == 0 || x.asked && now >= x.began+patience {
			r.fail(x, x.verdict(len(others), len(open)))
			i--
			continue
		}
		if x.asked && now < x.askedAt+askEvery {
			continue
		}
		if !x.asked {
			x.asked, x.began = true, now
		}
		x.askedAt = now
		for _, id := range open {
			pulls = append(pulls, Pull{id, x.pull()})
		}
	}
	return pulls
}

func (x *repair) verdict(members, silent int) string {
	switch {
	case x.unverified:
		return "another member has a copy, but too much is corrupt here to verify it: " +
			"transfer leadership away, and replace this member"
	case members == 0:
		return "there is no other member to repair the file from"
	case silent == 0:
		return "no member has an intact copy"
	}
	return fmt.Sprintf("no member that responded has an intact copy (%d of %d did not respond)", silent, members)
}

// pull returns the request for the corrupt blocks. It gives the end of those blocks as the file's
// length, so that a lagging member, whose file is shorter, can serve them too.
func (x *repair) pull() *dlmv1.PeerPull {
	p := &dlmv1.PeerPull{File: x.file.ID, Offset: x.fault.Offset, Length: x.fault.Offset + x.fault.Bytes}
	if p.Length == x.file.Length {
		p.TailCrc = x.file.TailCRC
	}
	return p
}

// Piece takes a member's response, and returns the write to perform, if any. It ignores pieces that
// no repair has asked for.
func (r *Repairer) Piece(from uint64, p *dlmv1.PeerPiece) *Write {
	of := p.GetOf()
	for _, x := range r.repairs {
		want := x.pull()
		sameRange := of.GetFile() == want.File && of.GetOffset() == want.Offset && of.GetLength() == want.Length
		if x.writing || of.GetSnapshot() != 0 || !sameRange {
			continue
		}
		if p.GetGone() || len(p.GetData()) == 0 {
			x.refused[from]++
			return nil
		}
		x.writing = true
		return &Write{repair: x, source: from, data: p.GetData()}
	}
	return nil
}

// Write is a member's copy of corrupt blocks. The caller runs it after all appends that are applied
// have reached the file, and then calls Written.
type Write struct {
	repair   *repair
	source   uint64
	data     []byte
	rejected bool
}

// File returns the ID of the file.
func (w *Write) File() uint64 { return w.repair.file.ID }

// Run verifies and writes the blocks.
func (w *Write) Run(s *wal.Store) error {
	err := s.RepairFile(Sums(w.repair.file), w.repair.fault.Offset, w.data)
	w.rejected = errors.Is(err, wal.ErrUnverified)
	if w.rejected {
		return nil
	}
	return err
}

// Written ends the repair, unless the copy was rejected. Another member may then have a better one.
func (r *Repairer) Written(w *Write) {
	x := w.repair
	x.writing = false
	if w.rejected {
		x.refused[w.source]++
		x.unverified = true
		return
	}
	r.Repaired += (uint64(len(w.data)) + wal.BlockSize - 1) / wal.BlockSize
	r.end(x, Outcome{Bytes: uint64(len(w.data)), Source: w.source})
}

func (r *Repairer) fail(x *repair, verdict string) {
	r.Failed++
	for _, w := range x.waiters {
		w.reader.verdict = verdict
	}
	r.end(x, Outcome{Bytes: x.fault.Bytes, Err: x.fault.unrepaired(verdict)})
}

func (r *Repairer) end(x *repair, o Outcome) {
	r.repairs = slices.DeleteFunc(r.repairs, func(other *repair) bool { return other == x })
	o.File, o.Offset = x.file.Name, x.fault.Offset
	if r.Observe != nil {
		r.Observe(o)
	}
	for _, w := range x.waiters {
		w.resume()
	}
}

// Sums returns what the store needs to verify a file.
func Sums(f core.FileRecord) wal.FileSums {
	return wal.FileSums{ID: f.ID, Length: f.Length, CRC: f.CRC, TailCRC: f.TailCRC}
}
