package plan

import (
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// The parts of a plan. Package spec documents these types and their constants.
type (
	Config     = spec.Config
	Limits     = spec.Limits
	Geography  = spec.Geography
	Actor      = spec.Actor
	Op         = spec.Op
	OpKind     = spec.OpKind
	Fault      = spec.Fault
	FaultKind  = spec.FaultKind
	CrashPoint = spec.CrashPoint
	Direction  = spec.Direction
	DiskTask   = spec.DiskTask
	Place      = spec.Place
	Filling    = spec.Filling
	Chooser    = spec.Chooser
)

// Values of Op.Kind.
const (
	OpLock       = spec.OpLock
	OpStale      = spec.OpStale
	OpRead       = spec.OpRead
	OpRevoke     = spec.OpRevoke
	OpRevokeSess = spec.OpRevokeSess
	OpClose      = spec.OpClose
	OpTakeOver   = spec.OpTakeOver
	OpSetLimits  = spec.OpSetLimits
	OpWatch      = spec.OpWatch
	OpSetRights  = spec.OpSetRights
	OpPool       = spec.OpPool
	OpHistory    = spec.OpHistory
)

// The values of Fault.Kind up to release 0.4, which package sim/internal/fault documents. A new kind
// needs no alias.
const (
	FaultServerCrash = fault.ServerCrash
	FaultCrashLoop   = fault.CrashLoop
	FaultDiskCrash   = fault.DiskCrash
	FaultServerStop  = fault.ServerStop
	FaultServerStall = fault.ServerStall
	FaultSync        = fault.Sync
	FaultWrite       = fault.Write
	FaultClientCrash = fault.ClientCrash
	FaultClientStall = fault.ClientStall
	FaultClientStop  = fault.ClientStop
	FaultCut         = fault.Cut
	FaultIsolate     = fault.Isolate
	FaultClog        = fault.Clog
	FaultReset       = fault.Reset
	FaultRate        = fault.Rate
	FaultSlew        = fault.Slew
	FaultBackup      = fault.Backup
	FaultPeersCut    = fault.PeersCut
	FaultPeersClog   = fault.PeersClog
	FaultPeersLarge  = fault.PeersLarge
	FaultPeersLane   = fault.PeersLane
	FaultHung        = fault.Hung
	FaultJoin        = fault.Join
	FaultWipe        = fault.Wipe
	FaultRemove      = fault.Remove
	FaultPutBack     = fault.PutBack
	FaultFlip        = fault.Flip
	FaultRot         = fault.Rot
	FaultStray       = fault.Stray
	FaultStale       = fault.Stale
	FaultRead        = fault.Read
	FaultSlow        = fault.Slow
	FaultFull        = fault.Full
	FaultDegraded    = fault.Degraded
)

// Values of the other fields of a Fault.
const (
	PointArrival  = spec.PointArrival
	PointDecided  = spec.PointDecided
	PointSent     = spec.PointSent
	PointSynced   = spec.PointSynced
	TowardServer  = spec.TowardServer
	TowardClient  = spec.TowardClient
	TowardBoth    = spec.TowardBoth
	TaskAny       = spec.TaskAny
	TaskFiles     = spec.TaskFiles
	TaskSnapshot  = spec.TaskSnapshot
	PlaceAny      = spec.PlaceAny
	PlaceHead     = spec.PlaceHead
	PlaceLastHead = spec.PlaceLastHead
	PlaceBlock    = spec.PlaceBlock
	PlaceChecksum = spec.PlaceChecksum
	FillsNow      = spec.FillsNow
	FillsAtWrite  = spec.FillsAtWrite
	FillsBetween  = spec.FillsBetween
	TheLeader     = spec.TheLeader
)

// Sizes that a plan and its run must agree on.
const (
	ThinLink    = spec.ThinLink
	LargeAppend = spec.LargeAppend
	Callers     = spec.Callers
	TokensEach  = spec.TokensEach
)

// The random streams of a seed.
const (
	StreamConfig     = spec.StreamConfig
	StreamWork       = spec.StreamWork
	StreamFaults     = spec.StreamFaults
	StreamDisk       = spec.StreamDisk
	StreamServer     = spec.StreamServer
	StreamClient     = spec.StreamClient
	StreamNet        = spec.StreamNet
	StreamRaft       = spec.StreamRaft
	StreamData       = spec.StreamData
	StreamDiskFaults = spec.StreamDiskFaults
	StreamDrain      = spec.StreamDrain
	StreamDiskWork   = spec.StreamDiskWork
	StreamBackups    = spec.StreamBackups
	StreamShapes     = spec.StreamShapes
	StreamCalm       = spec.StreamCalm
	StreamOldLog     = spec.StreamOldLog
	StreamReads      = spec.StreamReads
	StreamNaive      = spec.StreamNaive
	StreamCluster    = spec.StreamCluster
	StreamMembers    = spec.StreamMembers
	StreamTwins      = spec.StreamTwins
	StreamCopies     = spec.StreamCopies
	StreamStops      = spec.StreamStops
	StreamPulls      = spec.StreamPulls
	StreamUptime     = spec.StreamUptime
	StreamResize     = spec.StreamResize
	StreamGeography  = spec.StreamGeography
	StreamRot        = spec.StreamRot
	StreamQuiet      = spec.StreamQuiet
	StreamPlacement  = spec.StreamPlacement
	StreamSmallDisks = spec.StreamSmallDisks
	StreamProgress   = spec.StreamProgress
)

// CallerName is [spec.CallerName].
func CallerName(client int) string { return spec.CallerName(client) }

// AccessToken is [spec.AccessToken].
func AccessToken(name string, which uint64) string { return spec.AccessToken(name, which) }
