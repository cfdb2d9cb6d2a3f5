package observe

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// Process is what the views of clients and servers have in common.
type Process interface {
	// ID numbers the clients, and separately the servers, from 0.
	ID() int
	Up() bool
	// Incarnation changes whenever the process starts or exits.
	Incarnation() uint64
	// StalledUntil is the end of this incarnation's last stall, or 0.
	StalledUntil() time.Duration
	// LastStallEnd is the same for any incarnation.
	LastStallEnd() time.Duration
	// LocalTime reads the machine's steady clock.
	LocalTime() time.Duration
	// TrueTimeOf returns when that clock will show a reading.
	TrueTimeOf(local time.Duration) time.Duration
}

// Server is a view of a server machine. Node, Table and SpaceLevel require that it is up.
type Server interface {
	Process
	// Member is the server's Raft ID. A new data directory gets a new ID.
	Member() uint64
	Node() Node
	Table() Table
	// SpaceLevel returns what the server reports about its free disk space, and whether that is low.
	SpaceLevel() (name string, low bool)
	// Healthy reports whether the server runs, and no fault slows it down or limits its disk.
	Healthy() bool
	// Stopping reports whether a graceful shutdown has begun.
	Stopping() bool
	// DownSince is when the process last exited.
	DownSince() time.Duration
	DiskState() DiskState
	FreeBytes() int64
	// FileNames lists a directory of the disk.
	FileNames(dir string) []string
	// FileSize returns the length of a file on the disk, or 0 if there is none.
	FileSize(name string) int64
}

// Node is the read-only part of replica.Node.
type Node interface {
	Leading() bool   // it is elected, and serves clients
	Leader() uint64  // the member ID, or 0
	Term() uint64    // of the last applied entry, so an election in progress does not raise it
	Applied() uint64 // the index of that entry
	Members() *raftpb.ConfState
	Group() []*dlmv1.MemberInfo
	Ready() bool
	Stalled() time.Duration
	ReadsWait() bool
	Snapshotting() (index uint64, encoding bool)
}

// Table is the read-only part of a lock table.
type Table interface {
	Read(*dlmv1.Read) *dlmv1.ReadAnswer
	Hash() uint64
	Now() uint64
	Limits() *dlmv1.Limits
	Check() error
	Damaged() bool
	Members() *dlmv1.Members
	DeletedFiles() uint64
	EachFile(visit func(core.FileRecord))
}

// DiskState describes a server's disk at one instant.
type DiskState struct {
	WritingLog, WritingFiles bool
	LogWriteEnd              time.Duration // when the newest write to the log ends
	LogWrites                int
	LogUnseen                bool // that write has ended, but the process has not been told yet

	Latency   time.Duration // what a fault adds to each task
	HungUntil time.Duration // no task ends before then
	HungSince time.Duration // when the first write to the log met that hang, or 0

	Limited      bool          // a fault limits the capacity
	LimitedUntil time.Duration // when such a limit was last lifted
	LogFull      bool          // as far as the server knows, its last batch did not fit

	RolledBack bool // it is an older copy, and the server has not noticed that yet
}

// The directories on each server's disk.
const (
	DataDir  = "data"
	FilesDir = DataDir + "/files"
)

// DataFilePath returns the path of the data file with an ID.
func DataFilePath(id uint64) string { return fmt.Sprintf("%s/%016x", FilesDir, id) }

// DataFileID returns the ID for a name in FilesDir, or false if the name is not that of a data file.
func DataFileID(name string) (uint64, bool) {
	id, err := strconv.ParseUint(name, 16, 64)
	return id, err == nil
}

const (
	// FirstMember is the member ID of server 0 with its first data directory.
	FirstMember = 1
	// memberStride is the distance between the successive member IDs of one server.
	memberStride = 16
)

// MemberID returns a server's member ID after it has lost so many data directories.
func MemberID(server int, lost uint64) uint64 {
	return FirstMember + uint64(server) + memberStride*lost
}

// ServerOf returns the server on which a member runs or ran.
func ServerOf(member uint64) int { return int((member - FirstMember) % memberStride) }

// PeerFrame prefixes a message between servers with the sender's member ID, because the server may
// have another ID by the time that a late message arrives.
func PeerFrame(member uint64, message []byte) []byte {
	return append(binary.LittleEndian.AppendUint64(nil, member), message...)
}

// SplitPeerFrame is the inverse of PeerFrame.
func SplitPeerFrame(frame []byte) (member uint64, message []byte) {
	return binary.LittleEndian.Uint64(frame), frame[8:]
}
