package fault

import (
	"errors"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
	"dlm/wal"
)

// MaxRestartDelay bounds the time in which the operator restarts a server, after any planned downtime.
const MaxRestartDelay = 4 * time.Second

// server is a server machine with the state of its faults. It implements machine.Hooks.
type server struct {
	*machine.Server
	in *Injector

	armed           armed
	crashInRecovery bool // the start in progress has a budget of disk operations
	disk            *disk
	copies          diskCopies
	flip            flipState
	backups         backups
	removal         *spec.Fault // the Remove that the operator is pursuing, or nil
	joinTarget      *server
}

func newServer(in *Injector, m *machine.Server) *server {
	s := &server{Server: m, in: in}
	s.backups = backups{server: s, rng: in.ServerStream(m.ID(), spec.StreamBackups)}
	s.forgetDisk()
	m.Hooks = s
	return s
}

func (s *server) forgetDisk() { s.disk, s.copies = &disk{server: s}, diskCopies{} }

// client returns the client that a fault names.
func (s *server) client(f *spec.Fault) *machine.Client {
	return s.in.Clients[f.Client%len(s.in.Clients)]
}

func (s *server) restartDelay() time.Duration { return s.RNG.Tail(5*time.Millisecond, MaxRestartDelay) }

// restartAfter starts the server some time after a downtime.
func (s *server) restartAfter(downtime time.Duration) { s.After(downtime+s.restartDelay(), s.Start) }

func (s *server) restart() {
	s.Exit(machine.Exit{})
	s.restartAfter(0)
}

func (s *server) BeforeRecovery() {
	s.joinTarget = nil
	s.disk.beforeRecovery()
	s.copyDisk()
}

func (s *server) Recovered(rec *wal.Recovered) {
	if rec.RemovedAt > rec.Snapshot.Index {
		s.in.Count("a server restarts without files of its snapshot")
	}
	s.keepCopy(rec)
	s.disk.recovered()
}

// RecoveryFailed accepts only errors that a fault explains.
func (s *server) RecoveryFailed(err error) {
	s.in.Note("recovery stopped", s.Incarnation(), 0, 0)
	switch {
	case isInjected(err):
		s.in.Count("crash in recovery")
		s.countInterruption(true)
	case errors.Is(err, wal.ErrFull) && s.Disk.Limited() && len(s.in.Config.Disks) == 0: // another program has filled it
		s.in.Count("no room for recovery")
	case s.disk.repairIfExplained(err):
	default:
		s.in.Fail("G5", "the server cannot start: %v", err)
		return
	}
	s.StopDisk(s.RNG.Chance(500_000))
	s.restartAfter(0)
}

func isInjected(err error) bool {
	return errors.Is(err, simdisk.ErrStopped) || errors.Is(err, simdisk.ErrInjected)
}

func (s *server) Started() {
	s.checkFlipContained()
	if s.crashInRecovery {
		s.in.Count("recovery under a budget") // a later task will exhaust it
	}
	s.continueCrashLoop()
}

// NodeFailed accepts only errors that a fault explains.
func (s *server) NodeFailed(err error) {
	s.in.Note("server stops", s.Incarnation(), 0, 0)
	s.in.Logf("%v", err)
	switch {
	case errors.Is(err, replica.ErrRemoved):
		s.stoppedAsRemoved()
	case errors.Is(err, replica.ErrRolledBack):
		s.stoppedAsRolledBack(err)
	case errors.Is(err, replica.ErrDiverged):
		s.stoppedAsDiverged()
	case isInjected(err), errors.Is(err, wal.ErrBroken), s.disk.explainsFileTask(err):
		s.in.Count("stopped by the disk")
		s.Exit(machine.Exit{PowerCut: s.RNG.Chance(500_000)})
		s.restartAfter(0)
	default:
		s.in.Fail("G5", "the server stopped: %v", err)
	}
}

func (s *server) Exited() { s.armed.atPoint, s.armed.stallInRead = nil, nil }

func (s *server) Pulling(pull *dlmv1.PeerPull) {
	beginsSnapshot := pull.GetFile() == 0 && pull.GetOffset() == 0
	if !beginsSnapshot && pull.GetSnapshot() == 0 {
		s.disk.fetched = append(s.disk.fetched, observe.DataFilePath(pull.GetFile()))
	}
	s.maybeCrashInDownload()
}
