package sim

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/netsim"
	"dlm/sim/plan"
)

// client is the process on one client machine: it holds the real engine and the actors that use it.
type client struct {
	process
	engine *engine.Engine
	pause  pause
	// freezeFor: the process stands still for so long when it next has something to send; frozen is what it had decided.
	freezeFor time.Duration
	frozen    *engine.Effects
	actors    []*actor
	// instances are those of the process's sessions, as it was told.
	instances map[uint64]uint64
	over      map[uint64]uint64 // by session: the last instance of whose end the process knows
	calls     []*call           // open, in the order in which they were made
	probes    map[uint64]bool   // the connections that were dialed as probes
	sights    []*sight
	changed   map[uint64]changed // by the token before
	heardAt   time.Duration      // when it first got a link or a response after the faults
}

// changed is what became of a hold whose mode was changed.
type changed struct {
	token  uint64
	shared bool
}

// follow says under which token a hold goes on.
func (c *client) follow(token uint64) changed {
	now := changed{token: token}
	for next, ok := c.changed[token]; ok; next, ok = c.changed[now.token] {
		now = next
	}
	return now
}

// replaced says whether the engine knows a later instance by a session's id. Package client lets no call of the former one through then.
func (c *client) replaced(session, instance uint64) bool {
	if instance > c.over[session] {
		return false
	}
	_, lives := c.engine.SessionEnd(session)
	return lives
}

// call is one open call of an actor.
type call struct {
	id       engine.Call
	made     time.Duration // true time
	deadline time.Duration // local, 0 = none
	acked    uint64        // highest log position that anybody had an answer from when the call was made
	asked    asked
	past     *pastCall
	done     func(engine.Completion)
}

// asked is what a call was made for.
type asked struct {
	session uint64         // 0: none, or one that is only now opened
	op      *dlmv1.Request // of which only the op is set
	read    *dlmv1.Read
}

func newClient(w *World, id int) *client {
	c := &client{}
	c.process = newProcess(w, id, clientLane(id), netsim.NewRNG(w.plan.Seed, plan.StreamClient, uint64(id)), c)
	return c
}

func (c *client) start() {
	cfg := c.w.plan.Config
	c.w.leases.Invalidate()
	c.life++
	// A process draws its session keys from a source of its own.
	rng := netsim.NewRNG(c.w.plan.Seed, plan.StreamClient, uint64(c.id), c.life)
	c.engine = engine.New(engine.Config{
		Servers: cfg.Known(), AttemptTimeout: cfg.AttemptTimeout, BackoffMin: cfg.BackoffMin, BackoffMax: cfg.BackoffMax,
		QueuedRetry: cfg.QueuedRetry, FrameBytes: cfg.FrameBytes, LargeBytes: cfg.LargeBytes, LargeOutBytes: cfg.LargeOutBytes,
		UnderWay: cfg.UnderWay,
	}, rng)
	c.up, c.instances, c.over, c.changed = true, map[uint64]uint64{}, map[uint64]uint64{}, map[uint64]changed{}
	c.probes = map[uint64]bool{}
	c.w.mark("client up", uint64(c.id), c.life, 0)
	c.w.scribe.up(c.lane, "the client's process starts")
	for _, a := range c.actors {
		a.begin()
	}
	c.flush()
}

// crash ends the process without a word.
func (c *client) crash(back time.Duration, silent time.Duration) {
	if !c.up {
		return
	}
	c.w.mark("client down", uint64(c.id), c.life, 0)
	c.w.scribe.down(c.lane, "crash", nil, "the client's process dies without a word")
	c.w.count("client crash")
	c.dies()
	c.engine, c.calls, c.sights, c.freezeFor, c.frozen = nil, nil, nil, 0, nil
	c.resume() // a machine that was stopped is started anew: nothing runs beside a clock that stands still
	c.w.leases.ClientDied(c.id)
	c.w.net.CloseClient(c.id, silent)
	c.w.sim.After(back, func() {
		if !c.up {
			c.start()
		}
	})
}

// later runs f in the process after d, unless the process dies before.
func (c *client) later(d time.Duration, f func()) {
	c.after(d, func() { c.deliver(func(time.Duration) { f() }) })
}

// woken implements program.
func (c *client) woken() bool {
	c.w.leases.Invalidate()
	if c.frozen != nil {
		c.thaw()
	}
	return true
}

// receive takes a frame in.
func (c *client) receive(now time.Duration, conn uint64, frame []byte) {
	var f dlmv1.ServerFrame
	if err := f.UnmarshalVT(frame); err != nil {
		c.w.fail("sim", "a frame does not decode: %v", err)
		return
	}
	c.w.delivered(c, &f)
	missed := c.engine.Missed()
	c.engine.Receive(now, conn, &f)
	c.heard(&f, missed)
}

