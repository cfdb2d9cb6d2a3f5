// Command bench measures lock services side by side: dlm, etcd, Redis, ZooKeeper and PostgreSQL. README.md
// says how to run it; docs/benchmarks.md has the method and the results.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"dlm/bench/side"
	"dlm/test/kit/rig"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// options are the command line.
type options struct {
	bin, dir, out    string
	rounds, locks    int
	times            int
	cell, warmup     time.Duration
	rtts             []time.Duration
	quick            bool
	peers, workloads string
	json             string
	budget           time.Duration
	commit, parts    string
	serverCores      string
	tls              bool
}

const usage = `usage: bench all|java|document|peers|profile|failover|latency [flags], or bench fleet dlm|etcd [flags]
  all       measure every published figure but Java's, save the results and regenerate the pages
  java      the same for the Java client, Redisson and Curator
  document  regenerate the plot and the pages from the saved results
  peers     measure all services in turns, and write the results, a plot and a page
  profile   measure where dlm spends its time, and add that to the page
  fleet     measure whether thousands of clients keep their locks
  failover  measure how long clients of dlm and etcd get no lock when the leader fails
  latency   measure the time that a lock adds to a request, on three members at one -rtt
`

func run(ctx context.Context, args []string) error {
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return errors.New(strings.TrimSpace(usage))
	}
	if args[0] == "fleet" {
		return runFleet(ctx, args[1:])
	}
	o := options{}
	f := flag.NewFlagSet("bench "+args[0], flag.ContinueOnError)
	f.StringVar(&o.bin, "bin", "bin", "directory of our server; the peers' own programs are in peers/ below it")
	f.StringVar(&o.dir, "dir", "", "directory for the servers' data, on a disk (default: one in bin/peers that is removed at the end)")
	f.StringVar(&o.out, "out", "", "directory for the results and the plot; the page is this with .md\n"+
		"(default: "+published+" for all, java and document, else bin/peers/latest; with -quick: bin/peers/quick)")
	f.StringVar(&o.json, "json", "", "with peers, latency, or failover -rtt: a file for the results, and no page")
	f.StringVar(&o.commit, "commit", "", "with all or java: the commit that was built, with -dirty if the work tree differs")
	f.StringVar(&o.parts, "parts", "", "with all: measure these again, with commas between (default: those that the commit lacks)")
	f.DurationVar(&o.budget, "budget", 0, "with peers: begin no round that would end after this time; 0 for no limit")
	f.IntVar(&o.rounds, "rounds", 3, "rounds; in each, everything is measured once")
	f.DurationVar(&o.cell, "cell", 5*time.Second, "how long each peer is measured under each workload in a round")
	f.DurationVar(&o.warmup, "warmup", 1500*time.Millisecond, "before each of these")
	f.IntVar(&o.locks, "locks", 100_000, "how many locks the workload held acquires; 0 for as many as a cell has time for")
	f.IntVar(&o.times, "times", 20, "with failover: how often a leader fails in each way; with latency: how many pairs")
	f.Func("rtt", "with failover or latency: round-trip times, such as 2ms,80ms (default: the loopback)", func(list string) error {
		for text := range strings.SplitSeq(list, ",") {
			rtt, err := time.ParseDuration(text)
			if err != nil || rtt < 0 || rtt > time.Second {
				return fmt.Errorf("%q is not a duration from 0 to 1s", text)
			}
			o.rtts = append(o.rtts, rtt)
		}
		return nil
	})
	f.BoolVar(&o.quick, "quick", false, "a short try that shows that all works: one round of one second each")
	f.StringVar(&o.peers, "peers", "", "only these, with commas between (default: all but groups of three servers)")
	f.StringVar(&o.workloads, "workloads", "", "only these, with commas between")
	f.StringVar(&o.serverCores, "server-cores", "", "with peers: confine the servers to these cores, as taskset names them")
	f.BoolVar(&o.tls, "tls", false, "with peers: groups of three servers and their clients use mutual TLS")
	if err := f.Parse(args[1:]); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q\n%s", f.Arg(0), usage)
	}
	o.out = cmp.Or(o.out, o.defaultOut(args[0]))
	if o.quick {
		o.rounds, o.cell, o.warmup, o.locks = 1, time.Second, 200*time.Millisecond, 5000
	}
	if o.rounds < 1 || o.times < 1 || o.cell < 100*time.Millisecond || o.warmup < 0 || o.locks < 0 {
		return errors.New("-rounds and -times must be at least 1, -cell at least 100ms, -warmup and -locks not negative")
	}
	bin, err := filepath.Abs(o.bin)
	if err != nil {
		return err
	}
	o.bin = bin
	switch args[0] {
	case "all":
		return o.withDir(func() error { return o.measureAll(ctx) })
	case "java":
		return o.withDir(func() error { return o.campaign().measureJava(ctx) })
	case "peers":
		return o.withDir(func() error { return o.measure(ctx) })
	case "profile":
		return o.withDir(func() error { return o.profile(ctx) })
	case "document":
		return o.write()
	case "failover":
		return o.failover(ctx)
	case "latency":
		return o.latency(ctx)
	}
	return fmt.Errorf("there is no command %q\n%s", args[0], usage)
}

