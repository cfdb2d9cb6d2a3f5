// Divide measures how long a fleet needs to balance after a join and a leave, and what it sends at rest.
//
//	divide -server bin/server -sizes 8x64,200x1000
//
// The three servers and each worker are processes on this machine's loopback, and end with this program.
// It prints the table of docs/benchmarks.md. `make bench-divide` builds and runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"dlm/test/kit/rig"
)

type settings struct {
	server string
	rounds int
	rest   time.Duration
}

type size struct{ workers, partitions int }

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "divide:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	var s settings
	flag.StringVar(&s.server, "server", "bin/server", "the server's program")
	flag.IntVar(&s.rounds, "rounds", 20, "how often a worker joins and the oldest leaves")
	flag.DurationVar(&s.rest, "rest", time.Minute, "for how long to count requests at rest")
	sizeList := flag.String("sizes", "8x64,200x1000", "the fleets, each as WORKERSxPARTITIONS")
	servers := flag.String("worker-of", "", "be a worker of these servers (internal)")
	partitions := flag.Int("partitions", 0, "the worker's number of partitions (internal)")
	flag.Parse()
	if *servers != "" {
		return runWorker(ctx, *servers, *partitions)
	}
	if s.rounds < 1 || s.rest <= 0 || flag.NArg() > 0 {
		return errors.New("-rounds and -rest must be positive, and there are no arguments")
	}
	sizes, err := parseSizes(*sizeList)
	if err != nil {
		return err
	}
	fmt.Println("| workers | partitions | ms to balance a join (median, most) | a leave | most moves in a join, a leave " +
		"| requests per worker and minute at rest | of these, lookups |")
	fmt.Println("|--:|--:|--:|--:|--:|--:|--:|")
	for _, size := range sizes {
		if err := s.measure(ctx, size); err != nil {
			return fmt.Errorf("%d workers: %w", size.workers, err)
		}
	}
	return nil
}

func parseSizes(list string) (sizes []size, err error) {
	for text := range strings.SplitSeq(list, ",") {
		var s size
		_, err := fmt.Sscanf(text, "%dx%d", &s.workers, &s.partitions)
		if err != nil || s.workers < 1 || s.workers > 1000 || s.partitions <= s.workers {
			return nil, fmt.Errorf("-sizes: got %q, want 1 to 1000 workers and more partitions than that, as in 8x64", text)
		}
		sizes = append(sizes, s)
	}
	return sizes, nil
}

// measure prints the row of one fleet, on a cluster of its own.
func (s settings) measure(ctx context.Context, size size) error {
	dir, err := os.MkdirTemp("", "divide-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	cluster, err := rig.NewCluster(s.server, dir, 3)
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := startCluster(ctx, cluster); err != nil {
		return err
	}
	f := newFleet(ctx, strings.Join(cluster.Addresses, ","), size.partitions)
	defer f.close()
	if _, err := f.join(size.workers); err != nil {
		return err
	}
	var joins, leaves changes
	for range s.rounds {
		joined, err := f.join(1)
		if err != nil {
			return err
		}
		left, err := f.leave()
		if err != nil {
			return err
		}
		joins, leaves = append(joins, joined), append(leaves, left)
	}
	requests, lookups, err := f.rest(s.rest)
	if err != nil {
		return err
	}
	workerMinutes := float64(size.workers) * s.rest.Minutes()
	fmt.Printf("| %d | %d | %s | %s | %d, %d | %.1f | %.1f |\n", size.workers, size.partitions, joins.times(), leaves.times(),
		joins.mostMoves(), leaves.mostMoves(), float64(requests)/workerMinutes, float64(lookups)/workerMinutes)
	return nil
}

func startCluster(ctx context.Context, cluster *rig.Cluster) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := cluster.StartAll(); err != nil {
		return err
	}
	if err := cluster.Bootstrap(ctx); err != nil {
		return err
	}
	_, err := cluster.WaitHealthy(ctx)
	return err
}

type changes []change

func (all changes) times() string {
	var ms []int64
	for _, c := range all {
		ms = append(ms, c.took.Milliseconds())
	}
	slices.Sort(ms)
	return fmt.Sprintf("%d, %d", ms[len(ms)/2], slices.Max(ms))
}

func (all changes) mostMoves() (most int) {
	for _, c := range all {
		most = max(most, c.moves)
	}
	return most
}
