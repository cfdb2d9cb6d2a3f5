package fault

import (
	"slices"
	"time"

	"dlm/replica"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// armed has the faults of a server's process that wait for their moment.
type armed struct {
	atPoint     *spec.Fault
	inTask      *spec.Fault
	stallInRead *spec.Fault
	loop        *spec.Fault
	loopsLeft   int
}

// crash kills the process in the middle of whatever it does, and schedules its restart.
func (s *server) crash(f *spec.Fault) {
	if !s.Up() {
		return
	}
	s.in.On.ServerKilled.Publish(s.Server)
	if s.in.Config.Grows && !s.in.checks.Members.IsVoter(s.Member()) {
		s.in.Count("a server dies before it has a vote")
	}
	s.InterruptTasks(f.Operations, f.Task == spec.TaskFiles)
	s.countInterruption(false)
	s.Exit(machine.Exit{PowerCut: f.Power, Cause: f})
	s.After(f.Down+s.restartDelay(), func() {
		s.crashInRecovery = f.Again && !s.in.Healed()
		if s.crashInRecovery {
			s.Disk.StopAfter(f.Operations)
		}
		s.Start()
		s.crashInRecovery = false
	})
}

// countInterruption counts between which two disk operations a crash fell.
func (s *server) countInterruption(inRecovery bool) {
	if before, refused, ok := s.Disk.Stopped(); ok {
		s.in.probes.DiskInterrupted(before, refused, inRecovery)
	}
}

func (s *server) crashAtPoint(f *spec.Fault) {
	if f.Point == "" {
		s.crash(f)
		return
	}
	s.armed.atPoint = f
}

func (s *server) Reached(point spec.CrashPoint) bool {
	if point == spec.PointSent {
		s.stallIfReadWaits()
	}
	f := s.armed.atPoint
	if f == nil || f.Point != point {
		return false
	}
	s.in.Count("crash point " + string(point))
	s.crash(f)
	return true
}

func (s *server) beginCrashLoop(f *spec.Fault) {
	s.armed.loop, s.armed.loopsLeft = f, f.Times
	s.crash(f)
}

func (s *server) continueCrashLoop() {
	if s.armed.loopsLeft == 0 {
		return
	}
	s.armed.loopsLeft--
	s.After(s.RNG.Tail(0, 50*time.Millisecond), func() {
		if !s.in.Healed() {
			s.in.Count("crash in a loop")
			s.crash(s.armed.loop)
		}
	})
}

func (s *server) crashInNextTask(f *spec.Fault) { s.armed.inTask = f }

func (s *server) LogTaskScheduled(d time.Duration) {
	if f := s.armed.inTask; f != nil && f.Task == spec.TaskAny {
		s.crashHalfway(f, d)
	}
}

func (s *server) FileTaskScheduled(d time.Duration, t *replica.FileTask) {
	if f := s.armed.inTask; f != nil && (f.Task != spec.TaskSnapshot || s.removesFiles(t)) {
		s.crashHalfway(f, d)
	}
}

func (s *server) crashHalfway(f *spec.Fault, d time.Duration) {
	s.armed.inTask = nil
	s.After(d/2, func() { s.crash(f) })
}

func (s *server) removesFiles(t *replica.FileTask) bool {
	return slices.ContainsFunc(s.FileNames(observe.FilesDir), func(name string) bool {
		id, ok := observe.DataFileID(name)
		return ok && t.LetsGo(id)
	})
}

// maybeCrashInDownload interrupts most of the first Config.BrokenPulls downloads.
func (s *server) maybeCrashInDownload() {
	if n := s.Downloads(); n == 0 || n > s.in.Config.BrokenPulls || !s.RNG.Chance(700_000) {
		return
	}
	s.After(s.RNG.Between(0, time.Millisecond), func() {
		if s.in.Healed() {
			return
		}
		s.in.Count("a server dies while it catches up")
		s.crash(&spec.Fault{
			Kind: ServerCrash, Operations: s.RNG.IntN(8), Power: s.RNG.Chance(500_000), Down: 10 * time.Millisecond,
		})
	})
}

// shutDown sends SIGTERM, on which a leader first hands over, and SIGKILL after Fault.For.
func (s *server) shutDown(f *spec.Fault) {
	if !s.Up() || s.Stopping() {
		return
	}
	if wait := s.StalledUntil() - s.in.Now(); wait > 0 {
		s.After(wait, func() { s.shutDown(f) })
		return
	}
	s.in.Count("a server is stopped in order")
	exit := func() {
		s.in.On.ServerKilled.Publish(s.Server)
		s.Exit(machine.Exit{Cause: f})
		s.restartAfter(f.Down)
	}
	s.After(f.For, func() {
		s.in.Count("a server that stops is killed")
		exit()
	})
	s.Deliver(func(time.Duration) {
		if s.Replica.Leading() {
			s.in.Count("a leader is stopped in order among faults")
		}
		s.BeginShutdown(exit)
	})
}

// crashClient treats a long downtime as the loss of the machine, whose connections stay half open.
func crashClient(s *server, f *spec.Fault) {
	silent := time.Duration(0)
	if f.For > time.Second {
		silent = f.For
	}
	s.client(f).Crash(f.For, silent)
}

func replaceToken(s *server, f *spec.Fault) {
	s.client(f).ReplaceToken(int(f.Which%spec.Callers), f.Which/spec.Callers)
}
