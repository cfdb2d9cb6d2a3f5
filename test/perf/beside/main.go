// Beside measures what a call costs the Go client: alone, and beside 10,000 holds or waiters of the same
// client.
//
//	beside -server bin/server
//
// The shapes take turns in each round. For each call it prints the medians of the CPU time, of its ratio to
// the shape "alone", and of the 99th percentile of the latency. The server is a process on this machine's
// loopback, and ends with this program. It must also compile in the last release, for `make regressions`.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"dlm/test/kit/rig"
)

func main() {
	server := flag.String("server", "bin/server", "program of the server")
	rounds := flag.Int("rounds", 5, "how often each shape is measured")
	flag.Parse()
	if *rounds < 1 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "beside: rounds must be at least 1, and there are no arguments")
		os.Exit(2)
	}
	if err := run(*server, *rounds); err != nil {
		fmt.Fprintln(os.Stderr, "beside:", err)
		os.Exit(1)
	}
}

func run(program string, rounds int) error {
	results := make([][][]cost, len(shapes)) // by shape, round and call
	for range rounds {
		for i, s := range shapes {
			costs, err := measureOnNewServer(program, s)
			if err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
			results[i] = append(results[i], costs)
		}
	}
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "call\tbeside\tCPU µs\tto alone\tp99 µs")
	for k, c := range calls {
		for i, s := range shapes {
			fmt.Fprintf(table, "%s\t%s\t%s\n", c.name, s.name, summary(results[i], results[0], k))
		}
	}
	return table.Flush()
}

func measureOnNewServer(program string, s shape) ([]cost, error) {
	dir, err := os.MkdirTemp("", "beside-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	server, err := rig.StartServer(program, dir)
	if err != nil {
		return nil, err
	}
	defer server.Kill()
	ctx, cancel := context.WithTimeoutCause(context.Background(), 5*time.Minute, errors.New("out of time"))
	defer cancel()
	serving, err := server.Ready(ctx)
	if err != nil {
		return nil, err
	}
	return s.measure(ctx, serving.Address)
}

// summary returns the columns of one call in one shape.
func summary(rounds, alone [][]cost, call int) string {
	var cpu, ratio, p99 []float64
	for i, costs := range rounds {
		c := costs[call]
		if c.blocked {
			return "blocked\t-\t-"
		}
		cpu, p99 = append(cpu, c.cpu.Seconds()*1e6), append(p99, c.p99.Seconds()*1e6)
		ratio = append(ratio, c.cpu.Seconds()/alone[i][call].cpu.Seconds())
	}
	return fmt.Sprintf("%.0f\t%.2f\t%.0f", median(cpu), median(ratio), median(p99))
}

func median(values []float64) float64 {
	slices.Sort(values)
	return values[len(values)/2]
}
