package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/loadgen"
)

func New(g *cli.Globals) *cobra.Command {
	var out output.Format
	var beside string
	o := loadgen.DefaultOptions()
	var what strings.Builder
	var names []string
	for _, w := range loadgen.Workloads() {
		names = append(names, w.Name)
		fmt.Fprintf(&what, "  %-11s %s\n", w.Name, w.What)
	}
	cmd := &cobra.Command{
		Use:   "bench [WORKLOAD]",
		Short: "Run a benchmark against a server",
		Long: `Generates load through the client library and reports throughput and latency. WORKLOAD is one
of ` + strings.Join(names, ", ") + `.

The server runs normally: it syncs writes before responding, tracks sessions and detects duplicates.

Without --rate, each worker starts an operation when its previous one completes (closed loop). With
--rate, operations follow a fixed schedule and latency is measured from the scheduled start, so stalls
show up in the results.

Workloads (default pairs):
` + what.String() + `
Each figure is the median over the runs. Use an otherwise idle machine, and compare only results
measured side by side. With -o json, prints the options, every run and the medians.`,
		Example: `  dlm bench pairs --workers 1024
  dlm bench handoff --workers 8 -o json
  dlm bench pairs --workers 512 --rate 20000 --deadline 1s \
    --admin 127.0.0.1:50052
  dlm bench held --locks 100000
  dlm bench keepalives --sessions 100000 --connections 100 --duration 30s \
    --admin 127.0.0.1:50052`,
		Args:              cmdline.Arguments(0, 1),
		ValidArgsFunction: completeWorkload,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Server = g.Server
			var err error
			o.Client, err = g.Credentials.Options()
			if err != nil {
				return err
			}
			if len(args) == 1 {
				o.Workload = args[0]
			}
			if err := o.Validate(); err != nil {
				return &exit.Error{Code: exit.Usage, Err: err}
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt)
			defer stop()
			if beside != "" {
				return compareServers(ctx, o, beside, out, os.Stdout)
			}
			return benchmark(ctx, g, o, out, os.Stdout)
		},
	}
	out.Add(cmd)
	f := cmd.Flags()
	f.SortFlags = false
	f.IntVar(&o.Workers, "workers", o.Workers, "number of concurrent operations")
	f.IntVar(&o.Sessions, "sessions", o.Sessions,
		"number of sessions (0 = one per connection, or one per worker if they contend for one lock)")
	f.IntVar(&o.Connections, "connections", o.Connections, "number of connections")
	f.Float64Var(&o.Rate, "rate", o.Rate, "operations to start per second (0 = closed loop)")
	f.DurationVar(&o.Deadline, "deadline", o.Deadline, "timeout of each operation (0 = none)")
	f.DurationVar(&o.Duration, "duration", o.Duration, "measured duration of each run")
	f.DurationVar(&o.Warmup, "warmup", o.Warmup, "unmeasured warm-up before each run")
	f.IntVar(&o.Runs, "runs", o.Runs, "number of runs")
	f.IntVar(&o.Locks, "locks", o.Locks, "number of locks that the workload 'held' acquires")
	f.IntVar(&o.Bytes, "bytes", o.Bytes, "size of each append in bytes")
	f.DurationVar(&o.TTL, "ttl", o.TTL, "session TTL (0 = the server's default)")
	f.StringVar(&o.Admin, "admin", o.Admin, "the server's --admin address, for reading its CPU time")
	f.StringVar(&beside, "beside", "", "compare with the plaintext server at this `address`, alternating runs")
	return cmd
}

func completeWorkload(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var names []string
	for _, w := range loadgen.Workloads() {
		if len(args) == 0 {
			names = append(names, w.Name+"\t"+w.What)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

func benchmark(ctx context.Context, g *cli.Globals, o loadgen.Options, out output.Format, w io.Writer) error {
	// Probe first, so that an unreachable server is reported as an error instead of a measurement.
	probe := func(ctx context.Context, c *client.Client) error {
		_, err := c.Status(ctx)
		return err
	}
	if err := g.Call(probe); err != nil {
		return err
	}
	var table *tabwriter.Writer
	if out == "table" {
		table = tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
		fmt.Fprintln(table, "run\tops\tops/s\tp50 µs\tp99 µs\tp99.9 µs\tmax µs\tserver µs/op\tclient µs/op\terrors\t")
	}
	n := 0
	report, err := loadgen.Load(ctx, o, func(r loadgen.Run) {
		n++
		if table != nil {
			benchRow(table, fmt.Sprint(n), r)
		}
	})
	if err != nil {
		return err
	}
	if table == nil {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		return e.Encode(report)
	}
	benchRow(table, "median", report.Median)
	if err := table.Flush(); err != nil {
		return err
	}
	m := report.Median
	if m.Alive > 0 {
		fmt.Fprintf(w, "%s: %d sessions kept alive over %d connections, in %d runs of %v",
			o.Workload, m.Alive, o.Connections, o.Runs, o.Duration)
	} else {
		fmt.Fprintf(w, "%s: %.0f ops/s (%.0f to %.0f in %d runs of %v)",
			o.Workload, m.Rate, report.LeastRate, report.MostRate, o.Runs, o.Duration)
	}
	if m.OwnerChanges > 0 {
		fmt.Fprintf(w, ", %.0f owner changes/s", m.OwnerChanges)
	}
	if o.Admin != "" {
		fmt.Fprintf(w, ", server on %.2f cores", m.ServerCores)
	}
	fmt.Fprintf(w, ", client on %.2f cores\n", m.ClientCores)
	if len(m.Errors) > 0 {
		return errors.New("some operations failed: " + failures(m.Errors))
	}
	return nil
}

func benchRow(w io.Writer, name string, r loadgen.Run) {
	var failed uint64
	for _, n := range r.Errors {
		failed += n
	}
	cpu := func(micros float64) string {
		if micros == 0 {
			return "-"
		}
		return fmt.Sprintf("%.1f", micros)
	}
	if r.Operations == 0 && failed == 0 && r.Alive > 0 {
		fmt.Fprintln(w, name+strings.Repeat("\t-", 8)+"\t0\t")
		return
	}
	fmt.Fprintf(w, "%s\t%d\t%.0f\t%.0f\t%.0f\t%.0f\t%.0f\t%s\t%s\t%d\t\n", name, r.Operations, r.Rate,
		r.Latency.P50, r.Latency.P99, r.Latency.P999, r.Latency.Max, cpu(r.ServerCPU), cpu(r.ClientCPU), failed)
}

func failures(by map[string]uint64) string {
	var all []string
	for why, n := range by {
		all = append(all, fmt.Sprintf("%s %d", why, n))
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}
