package fault

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/check"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/sim/spec"
	"dlm/sim/trace"
)

// Injector applies faults to the machines of one run.
type Injector struct {
	*machine.Cluster
	faults  []spec.Fault
	checks  *check.Suite
	probes  *probe.Tracker
	servers []*server
	// flipSpread is set once a flipped bit has legitimately reached a second server.
	flipSpread bool
	// readsRefused counts the refusals that an injected read error has explained.
	readsRefused int
}

// NewInjector installs its hooks on all servers.
func NewInjector(cluster *machine.Cluster, faults []spec.Fault, checks *check.Suite, probes *probe.Tracker) *Injector {
	in := &Injector{Cluster: cluster, faults: faults, checks: checks, probes: probes}
	for _, m := range cluster.Servers {
		in.servers = append(in.servers, newServer(in, m))
	}
	cluster.On.DiskLost.Subscribe(func(l observe.DiskLoss) { in.servers[l.Server.ID()].forgetDisk() })
	cluster.On.CallEnded.Subscribe(func(r observe.Result) {
		if r.Read.GetReason() == dlmv1.Reason_REASON_DAMAGED {
			file := checks.Log.FileIDAt(r.Call.Read.GetReadFile().GetFile(), r.Read.GetIndex())
			in.readRefused(file, r.Read.GetDetail())
		}
	})
	return in
}

// Schedule sets a timer for each of the plan's faults.
func (in *Injector) Schedule() {
	for i := range in.faults {
		f := &in.faults[i]
		in.Sim.At(f.At, func() { in.inject(f) })
	}
}

func (in *Injector) inject(f *spec.Fault) {
	if in.Healed() {
		return
	}
	member := f.Member
	if member == spec.TheLeader {
		member = max(in.LeaderID(), 0)
	}
	s, k := in.servers[member], kindOf(f.Kind)
	if len(in.servers) > 1 {
		in.HashEvent("member", uint64(member), 0, 0)
	}
	in.HashEvent("fault: "+string(f.Kind), uint64(f.Client+1), uint64(f.For), digest.Bit(f.Power))
	in.Count("fault " + string(f.Kind))
	if in.Trace != nil {
		k.record(s, f)
	}
	needsClient := AffectsOnlyClients(f.Kind)
	if needsClient {
		k.disturbs = observe.Never
	}
	in.On.FaultInjected.Publish(observe.Fault{Fault: f, Disturbs: k.disturbs})
	switch {
	case k.inject == nil:
		in.Fail("sim", "the fault %q has no row in the table of kinds", f.Kind)
	case needsClient && (f.Client < 0 || f.Client >= len(in.Clients)):
	default:
		k.inject(s, f)
	}
}

// record adds a fault to the trace.
func (k kind) record(s *server, f *spec.Fault) {
	lane, details, until := s.Lane, "", time.Duration(0)
	switch {
	case k.target == onDisk:
		lane = trace.DiskLane(s.ID())
	case k.target == onClient, k.target == onClocks && f.Client >= 0:
		lane = trace.ClientLane(f.Client)
	}
	if k.details != nil {
		details = k.details(s, f)
	}
	if k.lasts {
		until = f.At + f.For
	}
	s.in.Trace.Fault(f, lane, details, until)
}

// Heal ends all faults. Corruption stays until it is found, clocks keep their rates, and a process that
// is down restarts at its time.
func (in *Injector) Heal() {
	in.Cluster.Heal()
	for _, s := range in.servers {
		s.healPeerLinks()
	}
	for _, c := range in.Clients {
		for _, s := range in.servers {
			s.healClientLink(c.ID())
		}
		c.Resume()
	}
	for _, s := range in.servers {
		s.disk.heal()
		if s.Up() {
			s.Disk.StopAfter(-1)
		}
		s.armed = armed{}
		s.Unstall()
		s.FinishShutdown()
	}
	in.growDisksToFit()
}

func (in *Injector) anyServer(holds func(*server) bool) bool {
	return slices.ContainsFunc(in.servers, holds)
}
