package machine

import (
	"fmt"
	"time"

	"dlm/core"
	"dlm/netsim"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
	"dlm/sim/trace"
)

// FirstToken is the first fencing token of every simulated cluster.
const FirstToken = 1000

// Cluster is all machines of a run, and the network between them. It implements observe.Cluster.
type Cluster struct {
	*observe.Report
	Config *spec.Config
	Sim    *netsim.Sim
	Net    *netsim.Network
	On     *observe.Events
	Trace  *trace.Tracer

	Servers []*Server
	Clients []*Client
	// Endpoints are the clients without an engine. Their IDs follow those of Clients.
	Endpoints []Endpoint

	seed           uint64
	hash           digest.Digest
	healed         bool
	disturbedUntil time.Duration
	proposals      proposals
	callers        map[uint64]string // by the servers' number of a connection
	geography      spec.Geography
	impairments    []Impairment
	forwardedFor   map[upstreamID]credential // of the client behind each forwarded connection
}

// NewCluster returns machines that have not started yet. rec may be nil.
func NewCluster(seed uint64, cfg *spec.Config, rec *trace.Recorder) *Cluster {
	c := &Cluster{
		Config: cfg, Sim: netsim.NewSim(), On: &observe.Events{},
		seed: seed, hash: digest.New(),
		proposals: newProposals(), callers: map[uint64]string{}, forwardedFor: map[upstreamID]credential{},
	}
	c.Trace = trace.NewTracer(rec, c.Sim, cfg.Members())
	c.Report = observe.NewReport(c.Sim.Now, c.Trace.Violation)
	c.Net = netsim.NewNetwork(c.Sim, netsim.Hash(seed, spec.StreamNet), cfg.Net, c.Handler())
	c.Net.SetPeerFaults(cfg.Peers)
	if c.Trace != nil {
		c.Net.Observe = c.Trace.Passage
	}
	for id := range cfg.Members() {
		c.Servers = append(c.Servers, newServer(c, id))
	}
	for id := range cfg.Clients {
		c.Clients = append(c.Clients, newClient(c, id))
	}
	c.SetGeography(cfg.Geography)
	return c
}

// View returns what observers see of the cluster, in a run with these faults.
func (c *Cluster) View(faults []spec.Fault) *observe.Run {
	run := &observe.Run{Cluster: c, Report: c.Report, On: c.On, Config: c.Config, Faults: faults}
	for _, s := range c.Servers {
		run.Servers = append(run.Servers, s)
	}
	for _, client := range c.Clients {
		run.Clients = append(run.Clients, client)
	}
	return run
}

// InitialState returns the configuration with which the cluster is bootstrapped.
func (c *Cluster) InitialState() core.Config {
	limits := c.Config.Limits.Message() // a zero selects the default
	limits.DriftPpm, limits.Window = c.Config.DriftPPM, c.Config.Window
	return core.Config{Limits: limits, ClusterID: [16]byte{'s', 'i', 'm'}, FirstToken: FirstToken}
}

// Start schedules the start of the first members and of the clients.
func (c *Cluster) Start() error {
	founders := c.Servers
	if c.Config.Grows {
		founders = founders[:1]
	}
	for _, s := range founders {
		if err := s.bootstrap(founders); err != nil {
			return err
		}
		c.Sim.At(0, s.Start)
	}
	for _, client := range c.Clients {
		c.Sim.At(time.Millisecond, client.Start)
	}
	return nil
}

// Close ends the coroutines of the servers' disk tasks.
func (c *Cluster) Close() {
	for _, s := range c.Servers {
		s.tasks.dropAll()
	}
}

// RunUntil runs until done returns true, and reports whether it did before the end time and before
// any violation. done may be nil. It can be expensive, so it is asked only every few steps, and
// before time jumps ahead.
func (c *Cluster) RunUntil(end time.Duration, done func() bool) bool {
	const maxSteps, askEvery = 2_000_000, 8
	for n := 0; !c.Failed(); n++ {
		next, scheduled := c.Sim.NextAt()
		timeIsUp := !scheduled || next > end
		ask := timeIsUp || n%askEvery == 0 || next > c.Now()+time.Second
		if ask && done != nil && done() {
			return true
		}
		if timeIsUp {
			return false
		}
		if c.Sim.Steps() > maxSteps {
			c.Fail("L1", "more than %d events: the run does not come to rest", maxSteps)
			return false
		}
		c.Sim.Step()
		c.Trace.Step()
		c.On.StepEnded.Publish(c.Now())
	}
	return false
}

// Await is RunUntil with a limit that counts from now.
func (c *Cluster) Await(limit time.Duration, done func() bool) bool {
	return c.RunUntil(c.Now()+limit, done)
}

// RunFor runs all steps that are due within d.
func (c *Cluster) RunFor(d time.Duration) { c.Await(d, nil) }

// Now returns the true simulated time.
func (c *Cluster) Now() time.Duration { return c.Sim.Now() }

// After calls f in d, whatever happens to any machine.
func (c *Cluster) After(d time.Duration, f func()) { c.Sim.After(d, f) }

// Stream returns the random stream of the run's seed that has these labels.
func (c *Cluster) Stream(labels ...uint64) *netsim.RNG { return netsim.NewRNG(c.seed, labels...) }

// Hash returns the trace hash of the run so far.
func (c *Cluster) Hash() uint64 { return uint64(c.hash) }

// HashEvent adds an event to the trace hash. The label is hashed too, so rewording it changes hashes.
func (c *Cluster) HashEvent(label string, x, y, z uint64) {
	c.hash.Num(uint64(c.Now()), x, y, z)
	c.hash.Text(label)
}

// Note is HashEvent, and also adds a line to the trace.
func (c *Cluster) Note(label string, x, y, z uint64) {
	c.HashEvent(label, x, y, z)
	c.Logf("%s %d %d %d", label, x, y, z)
}

// Logf adds a line to the trace, but not to its hash.
func (c *Cluster) Logf(format string, args ...any) {
	if c.Trace != nil {
		c.Trace.Note(fmt.Sprintf(format, args...))
	}
}

// Heal ends the random faults of the network, and the random delays of disks and processes.
func (c *Cluster) Heal() {
	c.HashEvent("heal", 0, 0, 0)
	c.Trace.Healed()
	c.healed = true
	onlyDelays := func(f netsim.Faults) netsim.Faults {
		return netsim.Faults{DelayMin: f.DelayMin, DelayMax: f.DelayMax, InOrder: true}
	}
	c.Net.SetFaults(onlyDelays(c.Config.Net))
	c.Net.SetPeerFaults(onlyDelays(c.Config.Peers))
	c.On.FaultsEnded.Publish(c.Now())
}

// Healed reports whether Heal was called.
func (c *Cluster) Healed() bool { return c.healed }

// DisturbedUntil implements observe.Cluster.
func (c *Cluster) DisturbedUntil() time.Duration { return c.disturbedUntil }

// SetDisturbedUntil records when a new disturbance ends.
func (c *Cluster) SetDisturbedUntil(end time.Duration) { c.disturbedUntil = end }

// ExtendDisturbance is like SetDisturbedUntil, but never moves the end to an earlier time.
func (c *Cluster) ExtendDisturbance(end time.Duration) { c.disturbedUntil = max(c.disturbedUntil, end) }
