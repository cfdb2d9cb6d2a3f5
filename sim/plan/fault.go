package plan

import (
	"time"

	"dlm/netsim"
)

// FaultKind says what a Fault does.
type FaultKind string

// The kinds.
const (
	FaultServerCrash FaultKind = "server-crash"  // the process dies at its Point; Power: the machine too
	FaultCrashLoop   FaultKind = "crash-loop"    // the same Times over, each time soon after it is up again
	FaultDiskCrash   FaultKind = "disk-crash"    // the same in the middle of the next disk task of the sort that Task names
	FaultServerStop  FaultKind = "server-stop"   // the process is told to stop in order, and killed if it has not after For; Down
	FaultServerStall FaultKind = "server-stall"  // the process stands still while its clock runs on
	FaultSync        FaultKind = "fail-sync"     // a sync fails, after Operations others
	FaultWrite       FaultKind = "fail-write"    // a write fails, after Operations others
	FaultClientCrash FaultKind = "client-crash"  // the process dies without a word and comes back after For
	FaultClientStall FaultKind = "client-freeze" // the process stands still for For while its clock runs on
	FaultClientStop  FaultKind = "client-stop"   // a client's machine is stopped for For, and its clock does not count that
	FaultCut         FaultKind = "cut"           // one link, in the direction of Toward
	FaultIsolate     FaultKind = "isolate"       // all links, both ways
	FaultClog        FaultKind = "clog"          // one link, as for cut: what is sent piles up, and arrives at once in the end
	FaultReset       FaultKind = "reset"         // a client's connection breaks
	FaultRate        FaultKind = "clock-rate"    // a process's clock goes at another rate (Client -1 = the server)
	FaultSlew        FaultKind = "clock-slew"    // a time daemon has the clock of a process's timers go PPM faster than its steady one, or Slower (Client -1 = the server)
	FaultBackup      FaultKind = "backup"        // an operator makes a backup; it is no fault, and must not be one
)

// The kinds of faults between servers. They strike the links of Member to Others; TowardServer is what Member sends.
const (
	FaultPeersCut  FaultKind = "cut-peers"  // for For
	FaultPeersClog FaultKind = "clog-peers" // the same, as for clog

	FaultPeersLarge FaultKind = "drop-large" // messages of more than Bytes are lost, as on a path with a smaller MTU
	FaultPeersLane  FaultKind = "stall-lane" // one of the two connections delivers nothing: that for bulk data, or for Control
)

// FaultHung: no task that Member's disk begins ends, for For.
const FaultHung FaultKind = "hung-disk"

// What befalls the members of a group that Grows.
const (
	FaultJoin   FaultKind = "join"   // Member is started for the first time, with an empty directory
	FaultWipe   FaultKind = "wipe"   // the disk of Member is lost for good, unless too many are: it joins anew, Down later
	FaultRemove FaultKind = "remove" // an operator removes Member from the group. It joins anew, For after it was stopped; Again: it is started as it was before
)

// FaultPutBack: the process of Member dies, and its disk is put back to what it was at an earlier start, unless the others cannot know better. It
// joins anew when it has stopped for that.
const FaultPutBack FaultKind = "older-disk"

// FaultFlip: a bit of Member's lock table turns over in memory, while enough others are there to notice it.
const FaultFlip FaultKind = "flipped-bit"

// The kinds of faults of the disk, besides a failing sync or write.
const (
	FaultRot   FaultKind = "bit-rot"         // a bit at rest turns over, where Place says
	FaultStray FaultKind = "misplaced-write" // a sector at rest gets the content of another one
	FaultStale FaultKind = "lost-write"      // a sector at rest is zeros, as if it had never been written
	FaultRead  FaultKind = "fail-read"       // a read fails, after Operations others
	FaultSlow  FaultKind = "slow-disk"       // every task takes up to a second longer, for For
	FaultFull  FaultKind = "disk-full"       // only Free bytes are left, for For, from when Fills says
)

// FaultDegraded makes every task of Member's disk take Latency longer, for For, as on a throttled volume.
const FaultDegraded FaultKind = "degraded-disk"

// CrashPoint is where in its work the server dies. The zero value is wherever it happens to be.
type CrashPoint string

// The points.
const (
	PointArrival CrashPoint = "arrival" // something has arrived and was not looked at
	PointDecided CrashPoint = "decided" // nothing of what was decided has been sent or written
	PointSent    CrashPoint = "sent"    // the answers were sent, the next batch was not begun
	PointSynced  CrashPoint = "synced"  // a batch was synced, and the node does not know it
)

