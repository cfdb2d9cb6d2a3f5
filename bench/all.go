package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"dlm/bench/side"
	"dlm/test/kit/fleet"
)

// scale is the size of a run of all parts.
type scale struct {
	rounds       int // of each comparison of rates
	closeRounds  int // of the libraries, whose results are close to those of Redis
	cell, warmup time.Duration
	jvmWarming   time.Duration
	pairs        int // the least that a single caller makes in one measurement
	rtts         string
	failures     int // of each kind, at each RTT
	fleetRounds  int
	thousand     int // the clients of the smallest fleets; the others are multiples
	ttl          time.Duration
}

var (
	fullScale = scale{
		rounds: 5, closeRounds: 9, cell: 2 * time.Second, warmup: 250 * time.Millisecond, pairs: 50,
		rtts: "2ms,30ms,150ms", failures: 5, fleetRounds: 3, thousand: 1000, ttl: 10 * time.Second,
		jvmWarming: 30 * time.Second,
	}
	quickScale = scale{
		rounds: 1, closeRounds: 1, cell: 200 * time.Millisecond, warmup: 100 * time.Millisecond, pairs: 10,
		rtts: "30ms", failures: 1, fleetRounds: 1, thousand: 30, ttl: 3 * time.Second,
		jvmWarming: time.Second,
	}
)

// overloadCores is each server's CPU limit in the overload part.
const overloadCores = 0.05

// campaign is one run of all parts. Each measurement is a process of its own, so that it leaves no
// clients or garbage to the next.
type campaign struct {
	*options
	size scale
}

func (o *options) campaign() campaign {
	if o.quick {
		return campaign{o, quickScale}
	}
	return campaign{o, fullScale}
}

// measureAll measures the parts that are wanted, saves each as it ends, and regenerates the pages.
// A part that fails does not stop the others.
func (o *options) measureAll(ctx context.Context) error {
	c := o.campaign()
	names := strings.ReplaceAll(o.parts, "background", "one") // the part that has those workloads
	parts, err := pick(side.Parts, names, "part", func(p side.Part) string { return p.Name })
	if err != nil {
		return err
	}
	needed := c.all(nil)
	if o.parts == "sizing" {
		needed = []side.Peer{etcd(filepath.Join(c.bin, "peers"))}
	}
	if o.parts == "restart" {
		needed = c.restartPeers()
	}
	if o.parts == "journal" {
		needed = []side.Peer{redisPooled(redisService())}
	}
	stamp, err := c.prepare(needed)
	if err != nil {
		return err
	}
	var failures error
	for _, part := range parts {
		if o.parts == "" && part.Saved(o.out, stamp) {
			fmt.Printf("== %s: already measured at %s\n", part.Name, stamp.Commit)
			continue
		}
		if o.parts == "" && part.NeedsRoot() && os.Geteuid() != 0 {
			fmt.Printf("== %s: skipped, because it needs root\n", part.Name)
			continue
		}
		fmt.Printf("== %s\n", part.Name)
		measure := func(file string) error { return c.measurePart(ctx, part.Name, file) }
		took, err := part.Measure(o.dir, o.out, stamp, measure)
		if ctx.Err() != nil {
			return errors.New("interrupted; the same command resumes with the unfinished part")
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("part %s: %w", part.Name, err))
			fmt.Printf("== %s: FAILED: %v\n", part.Name, err)
			continue
		}
		fmt.Printf("== %s: saved after %.0f s; other processes used %.2f cores\n", part.Name, took.Seconds, took.Others)
	}
	if failures != nil {
		return failures
	}
	return o.write()
}

// prepare checks that the run can be completed and published, and returns what all parts share.
func (c campaign) prepare(peers []side.Peer) (side.Stamp, error) {
	stamp := side.Stamp{Commit: c.commit, Quick: c.quick}
	if c.commit == "" {
		return stamp, errors.New("-commit is missing: run make bench-all")
	}
	if err := stamp.Publishable(); err != nil && c.publishes() {
		return stamp, fmt.Errorf("%w; name another directory with OUT=", err)
	}
	for _, peer := range peers {
		if err := peer.Service.Find(); err != nil {
			return stamp, fmt.Errorf("%s is not installed (see bench/README.md): %w", peer.Title, err)
		}
	}
	version, err := side.DLM(c.bin).Version()
	if err != nil {
		return stamp, err
	}
	if !strings.Contains(version, c.commit) {
		return stamp, fmt.Errorf("%q was not built from %s: run make bench-all", version, c.commit)
	}
	stamp.Version = strings.TrimPrefix(version, "server ")
	stamp.Machine, err = side.Describe(c.dir)
	if err != nil {
		return stamp, err
	}
	return stamp, os.MkdirAll(c.out, 0o755)
}

// measurePart writes the results of one part to file.
func (c campaign) measurePart(ctx context.Context, name, file string) error {
	s := c.size
	rates := func(warmup time.Duration, peers string, workloads ...string) []any {
		return []any{
			"peers", "-bin", c.bin, "-json", file, "-locks", 0, "-rounds", s.rounds,
			"-cell", s.cell, "-warmup", warmup, "-peers", peers, "-workloads", strings.Join(workloads, ","),
		}
	}
	const groups = "dlm-three,etcd-three"
	switch name {
	case "libraries":
		return c.execute(ctx, "sdk/bench/cpu", s.closeRounds, s.pairs, file, s.cell.Seconds())
	case "one":
		return c.execute(ctx, self, rates(s.warmup, "")...)
	case "core":
		return c.onOneCore(ctx, rates(s.warmup, "dlm,redis", "pairs-1", "clients-64", "clients-1024"))
	case "journal":
		return c.journal(ctx, file)
	case "three": // its responses take longer
		return c.execute(ctx, self, rates(2*s.warmup, groups, "pairs-1", "pairs-64", "pairs-1024")...)
	case "tls":
		return c.execute(ctx, self, append(rates(2*s.warmup, groups, "pairs-1", "pairs-64", "clients-64"), "-tls")...)
	case "latency":
		return c.execute(ctx, self, "latency", "-bin", c.bin, "-json", file, "-rtt", "30ms", "-times", s.pairs)
	case "failover":
		return c.execute(ctx, self, "failover", "-bin", c.bin, "-json", file, "-rtt", s.rtts, "-times", s.failures)
	case "restart":
		return c.restarts(ctx, file)
	case "overload":
		return c.overload(ctx, file)
	case "sizing":
		return c.sizing(ctx, file)
	}
	return errors.New("it has no measurement")
}