func (o *options) defaultOut(command string) string {
	switch {
	case o.quick:
		return filepath.Join(o.bin, "peers", "quick")
	case command == "all" || command == "java" || command == "document":
		return published
	}
	return filepath.Join(o.bin, "peers", "latest")
}

// withDir makes the data directory if none was named, and removes it in the end.
func (o *options) withDir(f func() error) (err error) {
	if o.dir == "" {
		parent := filepath.Join(o.bin, "peers")
		if err := os.MkdirAll(parent, 0o755); err != nil {
			return err
		}
		if o.dir, err = os.MkdirTemp(parent, "data."); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.dir)) }()
		// PostgreSQL runs as a user of its own, who has to get to its directory.
		if err := os.Chmod(o.dir, 0o711); err != nil {
			return err
		}
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	return f()
}

// all are the peers that there are, ours first.
func (o *options) all(secure *rig.MutualTLS) []side.Peer {
	ours, redis := side.DLM(o.bin), redisService()
	return []side.Peer{
		side.Library(ours), side.Unary(ours), etcd(filepath.Join(o.bin, "peers")),
		redisPooled(redis), redisPipelined(redis), redisNext(redis), zookeeper(), postgres(),
		side.Group(o.bin, secure), etcdGroup(filepath.Join(o.bin, "peers"), secure),
	}
}

func (o *options) measure(ctx context.Context) error {
	var secure *rig.MutualTLS
	if o.tls {
		secure = rig.MutualTLSIn(o.dir)
		if err := secure.Issue(); err != nil {
			return err
		}
	}
	all := o.all(secure)
	if o.peers == "" { // groups are measured by themselves, or a round would take a third longer
		all = slices.DeleteFunc(all, func(p side.Peer) bool { return strings.HasSuffix(p.Name, "-three") })
	}
	peers, err := pick(all, o.peers, "peer", func(p side.Peer) string { return p.Name })
	if err != nil {
		return err
	}
	workloads, err := pick(side.Workloads(o.locks), o.workloads, "workload", func(w side.Workload) string { return w.Name })
	if err != nil {
		return err
	}
	results, err := side.Measure(ctx, side.Plan{
		Peers: peers, Workloads: workloads, Rounds: o.rounds, Duration: o.cell, Warmup: o.warmup, Budget: o.budget, Dir: o.dir,
		Settings:    side.Settings{Rounds: o.rounds, Seconds: o.cell.Seconds(), Warmup: o.warmup.Seconds(), Locks: o.locks},
		Log:         func(format string, args ...any) { fmt.Printf(format+"\n", args...) },
		ServerCores: o.serverCores,
	})
	if err != nil {
		return err
	}
	fmt.Println()
	fmt.Println(results.Summary())
	if noisy := results.Noisy(); noisy != "" {
		fmt.Println(noisy)
	}
	if o.json != "" {
		return side.Save(o.json, results)
	}
	if err := os.MkdirAll(o.out, 0o755); err != nil {
		return err
	}
	if err := side.Save(filepath.Join(o.out, side.ResultsFile), results); err != nil {
		return err
	}
	return o.write()
}

// published is the directory of the results that the manual shows.
const published = "docs/benchmarks"

// publishes reports whether the results go to the manual.
func (o *options) publishes() bool {
	out, err1 := filepath.Abs(o.out)
	manual, err2 := filepath.Abs(published)
	return err1 == nil && err2 == nil && out == manual
}

// write regenerates the pages. The published results also fill the two READMEs; any other run gets
// a single page beside its results.
func (o *options) write() error {
	var more []string
	if o.publishes() {
		more = []string{"README.md", "bench/README.md"}
	}
	if err := side.Write(o.out, more...); err != nil {
		return err
	}
	fmt.Printf("wrote %s.md\n", filepath.Clean(o.out))
	return nil
}

// pick takes the named ones; all if none is named.
func pick[T any](all []T, names, kind string, name func(T) string) ([]T, error) {
	if names == "" {
		return all, nil
	}
	var picked []T
	var known []string
	wanted := strings.Split(names, ",")
	for _, t := range all {
		known = append(known, name(t))
		if slices.Contains(wanted, name(t)) {
			picked = append(picked, t)
		}
	}
	for _, w := range wanted {
		if !slices.Contains(known, w) {
			return nil, fmt.Errorf("there is no %s %q; there are %s", kind, w, strings.Join(known, ", "))
		}
	}
	return picked, nil
}
