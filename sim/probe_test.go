package sim_test

import (
	"strings"
	"testing"
	"time"

	"dlm/netsim"
	"dlm/sim"
	"dlm/sim/plan"
	"dlm/sim/run"
	"dlm/test/kit/testsize"
)

// Each probe has its own name and description.
func TestProbesAreDescribed(t *testing.T) {
	names, sentences := map[string]bool{}, map[string]bool{}
	for _, p := range sim.Probes() {
		if p.Name == "" || p.What == "" || names[p.Name] || sentences[p.What] {
			t.Errorf("probe %q (%q) is not described, or like another one", p.Name, p.What)
		}
		names[p.Name], sentences[p.What] = true, true
	}
	if len(names) < 40 {
		t.Errorf("there are %d probes", len(names))
	}
}

// needFaults lists the probes that must never fire in a run without faults.
var needFaults = []string{
	"a duplicate is answered by the next process",
	"a waiting acquire is asked for again after a restart",
	"an acquire arrives after its cancel",
	"an open arrives again after its session has ended",
	"what a crash lost is sent again",
	"a late copy comes over another connection",
	"a frame overtakes another",
	"a connection breaks with half of its frames delivered",
	"a clogged link is released",
	"a connection is half open",
	"a lock leaves a client that is cut off",
	"a frozen client's frames leave too late",
	"a frozen client wakes after its lease",
	"a client gives up its session before the server",
	"an answer comes after the lease",
	"two believe in one lock as a clock is beyond rho",
	"a client hears that its clock has missed time",
	"two believe in one lock as a clock stood still",
	"the notice of a revoke is lost",
	"the news of waiting comes after the grant",
	"a batch that was never acknowledged survives a crash",
	"an outage lengthens a lease",
	"a session expires in the first entry after a restart",
	"a session of the default TTL expires",
	"a torn tail is left behind",
	"the server dies in recovery",
	"the server dies before it leads",
	"log and files are written when the server dies",
	"a crash comes between a batch's write and its sync",
	"a crash comes between a snapshot's rename and the directory's sync",
	"a crash comes while a segment is made",
	"a sync fails",
	"damage at rest is refused",
	"damage to the head of a frame of the log is refused",
}

func TestProbesAreQuietWhereNothingBreaks(t *testing.T) {
	testsize.Slow(t)
	known := map[string]bool{}
	for _, p := range sim.Probes() {
		known[p.Name] = true
	}
	var total run.Totals
	last := uint64(60)
	if testing.Short() {
		last = 30
	}
	for seed := uint64(1); seed <= last; seed++ {
		p := plan.Expand(seed)
		p.Faults = nil
		p.Config.ClocksBeyondRho = false
		p.Config.Tokens = false // a client that goes back to a withdrawn token loses its sessions
		p.Config.Net = netsim.Faults{DelayMin: time.Millisecond, DelayMax: time.Millisecond, InOrder: true}
		p.Config.DiskMax, p.Config.DiskSlow, p.Config.GapMax = 0, 0, time.Millisecond
		p.Config.AttemptTimeout = time.Second
		p.Config.MaxPending, p.Config.MaxFileBytes = 0, 0 // what is refused as overloaded comes again, and may come too late
		r := run.Run(p, nil)
		if r.Failure != nil {
			t.Fatalf("seed %d: %v", seed, r.Failure)
		}
		total.Add(r)
	}
	for _, name := range needFaults {
		if n := total.Counts[sim.ProbePrefix+name]; n > 0 || !known[name] {
			t.Errorf("met %d times without any fault: %s (a probe: %v)", n, name, known[name])
		}
	}
	if met, _ := run.Split(total.Counts, sim.ProbePrefix); len(met) < 10 {
		t.Errorf("only %v were met: the plans do nothing", met)
	}
	if low := strings.Join(total.TooTame(), "\n"); low != "" {
		t.Errorf("%d runs are judged: %s", last, low)
	}
}
