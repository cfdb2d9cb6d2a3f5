package machine

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
	"dlm/sim/trace"
)

// Client is a client machine, whose process runs the real engine. It implements observe.Client.
type Client struct {
	Process
	Engine *engine.Engine // nil while the process is down
	// OnStart starts the application in each incarnation.
	OnStart func()

	calls      []*openCall       // oldest first
	instances  map[uint64]uint64 // by session
	ended      map[uint64]uint64 // by session: the last instance that is known to have ended
	successors map[uint64]Mode   // by token: what an upgrade or a downgrade made of it
	probes     map[uint64]bool   // the connections that were dialed as probes
	token      tokenFile

	freezeFor      time.Duration   // the process stalls this long before it next sends
	frozen         *engine.Effects // what it had decided when that stall began
	suspendedUntil time.Duration
}

func newClient(cluster *Cluster, id int) *Client {
	c := &Client{token: newTokenFile(credential{name: spec.CallerName(id)})}
	c.Process = newProcess(cluster, trace.ClientLane(id), cluster.Stream(spec.StreamClient, uint64(id)), c)
	return c
}

func (c *Client) Library() observe.Library      { return c.Engine }
func (c *Client) Frozen() bool                  { return c.frozen != nil }
func (c *Client) SuspendedUntil() time.Duration { return c.suspendedUntil }

// Start begins a new incarnation.
func (c *Client) Start() {
	cfg := c.cluster.Config
	c.cluster.On.ClientRan.Publish(c.id)
	c.incarnation++
	// Each incarnation draws its session keys from a stream of its own.
	rng := c.cluster.Stream(spec.StreamClient, uint64(c.id), c.incarnation)
	c.Engine = engine.New(engine.Config{
		Servers: cfg.Known(), AttemptTimeout: cfg.AttemptTimeout, QueuedRetry: cfg.QueuedRetry,
		BackoffMin: cfg.BackoffMin, BackoffMax: cfg.BackoffMax, UnderWay: cfg.UnderWay, WaitGrace: cfg.WaitGrace,
		FrameBytes: cfg.FrameBytes, LargeBytes: cfg.LargeBytes, LargeOutBytes: cfg.LargeOutBytes,
	}, rng)
	c.up = true
	c.token = newTokenFile(c.token.content())
	c.instances, c.ended = map[uint64]uint64{}, map[uint64]uint64{}
	c.successors, c.probes = map[uint64]Mode{}, map[uint64]bool{}
	c.cluster.HashEvent("client up", uint64(c.id), c.incarnation, 0)
	c.cluster.Trace.Up(c.Lane, "the client's process starts")
	c.OnStart()
	c.Flush()
}

// Crash kills the process, and restarts it after the downtime. The servers see its connections end
// after the time silent.
func (c *Client) Crash(downtime, silent time.Duration) {
	if !c.up {
		return
	}
	c.cluster.HashEvent("client down", uint64(c.id), c.incarnation, 0)
	c.cluster.Trace.Down(c.Lane, "crash", nil, "the client's process dies without a word")
	c.cluster.Count("client crash")
	c.endIncarnation()
	c.Engine, c.calls = nil, nil
	c.freezeFor, c.frozen = 0, nil
	c.resumeClocks() // the next process cannot run on a suspended machine
	c.cluster.On.ClientExited.Publish(c.id)
	c.cluster.Net.CloseClient(c.id, silent)
	c.cluster.After(downtime, func() {
		if !c.up {
			c.Start()
		}
	})
}

// Suspend stops the process and the machine's clocks for d, as a hypervisor can.
func (c *Client) Suspend(d time.Duration) {
	now := c.cluster.Now()
	c.clocks.stop(now, now+d)
	c.Stall(d)
	c.suspendedUntil = now + d
	c.cluster.On.ClientSuspended.Publish(c)
	c.cluster.Trace.Freeze(c.Lane, d, "stands still, and so does its clock,")
}

func (c *Client) resumeClocks() {
	if now := c.cluster.Now(); c.suspendedUntil > now {
		c.clocks.stop(now, now)
		c.suspendedUntil = now
	}
}

// FreezeBeforeSending stalls the process for d between its next decision to send and the sending.
// The lease under which it decided may have expired when its frames leave.
func (c *Client) FreezeBeforeSending(d time.Duration) { c.freezeFor = d }