func (c campaign) restartPeers() []side.Peer {
	return []side.Peer{side.Library(side.DLM(c.bin)), etcd(filepath.Join(c.bin, "peers")), redisPooled(redisService())}
}

// restarts gives each service the same work before it is restarted.
func (c campaign) restarts(ctx context.Context, file string) error {
	results := side.Restarts{Pairs: 10 * c.size.thousand, Locks: 100 * c.size.thousand}
	if err := results.Measure(ctx, c.restartPeers(), c.dir, c.size.fleetRounds); err != nil {
		return err
	}
	fmt.Print("\n", results.Table(), "\n")
	return side.Save(file, results)
}

// onOneCore runs this program with the servers on one core, and the clients on the others.
func (c campaign) onOneCore(ctx context.Context, args []any) error {
	server, clients, err := side.SplitCores()
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return c.execute(ctx, "taskset", slices.Concat([]any{"-c", clients, program}, args, []any{"-server-cores", server})...)
}

// self is this program.
const self = "/proc/self/exe"

// execute runs a program, with its temporary files on the disk that was described.
func (c campaign) execute(ctx context.Context, program string, args ...any) error {
	cmd := exec.CommandContext(ctx, program)
	for _, arg := range args {
		cmd.Args = append(cmd.Args, fmt.Sprint(arg))
	}
	cmd.Env = append(os.Environ(), "TMPDIR="+c.dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd.Run()
}

// overload measures the controls and etcd only once, for lack of time. A run that fails is recorded
// as such.
func (c campaign) overload(ctx context.Context, file string) error {
	n := c.size.thousand
	rows := []fleet.Settings{
		{Clients: 3 * n, Event: "kill"},
		{Clients: 3 * n, Event: "freeze"},
		{Clients: n, Event: "kill", TLS: true},
		{Clients: n, Newcomers: n},
	}
	for i := range rows {
		rows[i].Cores, rows[i].TTL = overloadCores, c.size.ttl
	}
	var results side.Fleets
	run := func(service string, s fleet.Settings) {
		if ctx.Err() == nil {
			results.Runs = append(results.Runs, c.fleet(ctx, service, s))
		}
	}
	for _, clients := range []int{3 * n, n} {
		control := side.Control(rows[0])
		control.Clients = clients
		run("dlm", control)
		run("etcd", control)
	}
	for _, s := range rows {
		if results.PassedControl("etcd", s) {
			run("etcd", s)
		}
	}
	for range c.size.fleetRounds {
		for _, s := range rows {
			run("dlm", s)
		}
	}
	return errors.Join(ctx.Err(), side.Save(file, results))
}

// sizing connects each fleet once. If a service cannot carry it, a smaller one shows its costs.
func (c campaign) sizing(ctx context.Context, file string) error {
	var results side.Fleets
	for _, service := range []string{"dlm", "etcd"} {
		for _, tls := range []bool{false, true} {
			for _, thousands := range []int{18, 3} {
				s := fleet.Settings{Clients: thousands * c.size.thousand, Event: fleet.FreezeAndKill, TLS: tls}
				s.TTL = 3 * c.size.ttl // the default; two slow cores cannot run so many clients with less
				run := c.fleet(ctx, service, s)
				if ctx.Err() != nil {
					return ctx.Err()
				}
				results.Runs = append(results.Runs, run)
				if run.HasCosts() {
					break
				}
			}
			last := results.Runs[len(results.Runs)-1]
			if service == "dlm" && !last.HasCosts() {
				return fmt.Errorf("not even %d clients could be measured: %d locks lost; %s", last.Clients, last.Lost, last.Failed)
			}
		}
	}
	fmt.Print("\n", results.SizingTables(), "\n")
	return side.Save(file, results)
}

func (c campaign) fleet(ctx context.Context, service string, s fleet.Settings) side.FleetRun {
	const timeout = 15 * time.Minute // a last resort: each phase has its own
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	server := filepath.Join(c.bin, "server")
	if service == "etcd" {
		server = filepath.Join(c.bin, "peers", "etcd")
	}
	fmt.Printf("%s: ", service)
	run := side.FleetRun{Service: service, Result: fleet.Result{Settings: s}}
	file := filepath.Join(c.dir, "fleet.json")
	err := c.execute(ctx, self, "fleet", service, "-server", server, "-json", file, "-clients", s.Clients, "-ttl", s.TTL,
		fmt.Sprint("-tls=", s.TLS), "-cores", s.Cores, "-event", s.Event, "-newcomers", s.Newcomers)
	if err == nil {
		err = side.Load(file, &run.Result)
	}
	if err == nil && run.Stopped != "" {
		err = errors.New(run.Stopped)
	}
	if err != nil {
		run.Failed = err.Error()
		fmt.Println("FAILED:", err)
	}
	return run
}
