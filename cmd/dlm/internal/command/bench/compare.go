package bench

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"text/tabwriter"

	"dlm/cmd/dlm/internal/view/output"
	"dlm/loadgen"
)

// comparisonReport is what 'dlm bench --beside' prints as JSON.
type comparisonReport struct {
	Server loadgen.Report `json:"server"`
	Beside loadgen.Report `json:"beside"`
}

// compareServers alternates runs against the server and against the plaintext server at beside.
func compareServers(ctx context.Context, o loadgen.Options, beside string, out output.Format, w io.Writer) error {
	plain := o
	plain.Server, plain.Client, plain.Admin, o.Admin = beside, nil, "", ""
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	if out == "table" {
		fmt.Fprintln(table,
			"server\tops\tops/s\tp50 µs\tp99 µs\tp99.9 µs\tmax µs\tserver µs/op\tclient µs/op\terrors\t")
	}
	names := []string{o.Server, beside}
	reports, err := loadgen.Turns(ctx, []loadgen.Options{o, plain}, func(server int, r loadgen.Run) {
		if out == "table" {
			benchRow(table, names[server], r)
		}
	})
	if err != nil {
		return err
	}
	one, other := reports[0].Median, reports[1].Median
	if out != "table" {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		err = e.Encode(comparisonReport{reports[0], reports[1]})
	} else if err = table.Flush(); err == nil && other.Rate > 0 {
		_, err = fmt.Fprintf(w,
			"%s, %d workers, median of %d runs each: %.0f ops/s against %.0f for --beside (ratio %.2f); p50 %.0f "+
				"µs against %.0f; client CPU %.1f µs/op against %.1f\n",
			o.Workload, o.Workers, o.Runs, one.Rate, other.Rate, one.Rate/other.Rate, one.Latency.P50,
			other.Latency.P50, one.ClientCPU, other.ClientCPU)
	}
	if failed := len(one.Errors) + len(other.Errors); err == nil && failed > 0 {
		return errors.New("some operations failed: " + failures(one.Errors) + " " + failures(other.Errors))
	}
	return err
}
