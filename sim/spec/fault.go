package spec

import (
	"time"

	"dlm/netsim"
)

// FaultKind selects what a Fault does. Package sim/internal/fault defines the kinds.
type FaultKind string

// CrashPoint is the point in its event loop at which a server crashes. The zero value is any point.
type CrashPoint string

// Values of Fault.Point.
const (
	PointArrival CrashPoint = "arrival" // input has arrived but has not been processed
	PointDecided CrashPoint = "decided" // input has been processed, but nothing is sent or written yet
	PointSent    CrashPoint = "sent"    // the answers are sent, and the next batch has not begun
	PointSynced  CrashPoint = "synced"  // a batch is synced, but the node has not been told
)

// Direction selects one or both directions of a link.
type Direction string

// Values of Fault.Toward.
const (
	TowardServer Direction = ""
	TowardClient Direction = "client"
	TowardBoth   Direction = "both"
)

// DiskTask selects the kind of disk work that a crash interrupts.
type DiskTask string

// Values of Fault.Task.
const (
	TaskAny      DiskTask = ""
	TaskFiles    DiskTask = "files"    // any task that is not for the log
	TaskSnapshot DiskTask = "snapshot" // a task that completes a snapshot and removes files
)

// Place selects the on-disk structure to corrupt.
type Place string

// Values of Fault.Place.
const (
	PlaceAny      Place = ""
	PlaceHead     Place = "frame-head"      // the header of a log frame
	PlaceLastHead Place = "last-frame-head" // the header of the last frame that must survive
	PlaceBlock    Place = "file-block"      // a data file
	PlaceChecksum Place = "block-checksum"  // the checksum of a data file's block
)

// Filling selects when a disk becomes full.
type Filling string

// Values of Fault.Fills.
const (
	FillsNow     Filling = ""
	FillsAtWrite Filling = "at-write" // at the next write to a data file
	FillsBetween Filling = "between"  // after Fault.Writes more writes to data files
)

// TheLeader as Fault.Member selects the leader at the time of the fault, or the first server if there
// is no leader.
const TheLeader = -1

// Fault is one scheduled fault. Its Kind determines which other fields apply.
type Fault struct {
	At   time.Duration
	Kind FaultKind
	// Member is the index of the affected server, or TheLeader.
	Member int `json:",omitempty"`
	// Others is a bit set of the servers whose links to Member are affected. 0 = all.
	Others int           `json:",omitempty"`
	Client int           `json:",omitempty"`
	For    time.Duration `json:",omitempty"`
	Power  bool          `json:",omitempty"`
	// Toward is the direction in which a link is cut or clogged.
	Toward Direction `json:",omitempty"`
	// Operations is how many disk operations succeed first. An I/O error counts operations of the
	// failing kind, and a crash counts all operations of the interrupted task. With Again, the
	// process crashes once more, after as many operations of its recovery.
	Operations int        `json:",omitempty"`
	Again      bool       `json:",omitempty"`
	Task       DiskTask   `json:",omitempty"`
	Point      CrashPoint `json:",omitempty"`
	Times      int        `json:",omitempty"` // how often the fault repeats
	// Down is the minimum downtime after a crash.
	Down time.Duration `json:",omitempty"`
	// Mid freezes a client between deciding to send and sending, or a leader while a read awaits its
	// answer.
	Mid bool `json:",omitempty"`
	// Break ends a clog with a connection reset. Half of the queued messages arrive.
	Break bool   `json:",omitempty"`
	PPM   uint64 `json:",omitempty"`
	// Slower makes a slewed clock slower by PPM instead of faster.
	Slower bool `json:",omitempty"`
	// Place is where a bit flips.
	Place Place `json:",omitempty"`
	// Fills is when the disk becomes full, and Free is how many bytes then remain. With FillsBetween,
	// Writes is how many writes to data files succeed first.
	Fills  Filling `json:",omitempty"`
	Free   int     `json:",omitempty"`
	Writes int     `json:",omitempty"`
	// Latency is what a degraded disk adds to each task.
	Latency time.Duration `json:",omitempty"`
	// Bytes is the largest message that passes, and Control selects the connection that stalls.
	Bytes   int  `json:",omitempty"`
	Control bool `json:",omitempty"`
	// Which is a random number for any other choice, such as the location of corruption.
	Which uint64 `json:",omitempty"`
}

// Slew returns how much faster timers run than the steady clock, in parts per million.
func (f *Fault) Slew() int64 {
	if f.Slower {
		return -int64(f.PPM)
	}
	return int64(f.PPM)
}

// Ways returns the directions that a link fault affects.
func (f *Fault) Ways() []netsim.Way {
	switch f.Toward {
	case TowardClient:
		return []netsim.Way{netsim.ToClient}
	case TowardBoth:
		return []netsim.Way{netsim.ToServer, netsim.ToClient}
	}
	return []netsim.Way{netsim.ToServer}
}
