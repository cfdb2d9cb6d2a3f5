package fault

import (
	"time"

	"dlm/sim/internal/machine"
	"dlm/sim/spec"
)

func (in *Injector) stallProcess(p *machine.Process, d time.Duration) {
	p.Stall(d)
	in.Trace.Freeze(p.Lane, d, "stands still")
}

// stall skips a server that is down, because its next process must not inherit the stall.
func (s *server) stall(f *spec.Fault) {
	switch {
	case f.Mid:
		s.armed.stallInRead = f
	case s.Up():
		s.in.stallProcess(&s.Process, f.For)
	}
}

func (s *server) stallIfReadWaits() {
	if f := s.armed.stallInRead; f != nil && s.Replica.Leading() && s.Replica.ReadsWait() {
		s.armed.stallInRead = nil
		s.in.Count("a leader is frozen while a read waits")
		s.in.stallProcess(&s.Process, f.For)
	}
}

func stallClient(s *server, f *spec.Fault) {
	if f.Mid {
		s.client(f).FreezeBeforeSending(f.For)
		return
	}
	s.in.stallProcess(&s.client(f).Process, f.For)
}

// clockOwner returns the process whose clocks a fault changes, or nil for a client that is down.
func clockOwner(s *server, f *spec.Fault) *machine.Process {
	if f.Client < 0 {
		return &s.Process
	}
	if c := s.client(f); c.Up() {
		return &c.Process
	}
	return nil
}

func setClockRate(s *server, f *spec.Fault) {
	if p := clockOwner(s, f); p != nil {
		p.SetClockRate(f.PPM % s.in.Config.RateBound())
	}
}

func setClockSlew(s *server, f *spec.Fault) {
	if p := clockOwner(s, f); p != nil {
		p.SetClockSlew(f.Slew())
	}
}
