// Package capacity tells a leader whether the other members' disks can take another append.
//
// Each member reports how much it can still store, as of the last entry that it has applied. The
// leader subtracts what all later appends take. So the estimate is never too high, even if the report
// is old or the member lags.
package capacity

import (
	"cmp"
	"slices"

	"dlm/core"
	"dlm/wal"
)

// Amount is a quantity of both resources of a disk.
type Amount struct{ Bytes, Inodes uint64 }

// Plus returns the sum of two amounts.
func (a Amount) Plus(b Amount) Amount { return Amount{a.Bytes + b.Bytes, a.Inodes + b.Inodes} }

// Minus returns a minus b, but not less than zero.
func (a Amount) Minus(b Amount) Amount {
	return Amount{a.Bytes - min(a.Bytes, b.Bytes), a.Inodes - min(a.Inodes, b.Inodes)}
}

// InFiles returns the space that appends take in the data files, given how many files they create.
func InFiles(bytes, newFiles int) Amount {
	return Amount{uint64(bytes + newFiles*wal.FileBytes), uint64(newFiles * wal.FileInodes)}
}

// InLogAndFiles is InFiles for appends that have yet to be written to the log too.
func InLogAndFiles(bytes, newFiles int) Amount { return InFiles(2*bytes, newFiles) }

// Creates returns 1 for an append that may create its file, and otherwise 0.
func Creates(a core.FileAppend) int {
	if a.Offset == 0 {
		return 1
	}
	return 0
}

// Resource is what a disk can run out of.
type Resource int

// The resources. None means that the disk has enough of both.
const (
	None Resource = iota
	Bytes
	Inodes
)

// Ledger adds up the applied appends, and compares them with the members' reports. The zero value is
// ready for use. It is not safe for concurrent use.
type Ledger struct {
	total     sum
	compacted uint64            // the appends up to this index are unknown
	marks     []mark            // one for each later entry with appends
	limits    map[uint64]Amount // by member: the total at which its disk reaches its reserve
}

// sum is the disk space that some appends take, in the log and in the data files.
type sum struct{ log, files Amount }

func (s sum) all() Amount { return s.log.Plus(s.files) }

// mark records the running total just before a log entry with appends.
type mark struct {
	index  uint64
	before sum // the total before that entry
}

// Total returns the disk space of all appends since the node's start.
func (l *Ledger) Total() Amount { return l.total.all() }

// Applied adds the appends of a log entry.
func (l *Ledger) Applied(index uint64, appends []core.FileAppend) {
	if len(appends) > 0 {
		l.marks = append(l.marks, mark{index, l.total})
	}
	for _, a := range appends {
		l.total.log.Bytes += uint64(len(a.Data))
		l.total.files = l.total.files.Plus(InFiles(len(a.Data), Creates(a)))
	}
}

// Compact forgets the entries up to an index.
func (l *Ledger) Compact(index uint64) {
	l.compacted = index
	l.marks = slices.Delete(l.marks, 0, l.after(index))
}

// after returns the position of the first mark beyond an index.
func (l *Ledger) after(index uint64) int {
	at, _ := slices.BinarySearchFunc(l.marks, index+1, func(m mark, i uint64) int { return cmp.Compare(m.index, i) })
	return at
}

// Report records the space for appends (room) that a member had when it had applied an index. missing
// is the present size of the leader's data files minus the size that the member's had then.
func (l *Ledger) Report(member, index uint64, room, missing Amount) {
	then := l.total
	if at := l.after(index); at < len(l.marks) {
		then = l.marks[at].before
	}
	if index < l.compacted {
		// The compacted appends are unknown. Estimate them as missing minus the later appends.
		later := l.total.files.Minus(then.files)
		room = room.Minus(missing.Minus(later))
	}
	if l.limits == nil {
		l.limits = map[uint64]Amount{}
	}
	l.limits[member] = then.all().Plus(room)
}

// Room returns what a member has left once the applied appends and the pending ones are stored.
// reported is false if it has sent no report.
func (l *Ledger) Room(member uint64, pending Amount) (room Amount, reported bool) {
	limit, reported := l.limits[member]
	return limit.Minus(l.Total().Plus(pending)), reported
}

// Lacks returns the resource that keeps a disk with this much room from taking another append. Any
// room suffices, because the reserve is much larger than one append.
func (a Amount) Lacks(newFile bool) Resource {
	switch {
	case newFile && a.Inodes == 0:
		return Inodes
	case a.Bytes == 0:
		return Bytes
	}
	return None
}