// flush lets the engine act until it wants nothing more now: the end of a call may make an actor begin the next.
func (c *client) flush() {
	for rounds := 0; ; rounds++ {
		eff := c.engine.Flush(c.read())
		if c.freezeFor > 0 && len(eff.Frames) > 0 {
			c.freeze(eff)
			return
		}
		if !c.perform(eff) {
			break
		}
		if rounds > 1000 {
			c.w.fail("L1", "client %d makes no progress: calls end and begin without time passing", c.id)
			return
		}
	}
	c.w.order.flushed(c)
	c.arm()
}

// perform does what the engine wants done, in the order of engine.Effects. It says whether calls ended, so that there may be more to do.
func (c *client) perform(eff engine.Effects) bool {
	for _, conn := range eff.Close {
		c.w.net.Close(c.id, conn)
	}
	for _, d := range eff.Dial {
		c.probes[d.Conn] = d.Probe
		c.w.net.Dial(c.id, d.Conn, (c.id+d.Server)%len(c.w.servers))
	}
	// The library knows of a change of mode before the caller who asked for it goes on.
	for i := range eff.Events {
		if eff.Events[i].Kind == engine.EventChanged {
			c.told(&eff.Events[i])
		}
	}
	for _, d := range eff.Done {
		c.complete(d)
	}
	for i := range eff.Events {
		if eff.Events[i].Kind != engine.EventChanged {
			c.told(&eff.Events[i])
		}
	}
	for _, o := range eff.Frames {
		c.w.sent(c, o.Frame)
		b, err := o.Frame.MarshalVT()
		if err != nil {
			c.w.fail("sim", "a frame does not encode: %v", err)
			return false
		}
		c.w.net.SendToServer(c.id, o.Conn, b)
	}
	return len(eff.Done) > 0
}

// told hands an event of the engine to whoever keeps account of it.
func (c *client) told(e *engine.Event) {
	c.w.mark("event", uint64(c.id), uint64(e.Kind), e.Token)
	c.w.scribe.told(c, e)
	c.w.probes.event(c, e)
	c.w.guarded.event(c, *e)
	c.w.past.event(*e)
	c.w.users.event(c, e)
	c.w.order.event(c, e)
	c.w.losses.event(c, e)
	c.w.outcomes.event(c, e)
	if e.Kind == engine.EventSessionLost {
		c.over[e.Session] = c.instances[e.Session]
	}
	if e.Kind == engine.EventChanged {
		c.changed[e.Token] = changed{e.To, e.Shared}
		c.w.count("mode changed")
		c.w.leases.claim(c, e.Session, e.Lock, e.To, e.Shared)
	}
}

// freeze lets the process stand still when it has decided what to send and before it sends: what it believed by then may
// be long over when its frames leave.
func (c *client) freeze(eff engine.Effects) {
	c.w.mark("frozen before sending", uint64(c.id), uint64(c.freezeFor), 0)
	c.w.scribe.freeze(c.lane, c.freezeFor, "stands still, between its decision to send and the sending")
	c.stall(c.freezeFor)
	c.freezeFor, c.frozen = 0, &eff
	c.wake(0)
}

func (c *client) thaw() {
	eff := c.frozen
	c.frozen = nil
	c.w.probes.thaws(eff)
	c.perform(*eff)
}

func (c *client) complete(d engine.Completion) {
	for i, k := range c.calls {
		if k.id == d.Call {
			c.calls = append(c.calls[:i], c.calls[i+1:]...)
			c.w.completed(c, k, d)
			k.done(d)
			return
		}
	}
	c.w.fail("L1", "client %d: call %d ends twice or was never made", c.id, d.Call)
}

// made registers a call; done hears of its end.
func (c *client) made(id engine.Call, deadline time.Duration, asked asked, done func(engine.Completion)) {
	if asked.read != nil {
		c.w.scribe.asking(c, id, asked.read)
	} else {
		c.w.scribe.calling(c, id, asked.session, asked.op)
	}
	for _, o := range c.calls {
		if o.id.Place() == id.Place() {
			c.w.fail("sim", "client %d: calls %d and %d have one place", c.id, o.id, id)
		}
	}
	k := &call{id: id, made: c.w.sim.Now(), deadline: deadline, acked: c.w.replies.Acked, asked: asked, done: done}
	c.w.past.made(c, k)
	c.w.users.called(c, k)
	c.w.losses.called(k)
	c.calls = append(c.calls, k)
}

// nextTimer implements program.
func (c *client) nextTimer() (time.Duration, bool) { return c.engine.NextTimer() }

// unstall lets a process that stands still go on at once, and its machine's clocks.
func (c *client) unstall() {
	c.resume()
	c.process.unstall()
}