// Direction is a way of a link, or both.
type Direction string

// The directions.
const (
	TowardServer Direction = ""
	TowardClient Direction = "client"
	TowardBoth   Direction = "both"
)

// DiskTask is a sort of work on the disk that a crash may wait for.
type DiskTask string

// The sorts of disk tasks.
const (
	TaskAny      DiskTask = ""
	TaskFiles    DiskTask = "files"    // not of the log
	TaskSnapshot DiskTask = "snapshot" // one that ends a snapshot and lets files go
)

// Place is a sort of place on the disk.
type Place string

// The places.
const (
	PlaceAny      Place = ""
	PlaceHead     Place = "frame-head"      // the head of a frame of the log
	PlaceLastHead Place = "last-frame-head" // of the last one that must not be lost
	PlaceBlock    Place = "file-block"      // a data file
	PlaceChecksum Place = "block-checksum"  // the checksum of one of its blocks
)

// Filling is when a disk becomes full.
type Filling string

// The moments.
const (
	FillsNow     Filling = ""
	FillsAtWrite Filling = "at-write" // at the next write to a data file
	FillsBetween Filling = "between"  // after Writes more of them
)

// TheLeader is the Member of a fault that strikes the server which leads at that time; the first one if nobody does.
const TheLeader = -1

// Fault is something bad that happens once.
type Fault struct {
	At   time.Duration
	Kind FaultKind
	// Member is the server that it strikes, or whose links: 0 = the first, TheLeader = whichever leads then.
	Member int `json:",omitempty"`
	// Others are the servers whose links to Member a fault is about: the sum of 1 for the first, 2 for the second, 4 ... 0 = all.
	Others int           `json:",omitempty"`
	Client int           `json:",omitempty"`
	For    time.Duration `json:",omitempty"`
	Power  bool          `json:",omitempty"`
	// Toward is the direction in which a link is cut or clogged.
	Toward Direction `json:",omitempty"`
	// Operations are how many operations of the disk still succeed: of those that the fault makes fail, or all of those in the task
	// that a crash interrupts, and at the restart after it when Again is set (the process dies in recovery).
	Operations int        `json:",omitempty"`
	Again      bool       `json:",omitempty"`
	Task       DiskTask   `json:",omitempty"`
	Point      CrashPoint `json:",omitempty"`
	Times      int        `json:",omitempty"`
	// Down is how long the process that a crash ended stays down at least.
	Down time.Duration `json:",omitempty"`
	// Mid freezes a client between the moment it decided to send and the sending, and a server when it leads and a read waits for its answer.
	Mid bool `json:",omitempty"`
	// Break ends a clog by a reset: half of what piled up arrives.
	Break bool   `json:",omitempty"`
	PPM   uint64 `json:",omitempty"`
	// Slower: a slewed clock goes slower by PPM, not faster.
	Slower bool `json:",omitempty"`
	// Place is where a bit turns over.
	Place Place `json:",omitempty"`
	// Fills says when a disk is full, Free how many bytes are left on it then, and Writes how many writes to data files still find
	// room if it fills between them.
	Fills  Filling `json:",omitempty"`
	Free   int     `json:",omitempty"`
	Writes int     `json:",omitempty"`
	// Latency is what a degraded disk adds to each task.
	Latency time.Duration `json:",omitempty"`
	// Bytes is the largest message that passes, and Control selects the connection that stalls.
	Bytes   int  `json:",omitempty"`
	Control bool `json:",omitempty"`
	// Which draws the place of damage.
	Which uint64 `json:",omitempty"`
}

// tidy leaves out what is drawn for all kinds alike and means nothing to this one.
func (f *Fault) tidy() {
	switch f.Kind {
	case FaultServerCrash, FaultCrashLoop, FaultDiskCrash, FaultSync, FaultWrite, FaultRead:
	default:
		f.Operations = 0
	}
}

// Slew is by how much timers go faster than the steady clock, in millionths.
func (f *Fault) Slew() int64 {
	if f.Slower {
		return -int64(f.PPM)
	}
	return int64(f.PPM)
}

// Ways are the directions that a fault of one link is about.
func (f *Fault) Ways() []netsim.Way {
	switch f.Toward {
	case TowardClient:
		return []netsim.Way{netsim.ToClient}
	case TowardBoth:
		return []netsim.Way{netsim.ToServer, netsim.ToClient}
	}
	return []netsim.Way{netsim.ToServer}
}
