package machine

import (
	"cmp"
	"time"

	"dlm/netsim"
	"dlm/sim/trace"
)

// Process is what clients and servers have in common: a program that starts and exits, an inbox, a
// timer, and the machine's clocks. It implements observe.Process.
//
//	Deliver --> inbox --- a little later ---> the program takes each event, and then flushes
//	                          ^
//	                          +--- the timer that the program asked for
type Process struct {
	// RNG is the process's own stream, so that what happens here changes no other process's draws.
	RNG  *netsim.RNG
	Lane trace.Lane

	cluster *Cluster
	id      int
	clocks  clocks
	program program

	up           bool
	incarnation  uint64
	inbox        []arrival
	wakePending  bool
	wakeups      uint64        // numbers them, so that a superseded one does nothing
	timer        time.Duration // the steady clock's reading at which it fires, or 0
	stalledUntil time.Duration
	lastStallEnd time.Duration
}

// program is what runs in a process.
type program interface {
	// woken is called before the inbox is read. It returns false if the process has exited instead.
	woken() bool
	// Flush performs what the program has decided, and arms the timer again.
	Flush()
	// nextTimer returns the steady clock's reading at which the program wants to run.
	nextTimer() (at time.Duration, ok bool)
}

// arrival is an event in the inbox.
type arrival struct {
	handle func(now time.Duration)
	cause  uint64 // for the trace
	bytes  int    // the size of a client's frame
}

func newProcess(c *Cluster, lane trace.Lane, rng *netsim.RNG, program program) Process {
	origin := cmp.Or(c.Config.Uptime, rng.Between(time.Hour, 1000*time.Hour))
	clock := NewClock(origin, rng.Uint64()%c.Config.RateBound())
	return Process{
		RNG: rng, Lane: lane,
		cluster: c, id: lane.Number, clocks: clocks{steady: clock, slewed: clock}, program: program,
	}
}

func (p *Process) ID() int                     { return p.id }
func (p *Process) Up() bool                    { return p.up }
func (p *Process) Incarnation() uint64         { return p.incarnation }
func (p *Process) StalledUntil() time.Duration { return p.stalledUntil }
func (p *Process) LastStallEnd() time.Duration { return p.lastStallEnd }
func (p *Process) LocalTime() time.Duration    { return p.clocks.read(p.cluster.Now()) }

func (p *Process) TrueTimeOf(local time.Duration) time.Duration { return p.clocks.steady.when(local) }

// endIncarnation drops the inbox and cancels all timers. The machine's clocks keep running.
func (p *Process) endIncarnation() {
	p.up = false
	p.inbox, p.wakePending = nil, false
	p.timer, p.stalledUntil = 0, 0
	p.incarnation++
}

// After calls f in d, unless the process has started or exited by then.
func (p *Process) After(d time.Duration, f func()) {
	incarnation := p.incarnation
	p.cluster.After(d, func() {
		if p.incarnation == incarnation {
			f()
		}
	})
}

// Deliver puts an event into the inbox, if the process is up. The process handles it a little later,
// with a reading of its steady clock.
func (p *Process) Deliver(handle func(now time.Duration)) {
	if !p.up {
		return
	}
	p.inbox = append(p.inbox, arrival{handle: handle, cause: p.cluster.Sim.Cause})
	maxDelay := p.cluster.Config.GapMax
	if p.cluster.healed {
		maxDelay = min(maxDelay, time.Millisecond)
	}
	p.wake(p.RNG.Between(0, maxDelay))
}

// deliverFrame is Deliver for a client's frame of the given size.
func (p *Process) deliverFrame(bytes int, handle func(now time.Duration)) {
	if p.up {
		p.Deliver(handle)
		p.inbox[len(p.inbox)-1].bytes = bytes
	}
}

// UnreadBytes returns the size of the clients' frames in the inbox.
func (p *Process) UnreadBytes() (bytes int) {
	for _, a := range p.inbox {
		bytes += a.bytes
	}
	return bytes
}

// Later runs f inside the process after d, unless the process has exited by then.
func (p *Process) Later(d time.Duration, f func()) {
	p.After(d, func() { p.Deliver(func(time.Duration) { f() }) })
}

// wake runs the program in d, or at the end of a stall.
func (p *Process) wake(d time.Duration) {
	if p.wakePending {
		return
	}
	p.wakePending = true
	p.wakeups++
	incarnation, wakeup := p.incarnation, p.wakeups
	p.cluster.Sim.At(max(p.cluster.Now()+d, p.stalledUntil), func() {
		if p.incarnation != incarnation || p.wakeups != wakeup {
			return
		}
		p.wakePending = false
		if p.stalledUntil > p.cluster.Now() {
			p.wake(0)
			return
		}
		p.run()
	})
}

// run handles each event with a clock reading from after its arrival (G9), and then flushes.
func (p *Process) run() {
	if !p.program.woken() {
		return
	}
	inbox := p.inbox
	p.inbox = nil
	for _, a := range inbox {
		now := p.LocalTime()
		p.cluster.Sim.Cause = a.cause
		a.handle(now)
	}
	p.program.Flush()
}

// armTimer sets the timer that the program wants.
func (p *Process) armTimer() {
	at, ok := p.program.nextTimer()
	if !ok || at == p.timer {
		return
	}
	p.timer = at
	incarnation := p.incarnation
	p.cluster.Sim.At(max(p.clocks.firesAt(p.cluster.Now(), at), p.stalledUntil), func() {
		if p.incarnation != incarnation || p.timer != at {
			return
		}
		p.timer = 0
		p.wake(0)
	})
}

// SetClockRate makes the machine's clocks run ppm millionths faster than true time.
func (p *Process) SetClockRate(ppm uint64) {
	p.clocks.setRate(p.cluster.Now(), ppm)
	p.rearmTimer()
}

// SetClockSlew makes timers run ppm millionths faster than the steady clock, as NTP does.
func (p *Process) SetClockSlew(ppm int64) {
	p.clocks.setSlew(p.cluster.Now(), ppm)
	p.rearmTimer()
}

func (p *Process) rearmTimer() {
	if p.up {
		p.timer = 0
		p.armTimer()
	}
}

// Stall keeps the process from running for d. Its clocks keep running. It adds nothing to the trace,
// so a fault calls Injector.stallProcess instead.
func (p *Process) Stall(d time.Duration) {
	p.stalledUntil = max(p.stalledUntil, p.cluster.Now()+d)
	p.lastStallEnd = p.stalledUntil
}

// Unstall ends a stall at once.
func (p *Process) Unstall() {
	now := p.cluster.Now()
	if !p.up || p.stalledUntil <= now {
		return
	}
	p.stalledUntil, p.lastStallEnd = now, now
	p.wakePending, p.timer = false, 0
	p.wake(0)
}
