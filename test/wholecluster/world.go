package wholecluster

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dlm/grpcserver"
)

// tick is how often the supervisors, the operator and the checkers look at the machines.
const tick = 50 * time.Millisecond

// world is everything in one bubble. One goroutine plays the operator, the supervisors and the
// faults, and owns the fields. Servers and workers use only those that have their own lock.
type world struct {
	plan    plan
	rng     *rand.Rand
	ctx     context.Context // ends with the run
	running sync.WaitGroup
	trace   *trace
	net     *network
	dns     *resolver
	ledger  *ledger
	counts  map[string]int

	machines []*machine // all that were ever set up
	fleet    []*machine // those in service: DNS, --join and the applications list them
	listed   atomic.Pointer[listing]
	appHost  *host // of the Go applications
	opsHost  *host // of the operator and the HTTP callers, which no partition affects
	apps     []*worker
	holders  []*sockets   // of the clients that only renew
	holding  atomic.Int64 // how many of them hold their locks
	// lossesAllowed: they lock again after a loss, instead of failing the plan.
	lossesAllowed atomic.Bool
	courier       *courier  // of the HTTP callers on an unreliable path
	audit         *audit    // of those
	jobs          *jobs     // nil unless the plan has started them
	schedule      *schedule // likewise
	division      *division // likewise
	catalog       catalog   // of the files of a storage plan
	// planEnded: the last step is over, so those callers and their path have no more mishaps.
	planEnded atomic.Bool

	// Only in expiry plans:
	signIn    *signIn
	tls       *tls.Config // of the operator and the HTTP callers
	configure func(*machine, *grpcserver.Options)

	cluster   string     // the ID of the one cluster that the operator means to run
	leader    *machine   // when the operator last looked
	redundant bool       // the cluster is known to have at least three voters
	grown     bool       // it is known to have had more than one member
	image     *directory // of the first server, while it was alone
	twins     *twins     // while a clone runs
	neighbour *machine   // of another cluster, for joinForeign

	timers   []timer
	healed   time.Time                 // when the last fault ends, or the last repair was made
	broken   map[[2]*machine]time.Time // when packets or names last failed between two machines
	unjudged bool                      // an exception covers the rest of the plan
}

// result is the outcome of a run.
type result struct {
	Violation string // empty if the run passed
	// Counts says how often each action, fault and exception occurred, and how much was judged.
	Counts map[string]int
}

// plansJudged counts the plans that no exception has cut short.
const plansJudged = "plans judged to their end"

// endOfRun is the panic with which the world's goroutine leaves a plan early.
type endOfRun struct{}

// run executes a plan. It must be called in a synctest bubble.
func run(p plan, out io.Writer) result {
	ctx, cancel := context.WithCancel(context.Background())
	w := &world{
		plan: p, rng: rand.New(rand.NewPCG(p.seed, 0)), ctx: ctx, trace: &trace{out: out, began: time.Now()},
		net: newNetwork(rand.New(rand.NewPCG(p.seed, 1)), p.rtt), dns: &resolver{}, counts: map[string]int{},
		broken: map[[2]*machine]time.Time{},
	}
	w.ledger = newLedger(w.trace)
	w.appHost, w.opsHost = w.net.addHost(clientTimeout), w.net.addHost(clientTimeout)
	w.play()
	w.counts["virtual seconds"] = int(time.Since(w.trace.began).Seconds())
	for _, m := range w.machines {
		w.kill(m)
	}
	cancel()
	w.running.Wait()
	time.Sleep(time.Minute) // the bubble reports a goroutine that still sleeps as leaked
	w.counts["grants judged"], w.counts[string(grantsExcused)] = w.ledger.judged, w.ledger.excused
	if w.jobs != nil {
		maps.Copy(w.counts, w.jobs.counts)
	}
	if w.audit != nil {
		for what, n := range w.audit.counts {
			w.counts["HTTP, judged: "+what] = n
		}
		for what, n := range w.courier.counts {
			w.counts["HTTP, "+string(what)] = n
		}
	}
	return result{Violation: w.ledger.verdict(), Counts: w.counts}
}

func (w *world) play() {
	defer func() {
		if r := recover(); r != nil && r != (endOfRun{}) {
			panic(r)
		}
	}()
	for i, s := range w.plan.steps {
		w.trace.printf("operator", "step %d: %v", i+1, s)
		w.count("action: " + s.name())
		procedures[s.action](w, s)
	}
	w.checkProgress()
	w.count(plansJudged)
}

