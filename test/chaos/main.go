//go:build linux

// Command chaos breaks a group of three real servers again and again under client processes of today and of the last release, and judges what
// these have seen:
//
//   - each lock and each file has an order of operations that explains every answer (G4, G5, G6), bytes of files included
//   - tokens grow over all grants (G3)
//   - no two clients say at the same instant that they hold conflicting locks (G2)
//   - no server ends by itself, and the group is whole again after each fault (L1)
//
// As root each server has a network namespace of its own; all of that vanishes with the process. Otherwise proxies stand between them.
//
//	faults.go   what breaks
//	field.go    the network and the disk that it breaks
//	group.go    the servers
//	workers.go  the clients, which are processes of package worker
//	judge.go    the verdict
//
// `make chaos DURATION=10m` builds and runs it. It prints what it did; the last line is PASS or FAIL and why.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"dlm/test/chaos/seen"
)

type config struct {
	duration time.Duration
	server   string
	workers  string
	each     int
	seed     uint64
}

func main() {
	var c config
	flag.DurationVar(&c.duration, "duration", 10*time.Minute, "how long things break")
	flag.StringVar(&c.server, "server", "", "the server program")
	flag.StringVar(&c.workers, "workers", "", "programs built from test/chaos/worker, with commas between")
	flag.IntVar(&c.each, "each", 4, "processes of each of them")
	flag.Uint64Var(&c.seed, "seed", uint64(time.Now().UnixNano()), "picks the faults; the rest is up to the machine")
	flag.Parse()
	if c.server == "" || c.workers == "" || c.each < 1 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "chaos: --server and --workers are needed, and there are no arguments")
		os.Exit(2)
	}
	if code, ok := inside(); ok {
		os.Exit(code)
	}
	ctx, cancel := signalled()
	defer cancel()
	if err := run(ctx, c); err != nil {
		fmt.Printf("FAIL: %v\n", err)
		os.Exit(1)
	}
	fmt.Println("PASS")
}

func signalled() (context.Context, context.CancelFunc) {
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
}

func run(ctx context.Context, c config) (err error) {
	dir, err := os.MkdirTemp("", "dlm-chaos-")
	if err != nil {
		return err
	}
	var f field
	if os.Getenv(insideEnv) != "" {
		f, err = newHosts()
	} else {
		fmt.Println("without network namespaces, which need root, ip and nsenter: proxies stand between the servers")
		f, err = newProxies()
	}
	if f != nil {
		defer f.close()
	}
	if err != nil {
		return err
	}
	g, err := newGroup(f, c.server, dir)
	if err != nil {
		return err
	}
	defer func() {
		g.close()
		if err == nil {
			err = os.RemoveAll(dir)
		} else {
			fmt.Printf("the data directories are kept: %s\n", dir)
		}
	}()
	if err := g.StartAll(); err != nil {
		return err
	}
	if err := g.Bootstrap(ctx); err != nil {
		return err
	}
	if _, err := g.healthy(ctx); err != nil {
		return err
	}
	w := &workers{lost: map[string]int{}}
	if err := shake(ctx, c, g, w); err != nil {
		return err
	}
	began := time.Now()
	v, err := judge(append(w.events, files(ctx, g, w.events)...))
	fmt.Printf("%d grants and %d other events, sessions lost by program: %v; %d operations fit in %d steps, judged in %.1f s\n",
		w.grants.Load(), int64(len(w.events))-w.grants.Load(), w.lost, v.Ops, v.Steps, time.Since(began).Seconds())
	return err
}

// shake breaks things until the time is over, and returns when everything is whole and all clients have ended.
func shake(ctx context.Context, c config, g *group, w *workers) error {
	r := rand.New(rand.NewPCG(c.seed, 1))
	fmt.Printf("faults of seed %d\n", c.seed)
	programs := strings.Split(c.workers, ",")
	var all []*worker
	start := func(program string) (*worker, error) { return w.start(program, g.addresses()) }
	for _, p := range programs {
		for range c.each {
			one, err := start(p)
			if err != nil {
				return err
			}
			all = append(all, one)
		}
	}
	gaps := map[string][]time.Duration{}
	for over := time.Now().Add(c.duration); time.Now().Before(over) && ctx.Err() == nil; {
		leader, err := g.healthy(ctx)
		if err != nil {
			return err
		}
		time.Sleep(between(r, 0, time.Second)) // in which things work
		f, member := draw(g, leader, r)
		what := f.name
		if member == leader {
			what = "leader " + what
		} else {
			what = "follower " + what
		}
		if r.IntN(4) == 0 {
			i := r.IntN(len(all))
			all[i].kill()
			if all[i], err = start(programs[i/c.each]); err != nil {
				return err
			}
		}
		gap := w.watch()
		if err := f.do(g, member, r); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		if _, err := g.healthy(ctx); err != nil {
			return fmt.Errorf("after member %d was %s: %w", member+1, f.name, err)
		}
		gaps[what] = append(gaps[what], gap())
	}
	for _, what := range sorted(gaps) {
		took := gaps[what]
		slices.Sort(took)
		fmt.Printf("%-48s %3d times; longest time without a grant: median %4d ms, worst %5d ms\n",
			what, len(took), took[len(took)/2].Milliseconds(), took[len(took)-1].Milliseconds())
	}
	before := w.grants.Load()
	for w.grants.Load() == before { // the clients have survived
		if err := g.Check(); err != nil {
			return err
		}
		time.Sleep(time.Millisecond)
	}
	var err error
	for _, one := range all {
		err = errors.Join(err, one.finish())
	}
	return errors.Join(err, context.Cause(ctx))
}

func sorted(m map[string][]time.Duration) []string {
	var keys []string
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// files reads all of them in the end.
func files(ctx context.Context, g *group, events []seen.Event) (read []seen.Event) {
	known := map[string]bool{}
	last := int64(0)
	for _, e := range events {
		last = max(last, e.Return)
		if e.Kind != seen.Trying || known[e.File] {
			continue
		}
		known[e.File] = true
		data, err := g.asker.ReadFile(ctx, e.File)
		now := seen.Event{Kind: seen.Read, File: e.File, Data: string(data)}
		if err != nil {
			now.Kind = seen.Missing // or worse: then it does not fit
		}
		read = append(read, now)
	}
	for i := range read {
		read[i].Call, read[i].Return = last+1, last+2
	}
	return read
}
