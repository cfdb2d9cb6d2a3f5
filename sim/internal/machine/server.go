package machine

import (
	"time"

	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/sim/trace"
	"dlm/wal"
)

// CompareEvery is the default for the longest time between two comparisons of the lock tables.
const CompareEvery = 5 * time.Second

// Server is a server machine: a disk, and a process that runs the real node. It implements
// observe.Server.
type Server struct {
	Process
	Hooks   Hooks
	Disk    *simdisk.Disk
	Replica *replica.Node // nil while the process is down
	Store   *wal.Store    // likewise

	front frontend
	peering
	storage

	directories  uint64 // how many data directories the machine has had
	hasDirectory bool
	starts       int // that succeeded
	lastApplied  uint64
	poweredOff   bool
	downSince    time.Duration
	onShutdown   func() // set during a graceful shutdown
}

func newServer(c *Cluster, id int) *Server {
	s := &Server{}
	s.Process = newProcess(c, trace.ServerLane(id), c.ServerStream(id, spec.StreamServer), s)
	s.Disk = simdisk.New(c.ServerStream(id, spec.StreamDisk))
	if id < len(c.Config.Disks) {
		s.Disk.SetSize(c.Config.Disks[id].Bytes, c.Config.Disks[id].Inodes)
	}
	s.front.server = s
	s.tasks = &taskRunner{cluster: c, rng: c.ServerStream(id, spec.StreamDiskWork)}
	if c.Trace != nil {
		s.Disk.Watch = func(op simdisk.Op) { c.Trace.DiskOp(id, op, s.tasks.runningKind()) }
	}
	return s
}

// ServerStream returns a server's own random stream. Server 0 draws as a single server would.
func (c *Cluster) ServerStream(server int, label uint64) *netsim.RNG {
	if server == 0 {
		return c.Stream(label)
	}
	return c.Stream(label, uint64(server))
}

func (s *Server) Node() observe.Node       { return s.Replica }
func (s *Server) Table() observe.Table     { return s.Replica.Core() }
func (s *Server) Stopping() bool           { return s.onShutdown != nil }
func (s *Server) DownSince() time.Duration { return s.downSince }

// Start recovers from the disk and begins to serve, unless the server is up.
func (s *Server) Start() {
	if s.up {
		return
	}
	c := s.cluster
	s.incarnation++
	s.heardFrom = map[uint64]bool{}
	s.Disk.LimitOpen(c.walOptions().Handles())
	s.Hooks.BeforeRecovery()
	store, rec, err := wal.Open(s.tasks.wrap(s.Disk.FS()), observe.DataDir, c.walOptions())
	if err != nil {
		s.Hooks.RecoveryFailed(err)
		return
	}
	s.volume.logFull = false
	s.Hooks.Recovered(rec)
	recovery := observe.Recovery{Server: s, Recovered: rec, BatchVersion: s.offeredVersion()}
	c.On.Recovered.Publish(recovery)
	s.Replica, err = replica.Start(s.nodeConfig(), rec, s.LocalTime())
	if err != nil {
		c.Fail("G5", "the node cannot start on what recovery has read: %v", err)
		return
	}
	if number := s.Replica.StartNumber(); number != rec.Start {
		if err := store.SetStart(number); err != nil {
			s.Replica = nil
			s.Hooks.RecoveryFailed(err)
			return
		}
	}
	s.Store, s.up, s.poweredOff = store, true, false
	s.starts++
	c.ExtendDisturbance(c.Now())
	c.HashEvent("server up", s.incarnation, rec.Snapshot.Index, uint64(len(rec.Entries)))
	c.Trace.Up(s.Lane, "the server starts from the snapshot at position %d and %d entries after it",
		rec.Snapshot.Index, len(rec.Entries))
	s.Hooks.Started()
	c.On.ServerStarted.Publish(recovery)
	s.dialPeers()
	s.Flush()
}

// Exit says how a server's process ends. The zero value is a crash of the process alone.
type Exit struct {
	PowerCut bool
	Failover bool        // see observe.Exit
	Cause    *spec.Fault // for the trace; may be nil
}

