package side

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"dlm/loadgen"
)

// Plan says what to measure.
type Plan struct {
	Peers     []Peer
	Workloads []Workload
	Rounds    int
	Duration  time.Duration // of a cell
	Warmup    time.Duration // before each cell
	Budget    time.Duration // no round begins that would end later; 0 = no limit
	Dir       string        // the servers' data
	Settings  Settings
	Log       func(format string, args ...any)

	ServerCores string // as taskset names them; empty = all
}

// warming is how long each server is loaded before the first round, unless cells are very short.
const warming = 3 * time.Second

// manyWorkers in a closed loop wait so long for each response that they warm up twice as long.
const manyWorkers = 1024

// fits reports whether one more round, as long as the average so far, ends within the budget.
func fits(budget time.Duration, began time.Time, done int) bool {
	if budget == 0 || done == 0 {
		return true
	}
	spent := time.Since(began)
	return spent+spent/time.Duration(done) <= budget
}

// Measure starts the servers, takes all rounds and stops the servers.
func Measure(ctx context.Context, p Plan) (results Results, err error) {
	results = Results{Began: time.Now().UTC(), Settings: p.Settings}
	if err := os.MkdirAll(p.Dir, 0o711); err != nil {
		return results, err
	}
	if results.Machine, err = Describe(p.Dir); err != nil {
		return results, err
	}
	for _, w := range p.Workloads {
		results.Rows = append(results.Rows, RowAbout{w.Name, w.What})
	}
	running := map[*Service]*Running{}
	defer func() {
		for _, r := range running {
			err = errors.Join(err, r.Stop())
		}
	}()
	peers, err := p.start(ctx, running, &results)
	if err != nil {
		return results, err
	}
	for _, peer := range peers {
		warm := Workload{Name: "warming", Use: Use{Workers: 64, Each: true}}
		c := p.cell(ctx, running, peer, warm, 0, min(warming, 6*p.Duration), "warming")
		if c.Failed != "" {
			return results, fmt.Errorf("%s: %s", peer.Name, c.Failed)
		}
	}
	began, budget := time.Now(), p.Budget
	if budget > 0 {
		budget = max(budget-began.Sub(results.Began), 1)
	}
	for round := 0; round < p.Rounds && fits(budget, began, round); round++ {
		results.Settings.Rounds = round + 1
		took, err := probeSync(p.Dir)
		if err != nil {
			return results, err
		}
		results.Syncs = append(results.Syncs, took)
		p.Log("round %d of %d: writing and syncing 4 KiB takes %.0f µs", round+1, p.Rounds, took)
		peaks := map[string]float64{}
		for _, w := range p.drawOrder() {
			for _, peer := range shuffled(peers) {
				if !peer.runs(w) {
					continue
				}
				asked := 0.0
				if w.Half != "" {
					if asked = peaks[w.Half+" "+peer.Name] / 2; asked == 0 {
						continue // no peak, no half of it; why not is in that cell
					}
				}
				c := p.cell(ctx, running, peer, w, asked, p.Duration, fmt.Sprintf("r%d-%s", round+1, w.Name))
				if ctx.Err() != nil {
					return results, ctx.Err()
				}
				c.Round = round + 1
				peaks[w.Name+" "+peer.Name] = c.Run.Rate
				results.Cells = append(results.Cells, c)
				p.Log("  %s", c)
			}
		}
	}
	results.Took = time.Since(results.Began).Round(time.Second).String()
	return results, nil
}

// drawOrder returns the workloads in random order. Those that need another's rate come last.
func (p Plan) drawOrder() []Workload {
	order := shuffled(p.Workloads)
	slices.SortStableFunc(order, func(a, b Workload) int { return cmp.Compare(a.Half, b.Half) })
	return order
}