func (w *world) count(what string) { w.counts[what]++ }

// clock is the monotonic clock of every machine.
func (w *world) clock() time.Duration { return w.plan.uptime + time.Since(w.trace.began) }

func (w *world) socketsOn(h *host) *sockets { return &sockets{resolver: w.dns, net: w.net, host: h} }

// advance lets one tick pass. The strays are judged before any server can run.
func (w *world) advance() {
	w.runTimers()
	w.noteLinks()
	w.checkStrays()
	w.watchTwins()
	for _, m := range w.machines {
		w.supervise(m)
	}
	time.Sleep(tick)
	if w.ledger.verdict() != "" {
		panic(endOfRun{})
	}
}

func (w *world) pause(d time.Duration) {
	for end := time.Now().Add(d); !due(end); {
		w.advance()
	}
}

// call runs a blocking function while the world goes on.
func (w *world) call(timeout time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(w.ctx, timeout)
	defer cancel()
	done := make(chan error, 1)
	w.running.Go(func() { done <- f(ctx) })
	for len(done) == 0 {
		w.advance()
	}
	return <-done
}

// newMachine sets up a machine that is neither in service nor started.
func (w *world) newMachine(dir *directory) *machine {
	m := &machine{name: fmt.Sprint("m", len(w.machines)+1), host: w.net.addHost(serverTimeout), dir: dir}
	m.host.behindNAT = w.plan.nat
	if i := len(w.machines); i < len(w.plan.disks) {
		dir.disk.setLimit(w.plan.disks[i])
	}
	w.machines = append(w.machines, m)
	w.publish()
	return m
}

func (w *world) emptyDir() *directory { return &directory{disk: newDisk(w.rng.Uint64())} }

func (w *world) copyDir(d *directory, as defect) *directory {
	return &directory{disk: d.disk.clone(w.rng.Uint64()), id: d.id, defect: as}
}

// pick resolves a plan's machine index.
func (w *world) pick(index int) *machine {
	if index == leader {
		index = max(slices.Index(w.fleet, w.leader), 0)
	}
	return w.fleet[index%len(w.fleet)]
}

// next is the machine in service after m.
func (w *world) next(m *machine) *machine { return w.pick(slices.Index(w.fleet, m) + 1) }

// others are the machines in service except m.
func (w *world) others(m *machine) []*machine {
	return without(w.fleet, m)
}

func without(machines []*machine, m *machine) []*machine {
	return slices.DeleteFunc(slices.Clone(machines), func(o *machine) bool { return o == m })
}

func (m *machine) dnsName() string { return m.name + ".test" }

// address is what a machine advertises.
func (w *world) address(m *machine) string {
	if w.plan.names {
		return withPort(m.dnsName())
	}
	return withPort(m.host.ip)
}

// joinTargets are the machines that m's --join names.
func (w *world) joinTargets(m *machine) []*machine {
	switch m.flags.join {
	case joinOne:
		others := w.others(m)
		return others[:min(len(others), 1)]
	case joinOneAndSelf:
		return []*machine{w.others(m)[0], m}
	case joinAll, joinService:
		return w.fleet
	case joinForeign:
		return []*machine{w.neighbour}
	}
	return nil
}

func (w *world) joinList(m *machine) (list []string) {
	targets := w.joinTargets(m)
	if m.flags.join == joinService || m.flags.join == joinOne && len(targets) == 0 {
		return []string{withPort(serviceName)}
	}
	for _, t := range targets {
		list = append(list, w.address(t))
	}
	return list
}

// listing is the applications' configuration: the machines in service, by address and by name.
type listing struct{ addresses, names []string }

// publish brings DNS and the applications' configuration up to date.
func (w *world) publish() {
	w.dns.publish(w.zone(w.fleet))
	var l listing
	for _, m := range w.fleet {
		l.addresses, l.names = append(l.addresses, withPort(m.host.ip)), append(l.names, withPort(m.dnsName()))
	}
	w.listed.Store(&l)
}

// zone has a record for each machine, and the service name for some.
func (w *world) zone(service []*machine) map[string][]string {
	zone := map[string][]string{}
	for _, m := range w.machines {
		zone[m.dnsName()] = []string{m.host.ip}
	}
	for _, m := range service {
		zone[serviceName] = append(zone[serviceName], m.host.ip)
	}
	zone[untidyName] = slices.Concat(deadAddresses[:2], zone[serviceName], deadAddresses[2:])
	return zone
}
