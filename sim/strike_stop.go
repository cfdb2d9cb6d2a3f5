package sim

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/check"
	"dlm/sim/plan"
)

// stopInOrder has the process stop as it does on SIGTERM: a leader hands over first. Whoever has told it to does not wait for ever.
func (s *server) stopInOrder(f *plan.Fault) {
	if !s.up || s.atRest != nil {
		return
	}
	if wait := s.stalled - s.w.sim.Now(); wait > 0 {
		s.after(wait, func() { s.stopInOrder(f) })
		return
	}
	s.w.count("a server is stopped in order")
	gone := func() {
		s.w.probes.serverDies(s)
		s.end(false, f)
		s.restartAfter(nil, f.Down)
	}
	s.after(f.For, func() {
		s.w.count("a server that stops is killed")
		gone()
	})
	s.deliver(func(time.Duration) {
		if s.node.Leading() {
			s.w.count("a leader is stopped in order among faults")
		}
		s.atRest = gone
		s.node.Stop()
	})
}

// pause is what is known of a client's machine that was stopped, while its clock did not count. Nothing on it can know, so until it hears
// of cluster time its library may say "held" for too long. From the first answer on that was made after the pause it is right again, but for
// the time that this answer was on its way.
type pause struct {
	struck bool
	until  time.Duration // true time; nothing made before tells of it
	told   bool
	way    time.Duration // of the fastest answer that told
}

// stop stops a client's machine by its hypervisor.
func (c *client) stop(d time.Duration) {
	now := c.w.sim.Now()
	c.clock.stop(now, now+d)
	c.stall(d)
	c.pause = pause{struck: true, until: now + d}
	c.w.scribe.freeze(c.lane, d, "stands still, and so does its clock,")
}

// resume ends a stop before its time.
func (c *client) resume() {
	now := c.w.sim.Now()
	if c.pause.until <= now {
		return
	}
	c.clock.stop(now, now)
	c.pause.until = min(c.pause.until, now)
}

// heard is called when the engine has taken a frame.
func (c *client) heard(f *dlmv1.ServerFrame, missed time.Duration) {
	p := &c.pause
	c.w.probes.meetIf(clockMissed, c.engine.Missed() > missed)
	if !p.struck {
		return
	}
	now := c.w.sim.Now()
	for _, a := range f.GetAnswers() {
		made, known := c.w.made[a.GetIndex()]
		if !known || made.twice || made.at < p.until || a.GetStamp() > c.engine.Seen() { // the last: it ignored the frame
			continue
		}
		if way := now - made.at; !p.told || way < p.way {
			p.told, p.way = true, way
		}
	}
}

// misled says whether a claim may be wrong because its client's machine was stopped.
func (l *leaseWatch) misled(k *check.Claim) bool {
	if k.Naive != nil { // no machine of its own
		return false
	}
	p := l.world.clients[k.Client].pause
	if !p.struck {
		return false
	}
	if !p.told {
		return true
	}
	most := p.way + p.way/4 + time.Millisecond // the server's clock may be faster, by rho
	log := l.world.logCheck
	if u, now := log.RevokedNow[k.Token]; now && log.Now >= u.Until {
		return log.Now < u.Until+uint64(most)
	}
	over, is := log.ExpiredAt[k.Token]
	return is && l.world.sim.Now() < over+most
}