func shuffled[T any](all []T) []T {
	all = slices.Clone(all)
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

// start runs the services of all peers that are installed, and halts them.
func (p Plan) start(ctx context.Context, running map[*Service]*Running, results *Results) (peers []Peer, err error) {
	for _, peer := range p.Peers {
		s := peer.Service
		if peer.Only != nil && !slices.ContainsFunc(p.Workloads, peer.runs) {
			continue
		}
		if err := s.Find(); err != nil {
			p.Log("SKIPPED: %s is not installed: %v", peer.Title, err)
			results.Skipped = append(results.Skipped, Skipped{peer.Name, err.Error()})
			continue
		}
		if running[s] == nil {
			version, err := s.Version()
			if err != nil {
				return nil, fmt.Errorf("%s: its version: %w", s.Name, err)
			}
			if running[s], err = s.onCores(p.ServerCores).Run(ctx, p.Dir); err != nil {
				delete(running, s)
				return nil, err
			}
			p.Log("%s serves at %s as process %d", version, running[s].Addr, running[s].PID)
			running[s].Halt()
			results.Services = append(results.Services, About{Name: s.Name, How: s.Setup, Version: version})
		}
		peers = append(peers, peer)
		results.Peers = append(results.Peers, About{Name: peer.Name, Title: peer.Title, How: peer.How})
	}
	return peers, nil
}

// cell measures once. The server goes on for as long as that takes.
func (p Plan) cell(ctx context.Context, running map[*Service]*Running, peer Peer, w Workload, asked float64, duration time.Duration, prefix string) Cell {
	c := Cell{Workload: w.Name, Peer: peer.Name, Asked: asked}
	server := running[peer.Service]
	server.GoOn()
	defer server.Halt()
	runtime.GC() // what the last one left is not this one's
	began, before := time.Now(), p.others(server)
	var err error
	j := loadgen.Job{Rate: asked, Warmup: p.Warmup, Duration: duration}
	closedLoop := asked == 0 && w.Count == 0
	if closedLoop && w.Use.Workers >= manyWorkers {
		j.Warmup *= 2
	}
	if c.Run, err = Once(ctx, server, peer, w, j, prefix); err != nil {
		c.Failed = err.Error()
	} else if closedLoop && j.Warmup > 0 {
		c.Run = withoutDrain(c.Run, j.Duration)
	}
	c.Others = (p.others(server) - before).Seconds() / time.Since(began).Seconds()
	return c
}

// withoutDrain relates a run's operations to the window in which they began. The load generator
// also counts the time until the last one ends, which in a short cell would penalize a slow service.
func withoutDrain(r loadgen.Run, window time.Duration) loadgen.Run {
	longer := r.Seconds / window.Seconds()
	r.Seconds = window.Seconds()
	r.Rate *= longer
	r.ServerCPU /= longer
	r.ClientCPU /= longer
	return r
}

// others is the CPU time that neither the server nor this process has used, nor was there to use, so far.
func (p Plan) others(server *Running) time.Duration {
	used, err := server.CPU()
	if err != nil {
		return 0
	}
	worked, stolen := busy()
	return worked + stolen - used - usedCPU(syscall.RUSAGE_SELF)
}

// Once dials, runs the workload and closes. Rate, Warmup and Duration are the job's.
func Once(ctx context.Context, server *Running, peer Peer, w Workload, j loadgen.Job, prefix string) (loadgen.Run, error) {
	connect := dial
	if w.Use.Each {
		connect = dialEach
	}
	client, err := connect(ctx, server.Addr, peer, w.Use)
	if err != nil {
		return loadgen.Run{}, fmt.Errorf("connecting: %w", err)
	}
	j.Workers, j.Count, j.ServerCPU = w.Use.Workers, w.Count, server.CPU
	ctx, cancel := context.WithTimeout(ctx, timeLimit(j))
	defer cancel()
	closeClient := sync.OnceValue(client.Close)
	context.AfterFunc(ctx, func() { _ = closeClient() }) // ends the calls of a library that ignores ctx
	names := make([]struct{ current, other string }, w.Use.Workers)
	for i := range names {
		names[i].current = fmt.Sprintf("%s/%d", prefix, i)
		names[i].other = names[i].current + "b"
	}
	pair := func(ctx context.Context, worker, _ int) error {
		own := &names[worker]
		if w.Alternate {
			own.current, own.other = own.other, own.current
		}
		held, err := client.Lock(ctx, worker, own.current)
		if err != nil {
			return err
		}
		return held.Unlock(ctx)
	}
	if j.Warmup > 0 { // which may be too short for a service to fill its pool or create its nodes
		err := forAll(j.Workers, j.Workers, func(worker int) error { return pair(ctx, worker, 0) })
		if err != nil {
			return loadgen.Run{}, errors.Join(fmt.Errorf("first pair: %w", err), closeClient())
		}
	}
	var owner atomic.Int64
	var changes atomic.Uint64
	switch {
	case w.Keep:
		j.Op = func(ctx context.Context, worker, n int) error {
			_, err := client.Lock(ctx, worker, fmt.Sprintf("%s/%08d", prefix, n))
			return err
		}
	case w.Use.Permits+w.Use.Several > 0:
		kinds, ok := client.(Kinds)
		if !ok {
			return loadgen.Run{}, errors.Join(errors.New("it has no such locks"), closeClient())
		}
		j.Changes = changes.Load
		j.Op = func(ctx context.Context, worker, n int) error {
			held, err := take(ctx, kinds, w.Use, worker, n, prefix)
			if err != nil {
				return err
			}
			changes.Add(1)
			return held.Unlock(ctx)
		}
	case w.Use.Apart:
		j.Changes = changes.Load
		j.Op = func(ctx context.Context, worker, _ int) error {
			held, err := client.Lock(ctx, worker, contended(prefix))
			if err != nil {
				return err
			}
			if me := int64(worker + 1); owner.Swap(me) != me {
				changes.Add(1)
			}
			return held.Unlock(ctx)
		}
	default:
		j.Op = pair
	}
	run, err := j.Run(ctx)
	return run, errors.Join(err, closeClient())
}

// timeLimit is when a job counts as hung.
func timeLimit(j loadgen.Job) time.Duration {
	if j.Count > 0 {
		return 5 * time.Minute
	}
	return j.Warmup + j.Duration + 15*time.Second
}

// contended is the name of the lock that all workers want. It must not be the parent of their own
// locks, whose nodes ZooKeeper's recipe would take for waiters.
func contended(prefix string) string { return prefix + "/all" }

// manyLocks are what the workers choose from that take several at once.
const manyLocks = 256

// take takes a permit, or several locks, which are other ones each time.
func take(ctx context.Context, kinds Kinds, use Use, worker, n int, prefix string) (Held, error) {
	if use.Permits > 0 {
		return kinds.Permit(ctx, worker, contended(prefix), use.Permits)
	}
	names, draw := make([]string, use.Several), rand.New(rand.NewPCG(uint64(worker), uint64(n)))
	for i, which := range draw.Perm(manyLocks)[:use.Several] {
		names[i] = fmt.Sprintf("%s/%d", prefix, which)
	}
	return kinds.LockAll(ctx, worker, names)
}

// dial tries again while a server that has just begun to listen is not ready yet.
func dial(ctx context.Context, addr string, peer Peer, use Use) (Client, error) {
	for deadline := time.Now().Add(patience); ; {
		once, cancel := context.WithTimeout(ctx, patience)
		c, err := peer.Dial(once, addr, use)
		cancel()
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return c, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// String is the cell in one line.
func (c Cell) String() string {
	if c.Failed != "" {
		return fmt.Sprintf("%-12s %-16s FAILED: %s", c.Workload, c.Peer, c.Failed)
	}
	r := c.Run
	s := fmt.Sprintf("%-12s %-16s %8.0f/s  p50 %6.0f µs  p99 %6.0f µs  CPU µs: server %5.1f, client %5.1f", c.Workload, c.Peer, r.Rate,
		r.Latency.P50, r.Latency.P99, r.ServerCPU, r.ClientCPU)
	if r.OwnerChanges > 0 {
		s += fmt.Sprintf("  %.0f owner changes/s", r.OwnerChanges)
	}
	if c.Others > noise {
		s += fmt.Sprintf("  (others used %.2f cores)", c.Others)
	}
	if len(r.Errors) > 0 {
		s += fmt.Sprintf("  ERRORS: %v", r.Errors)
	}
	return s
}