// Exit ends the process at once. Nothing restarts it by itself.
func (s *Server) Exit(how Exit) {
	c := s.cluster
	what, counted, silent := "crash", "server crash", time.Duration(0)
	if how.PowerCut {
		what, counted, silent = "power cut", "power cut", time.Second
	}
	c.On.ServerExiting.Publish(observe.Exit{Server: s, Failover: how.Failover})
	c.HashEvent("server down", s.incarnation, digest.Bit(how.PowerCut), 0)
	c.Trace.Down(s.Lane, what, how.Cause, "the server is down: "+what)
	s.tasks.dropAll()
	s.endIncarnation()
	s.downSince, s.poweredOff = c.Now(), how.PowerCut
	s.Replica, s.Store, s.onShutdown = nil, nil, nil
	s.logTask, s.fileTask = nil, nil
	s.front = frontend{server: s}
	s.peerConns, s.refusesNextPeer = nil, false
	s.Hooks.Exited()
	c.Net.CloseServer(s.id, how.PowerCut)
	c.Net.CloseClient(netsim.Dialler(s.id), silent)
	s.StopDisk(how.PowerCut)
	c.Count(counted)
}

// BeginShutdown stops the node gracefully, and calls exit once it is idle. exit must end the process.
func (s *Server) BeginShutdown(exit func()) {
	s.onShutdown = exit
	s.Replica.Stop()
}

// FinishShutdown ends a graceful shutdown at once, if one is in progress.
func (s *Server) FinishShutdown() {
	if s.onShutdown != nil {
		s.onShutdown()
	}
}

func (s *Server) woken() bool {
	if s.Hooks.Reached(spec.PointArrival) {
		return false
	}
	// Requests that arrived together with the result of a write may have been handled before it. So a
	// successful write counts only from the next wake-up.
	if s.volume.lastWriteFit {
		s.volume.logFull = false
	}
	return true
}

func (s *Server) nextTimer() (time.Duration, bool) { return s.Replica.NextTimer() }

// Flush lets the node act, and performs its effects.
func (s *Server) Flush() {
	effects := s.Replica.Flush(s.LocalTime())
	s.publishStep()
	switch {
	case effects.Err != nil:
		s.Hooks.NodeFailed(effects.Err)
		return
	case effects.Restart:
		s.restartWithDownload()
		return
	}
	s.cluster.On.ServerDecided.Publish(s)
	if s.Hooks.Reached(spec.PointDecided) {
		return
	}
	s.send(&effects)
	if s.Hooks.Reached(spec.PointSent) {
		return
	}
	if effects.Log != nil {
		s.startLogTask(effects.Log)
	}
	if effects.File != nil {
		s.startFileTask(effects.File)
	}
	if s.Stopping() && s.Replica.Idle() {
		s.FinishShutdown()
		return
	}
	s.armTimer()
}

// send performs the effects that do not concern the disk.
func (s *Server) send(effects *replica.Effects) {
	for _, f := range effects.Peers {
		s.sendPeer(f)
	}
	for _, out := range effects.Frames {
		s.front.send(out.Conn, out.Frame)
	}
	for _, conn := range effects.Await {
		s.cluster.Count("reads that waited for room")
		s.Deliver(func(time.Duration) { s.Replica.Taken(conn) })
	}
	for i := range effects.Backup {
		s.Hooks.BackupPart(&effects.Backup[i])
	}
	s.front.reroute(effects.Hangup)
}

func (s *Server) publishStep() {
	on := s.cluster.On
	s.recordCommit()
	on.ServerStepped.Publish(s)
	s.cluster.Trace.Leadership(s)
	if s.Replica.Leading() {
		on.ServerLeads.Publish(s)
	}
	if s.Replica.Applied() == s.lastApplied {
		return
	}
	s.lastApplied = s.Replica.Applied()
	if s.downloads > 0 && s.Replica.CaughtUp() {
		s.downloads = 0 // the log was enough after all
	}
	on.ServerAdvanced.Publish(s)
}
