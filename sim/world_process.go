package sim

import (
	"cmp"
	"time"

	"dlm/netsim"
)

// process is one machine of the world as far as clients and servers are alike: a program that lives and dies, a mailbox, a timer,
// the machine's clocks, and the time in which it stands still.
//
//	deliver --> inbox --- a little later ---> program: wakes, takes in each event with a reading of the clock, acts
//	                          ^
//	                  wake ---+--- the timer that the program asked for
//
// It has a network address of its own, and draws from a stream of its own: what befalls one process moves no other.
type process struct {
	w       *World
	id      int  // its address on the network, among those of its kind
	lane    Lane // in traces
	rng     *netsim.RNG
	clock   clocks
	program program

	up bool
	// life counts starts and ends: what was begun in another life comes to nothing (after).
	life    uint64
	inbox   []arrival
	waking  bool
	wakings uint64        // counts them, so that one that was superseded does nothing
	timer   time.Duration // the reading of the steady clock that is armed, 0 = none
	stalled time.Duration // until then it stands still, or stood in this life
	stood   time.Duration // until then the machine stood still last, in whichever life
}

// program is what runs in a process.
type program interface {
	// woken is called before it looks at what has arrived. False: it does not get to that.
	woken() bool
	// flush lets it act on what it has taken in. It arms the timer anew.
	flush()
	// nextTimer is the reading of the steady clock at which it wants to wake.
	nextTimer() (at time.Duration, ok bool)
}

// arrival is something that has reached a process and that it has not looked at yet.
type arrival struct {
	take  func(now time.Duration) // now is what the process reads on its steady clock
	cause uint64
}

func newProcess(w *World, id int, lane Lane, rng *netsim.RNG, program program) process {
	p := process{w: w, id: id, lane: lane, rng: rng, program: program}
	origin := cmp.Or(w.plan.Config.Uptime, rng.Between(time.Hour, 1000*time.Hour))
	p.clock = newClocks(origin, rng.Uint64()%w.plan.Config.RateBound())
	return p
}

func (p *process) read() time.Duration { return p.clock.read(p.w.sim.Now()) }

// dies ends the present life, with all that has arrived and was not looked at. The machine's clocks run on.
func (p *process) dies() {
	p.up, p.inbox, p.waking, p.timer, p.stalled = false, nil, false, 0, 0
	p.life++
}

// after runs f in d, if the process is in the same life then.
func (p *process) after(d time.Duration, f func()) {
	life := p.life
	p.w.sim.After(d, func() {
		if p.life == life {
			f()
		}
	})
}

// deliver hands something to the process, which looks at it, and at its clock, a little later. Nobody gets it if there is no process.
func (p *process) deliver(take func(now time.Duration)) {
	if !p.up {
		return
	}
	p.inbox = append(p.inbox, arrival{take: take, cause: p.w.sim.Cause})
	p.wake(p.rng.Between(0, p.w.gap()))
}

// wake lets the program run in d, or when the process no longer stands still.
func (p *process) wake(d time.Duration) {
	if p.waking {
		return
	}
	p.waking = true
	p.wakings++
	life, n := p.life, p.wakings
	p.w.sim.At(max(p.w.sim.Now()+d, p.stalled), func() {
		if p.life != life || p.wakings != n {
			return
		}
		p.waking = false
		if p.stalled > p.w.sim.Now() {
			p.wake(0)
			return
		}
		p.work()
	})
}

// work takes in everything that has arrived, each with a reading of the clock after its arrival, then lets the program act.
func (p *process) work() {
	if !p.program.woken() {
		return
	}
	inbox := p.inbox
	p.inbox = nil
	for _, a := range inbox {
		now := p.read()
		p.w.sim.Cause = a.cause
		a.take(now)
	}
	p.program.flush()
}

// arm sets the timer that the program wants.
func (p *process) arm() {
	at, ok := p.program.nextTimer()
	if !ok || at == p.timer {
		return
	}
	p.timer = at
	life := p.life
	p.w.sim.At(max(p.clock.ring(p.w.sim.Now(), at), p.stalled), func() {
		if p.life != life || p.timer != at {
			return
		}
		p.timer = 0
		p.wake(0)
	})
}

// setClocks changes the machine's clocks, and sets the timer anew that runs on them.
func (p *process) setClocks(change func(*clocks)) {
	change(&p.clock)
	if p.up {
		p.timer = 0
		p.arm()
	}
}

// stall lets the process stand still for d from now on. Its clocks run on.
func (p *process) stall(d time.Duration) {
	p.stalled = max(p.stalled, p.w.sim.Now()+d)
	p.stood = p.stalled
}

// unstall lets a process that stands still go on at once.
func (p *process) unstall() {
	if p.up && p.stalled > p.w.sim.Now() {
		p.stalled, p.waking, p.timer = p.w.sim.Now(), false, 0
		p.stood = p.stalled
		p.wake(0)
	}
}