// Resume ends any stall or suspension, and cancels FreezeBeforeSending.
func (c *Client) Resume() {
	c.freezeFor = 0
	c.resumeClocks()
	c.Unstall()
}

func (c *Client) freeze(effects engine.Effects) {
	c.cluster.HashEvent("frozen before sending", uint64(c.id), uint64(c.freezeFor), 0)
	c.cluster.Trace.Freeze(c.Lane, c.freezeFor, "stands still, between its decision to send and the sending")
	c.Stall(c.freezeFor)
	c.freezeFor, c.frozen = 0, &effects
	c.wake(0)
}

func (c *Client) thaw() {
	effects := c.frozen
	c.frozen = nil
	for _, out := range effects.Frames {
		c.cluster.On.FrameThawed.Publish(observe.ClientFrame{Client: c, Frame: out.Frame})
	}
	c.perform(*effects)
}

func (c *Client) woken() bool {
	c.cluster.On.ClientRan.Publish(c.id)
	if c.frozen != nil {
		c.thaw()
	}
	return true
}

func (c *Client) nextTimer() (time.Duration, bool) { return c.Engine.NextTimer() }

func (c *Client) receive(now time.Duration, conn uint64, frame []byte, late bool) {
	f, on := &dlmv1.ServerFrame{}, c.cluster.On
	if !c.cluster.Decode(frame, f) {
		return
	}
	c.cluster.HashEvent("client gets", uint64(c.id), uint64(len(f.GetAnswers())), digest.ServerFrame(f))
	c.cluster.Trace.ClientReceived(c, f)
	for _, a := range f.GetAnswers() {
		on.AnswerReceived.Publish(observe.Answer{Client: c, Answer: a})
	}
	missed := c.Engine.Missed()
	c.Engine.Receive(now, conn, f)
	on.FrameReceived.Publish(observe.ServerFrame{Client: c, Frame: f, MissedTime: c.Engine.Missed() > missed, Late: late})
}

// Flush repeats until no more calls end, because the end of a call may begin the next.
func (c *Client) Flush() {
	for rounds := 0; ; rounds++ {
		effects := c.Engine.Flush(c.LocalTime())
		if lock, found := c.Engine.Overlooked(); found {
			c.cluster.Fail("L1", "client %d leaves a call for %q waiting, although it could be sent", c.id, lock)
		}
		if c.freezeFor > 0 && len(effects.Frames) > 0 {
			c.freeze(effects)
			return
		}
		c.perform(effects)
		if len(effects.Done) == 0 {
			break
		}
		if rounds > 1000 {
			c.cluster.Fail("L1", "client %d makes no progress: calls end and begin without time passing", c.id)
			return
		}
	}
	c.cluster.On.ClientFlushed.Publish(c)
	c.armTimer()
}

// perform carries out the effects in the order that engine.Effects prescribes.
func (c *Client) perform(effects engine.Effects) {
	for _, conn := range effects.Close {
		c.cluster.Net.Close(c.id, conn)
	}
	for _, d := range effects.Dial {
		c.probes[d.Conn] = d.Probe
		if c.cluster.Config.TokenFiles {
			c.token.dialed[d.Conn] = c.token.versions[d.Credentials]
		}
		c.cluster.Net.Dial(c.id, d.Conn, (c.id+d.Server)%len(c.cluster.Servers))
	}
	// The library records a change of mode before the call that asked for it returns.
	for i := range effects.Events {
		if effects.Events[i].Kind == engine.EventChanged {
			c.notify(&effects.Events[i])
		}
	}
	for _, done := range effects.Done {
		c.complete(done)
	}
	for i := range effects.Events {
		if effects.Events[i].Kind != engine.EventChanged {
			c.notify(&effects.Events[i])
		}
	}
	for _, out := range effects.Frames {
		c.send(out.Conn, out.Frame)
	}
}

func (c *Client) send(conn uint64, f *dlmv1.ClientFrame) {
	c.cluster.HashEvent("client sends", uint64(c.id), uint64(len(f.GetRequests())), digest.ClientFrame(f))
	for _, r := range f.GetRequests() {
		c.cluster.On.RequestSent.Publish(observe.Request{Client: c, Request: r})
	}
	c.cluster.On.FrameSent.Publish(observe.ClientFrame{Client: c, Frame: f})
	if frame, ok := c.cluster.Encode(f); ok {
		c.cluster.Net.SendToServer(c.id, conn, frame)
	}
}
