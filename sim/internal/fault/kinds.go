package fault

import (
	"slices"

	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// Capitalized words in these comments are fields of spec.Fault. A fault that lasts does so for the time
// For. The values are stored in plan files and hashed, so they cannot change.
const (
	// The process of the server Member.
	ServerCrash spec.FaultKind = "server-crash" // it dies at Point; with Power, the machine does too
	CrashLoop   spec.FaultKind = "crash-loop"   // it dies, and again soon after each of Times restarts
	DiskCrash   spec.FaultKind = "disk-crash"   // it dies in the middle of the next disk Task
	ServerStop  spec.FaultKind = "server-stop"  // it shuts down gracefully, and is killed after For
	ServerStall spec.FaultKind = "server-stall" // it does not run, but its clock does
	Flip        spec.FaultKind = "flipped-bit"  // a bit of its lock table flips in memory

	// The disk of Member.
	Sync     spec.FaultKind = "fail-sync"       // a sync fails, after Operations others
	Write    spec.FaultKind = "fail-write"      // the same for a write
	Read     spec.FaultKind = "fail-read"       // the same for a read
	Rot      spec.FaultKind = "bit-rot"         // a stored bit flips, at Place
	Stray    spec.FaultKind = "misplaced-write" // a stored sector gets the contents of another
	Stale    spec.FaultKind = "lost-write"      // a stored sector becomes zeros
	Slow     spec.FaultKind = "slow-disk"       // every task takes up to a second longer
	Degraded spec.FaultKind = "degraded-disk"   // every task takes Latency longer
	Hung     spec.FaultKind = "hung-disk"       // no new task ends
	Full     spec.FaultKind = "disk-full"       // only Free bytes are left, from the moment Fills

	// The process of Client, or its link to Member.
	ClientCrash spec.FaultKind = "client-crash"  // it dies, and restarts after For
	ClientStall spec.FaultKind = "client-freeze" // it does not run, but its clock does
	ClientStop  spec.FaultKind = "client-stop"   // its machine is suspended, and its clock too
	Cut         spec.FaultKind = "cut"           // the link drops everything in the direction Toward
	Isolate     spec.FaultKind = "isolate"       // so do the links of all clients, both ways
	Clog        spec.FaultKind = "clog"          // the link delays everything until the fault ends
	Reset       spec.FaultKind = "reset"         // its connections to all servers break
	Token       spec.FaultKind = "token-file"    // its token file gets the token Which, of any principal

	// The clocks of Client, or those of Member if Client is -1.
	Rate spec.FaultKind = "clock-rate" // they run PPM faster than true time
	Slew spec.FaultKind = "clock-slew" // timers run PPM faster than the steady clock, or Slower

	// The links between Member and Others. TowardServer means what Member sends.
	PeersCut   spec.FaultKind = "cut-peers"  // like Cut
	PeersClog  spec.FaultKind = "clog-peers" // like Clog
	PeersLarge spec.FaultKind = "drop-large" // messages above Bytes are lost, as with a wrong MTU
	PeersLane  spec.FaultKind = "stall-lane" // the connection for bulk data, or for Control, is silent

	// The membership of a cluster that grows. A fault that would lose the quorum is skipped.
	Join    spec.FaultKind = "join"       // Member starts for the first time
	Wipe    spec.FaultKind = "wipe"       // it loses its disk, and rejoins after Down
	Remove  spec.FaultKind = "remove"     // it is removed, and rejoins after For; with Again, on its old data
	PutBack spec.FaultKind = "older-disk" // it dies, and its disk is rolled back to an earlier start

	// Backup is an operator's action, which must do no harm.
	Backup spec.FaultKind = "backup"
)

// kind is the definition of a fault. Only name, target and inject are required.
type kind struct {
	name   spec.FaultKind
	target target
	// inject gets the server Fault.Member, which may be down. For a client, it calls s.client(f).
	inject func(s *server, f *spec.Fault)
	// disturbs says how long the fault justifies a change of leader: by default, for Fault.For. A fault
	// of clients never does.
	disturbs observe.Disturbance
	// lasts makes the trace show Fault.For as an interval. details adds to the trace's text.
	lasts   bool
	details func(s *server, f *spec.Fault) string
}

// target is what a fault affects. It selects the fault's lane in the trace. A fault of one or all
// clients is skipped if Fault.Client is -1, and stays in plans that otherwise spare the servers.
type target int

const (
	onServer target = iota
	onDisk
	onClient
	onAllClients
	onClocks
)

var kinds = []kind{
	{name: ServerCrash, target: onServer, inject: (*server).crashAtPoint, details: crashDetails},
	{name: CrashLoop, target: onServer, inject: (*server).beginCrashLoop, details: crashDetails},
	{name: DiskCrash, target: onDisk, inject: (*server).crashInNextTask, details: crashDetails},
	{name: ServerStop, target: onServer, inject: (*server).shutDown},
	{name: ServerStall, target: onServer, inject: (*server).stall},
	{name: Flip, target: onServer, inject: (*server).flipBit},

	{name: Sync, target: onDisk, inject: func(s *server, f *spec.Fault) { s.Disk.FailSync(f.Operations) }},
	{name: Write, target: onDisk, inject: func(s *server, f *spec.Fault) { s.Disk.FailWrite(f.Operations) }},
	{name: Read, target: onDisk, inject: func(s *server, f *spec.Fault) { s.Disk.FailRead(f.Operations) }},
	{name: Rot, target: onDisk, inject: corruptDisk},
	{name: Stray, target: onDisk, inject: corruptDisk},
	{name: Stale, target: onDisk, inject: corruptDisk},
	{name: Slow, target: onDisk, inject: slowDisk, lasts: true, details: lengthDetails},
	{name: Hung, target: onDisk, inject: hangDisk, lasts: true, details: lengthDetails},
	{name: Full, target: onDisk, inject: fillDisk, disturbs: observe.Never, lasts: true, details: lengthDetails},
	{
		name: Degraded, target: onDisk, inject: degradeDisk, disturbs: observe.Never,
		lasts: true, details: latencyDetails,
	},

	{name: ClientCrash, target: onClient, inject: crashClient},
	{name: ClientStall, target: onClient, inject: stallClient},
	{name: ClientStop, target: onClient, inject: func(s *server, f *spec.Fault) { s.client(f).Suspend(f.For) }},
	{name: Cut, target: onClient, inject: cutClient},
	{name: Isolate, target: onAllClients, inject: cutAllClients},
	{name: Clog, target: onClient, inject: clogClient, lasts: true, details: clogDetails},
	{name: Reset, target: onClient, inject: func(s *server, f *spec.Fault) { s.in.Net.ResetClient(f.Client) }},
	{name: Token, target: onClient, inject: replaceToken},

	{name: Rate, target: onClocks, inject: setClockRate, details: rateDetails},
	{name: Slew, target: onClocks, inject: setClockSlew, details: slewDetails},

	{name: PeersCut, target: onServer, inject: blockPeers, lasts: true, details: peerDetails},
	{name: PeersClog, target: onServer, inject: blockPeers, lasts: true, details: peerDetails},
	{name: PeersLarge, target: onServer, inject: dropLargeMessages, lasts: true, details: peerDetails},
	{name: PeersLane, target: onServer, inject: stallLane, lasts: true, details: peerDetails},

	{name: Join, target: onServer, inject: func(s *server, _ *spec.Fault) { s.Join() }},
	{name: Wipe, target: onServer, inject: (*server).loseDisk},
	{name: Remove, target: onServer, inject: (*server).remove, disturbs: observe.ForGood}, // it is retried
	{name: PutBack, target: onServer, inject: (*server).rollBack},

	{name: Backup, target: onServer, inject: func(s *server, _ *spec.Fault) { s.backups.begin() }},
}

// Kinds returns the names of all faults.
func Kinds() []spec.FaultKind {
	names := make([]spec.FaultKind, len(kinds))
	for i := range kinds {
		names[i] = kinds[i].name
	}
	return names
}

// kindOf returns the zero value for an unknown name.
func kindOf(name spec.FaultKind) kind {
	if i := slices.IndexFunc(kinds, func(k kind) bool { return k.name == name }); i >= 0 {
		return kinds[i]
	}
	return kind{}
}

// AffectsOnlyClients reports whether a fault leaves the servers and the links between them alone.
func AffectsOnlyClients(name spec.FaultKind) bool {
	target := kindOf(name).target
	return target == onClient || target == onAllClients
}
