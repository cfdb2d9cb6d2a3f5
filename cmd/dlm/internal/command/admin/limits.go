package admin

import (
	"context"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/reflect/protoreflect"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// limit is one field of the cluster's limits, under its command-line name.
type limit struct {
	field protoreflect.FieldDescriptor
	name  string // the field's name, with dashes and without "_nanos"
	unit  string // "duration", "bytes", "ppm" or "count"
}

// limitDescriptions says what each limit bounds.
var limitDescriptions = map[string]string{
	"sessions":          "open sessions",
	"locks":             "locks that are held, waited for or in lock-delay",
	"holds-per-session": "locks that one session may hold",
	"waiters-per-lock":  "length of one lock's queue",
	"window":            "unanswered requests of one session; below 32, HTTP may offer a number twice",
	"name-bytes":        "length of a lock's or a file's name",
	"value-bytes":       "length of the value that a holder shows",
	"text-bytes":        "length of a session's label or of a revoke's reason",
	"append-bytes":      "data of one append",
	"files":             "files",
	"file-bytes":        "length of one file",
	"default-ttl":       "TTL of a session that asks for none",
	"min-ttl":           "shortest TTL",
	"max-ttl":           "longest TTL",
	"max-wait":          "longest wait timeout",
	"max-hold-limit":    "longest hold limit",
	"max-lock-delay":    "longest lock-delay",
	"drift-ppm":         "how far the rates of two clocks may differ, in millionths",
}

// allLimits returns the limits in the order of their protobuf fields.
func allLimits() []limit {
	fields := (&dlmv1.Limits{}).ProtoReflect().Descriptor().Fields()
	limits := make([]limit, fields.Len())
	for i := range limits {
		field := fields.Get(i)
		l := limit{field: field, name: string(field.Name()), unit: "count"}
		switch {
		case strings.HasSuffix(l.name, "_nanos"):
			l.name, l.unit = strings.TrimSuffix(l.name, "_nanos"), "duration"
		case strings.HasSuffix(l.name, "_bytes"):
			l.unit = "bytes"
		case strings.HasSuffix(l.name, "_ppm"):
			l.unit = "ppm"
		}
		l.name = strings.ReplaceAll(l.name, "_", "-")
		limits[i] = l
	}
	return limits
}

func (l limit) parse(text string) (uint64, error) {
	switch l.unit {
	case "duration":
		d, err := human.ParseDuration(text)
		return uint64(d), err
	case "bytes":
		return human.ParseBytes(text)
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("must be a non-negative integer")
	}
	return n, nil
}

func (l limit) text(v uint64) string {
	switch {
	case l.unit == "duration" && v <= math.MaxInt64:
		return human.Duration(time.Duration(v))
	case l.unit == "bytes":
		return human.Bytes(v)
	}
	return strconv.FormatUint(v, 10)
}

// LimitView is one limit as printed. Value is in nanoseconds for a duration.
type LimitView struct {
	Limit string `json:"limit" doc:"limit name"`
	Value uint64 `json:"value" doc:"value in nanoseconds, bytes, parts per million or items"`
	Unit  string `json:"unit" doc:"duration, bytes, ppm or count"`
	Text  string `json:"text" doc:"the value in the syntax of dlm limits set"`
	About string `json:"about" doc:"what the limit applies to"`
}

func NewLimits(g *cli.Globals) *cobra.Command {
	var out output.Format
	cmd := &cobra.Command{
		Use:   "limits",
		Short: "Show the cluster's limits",
		Long: `Shows the cluster-wide limits. Change a limit with 'dlm limits set'.

A request that would exceed a limit fails with exit code 75, or with 2 if the request itself is too large.`,
		Example: `  dlm limits
  dlm limits -o json
  dlm limits set default-ttl 45s`,
		Args:              cmdline.NoArguments,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(*cobra.Command, []string) error {
			return g.Call(func(ctx context.Context, c *client.Client) error {
				st, err := c.Status(ctx)
				if err != nil {
					return err
				}
				views := viewLimits(st.GetLimits())
				return out.Print(views, func(w io.Writer) {
					output.Line(w, "LIMIT", "VALUE", "WHAT IT BOUNDS")
					for _, v := range views {
						output.Line(w, v.Limit, v.Text, v.About)
					}
				})
			})
		},
	}
	out.Add(cmd)
	cmd.AddCommand(newLimitsSet(g))
	return cmd
}

func viewLimits(m *dlmv1.Limits) []LimitView {
	var views []LimitView
	for _, l := range allLimits() {
		v := m.ProtoReflect().Get(l.field).Uint()
		views = append(views, LimitView{l.name, v, l.unit, l.text(v), limitDescriptions[l.name]})
	}
	return views
}

func limitNames() (names []string) {
	for _, l := range allLimits() {
		names = append(names, l.name)
	}
	return names
}

func newLimitsSet(g *cli.Globals) *cobra.Command {
	return &cobra.Command{
		Use:   "set LIMIT VALUE",
		Short: "Change one of the cluster's limits",
		Long: `Changes one limit for the whole cluster, effective immediately. Write durations as 30s, 5m, 1h30m
or 7d, and sizes as 65536, 64KiB, 16MiB or 1GiB.

Lowering a limit does not affect existing sessions, locks or files.`,
		Example: `  dlm limits set default-ttl 45s
  dlm limits set append-bytes 512KiB`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return fmt.Errorf("limits set: expected a limit and its value; usage: dlm limits %s", cmd.Use)
			}
			return nil
		},
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]cobra.Completion, cobra.ShellCompDirective) {
			return limitNames(), cobra.ShellCompDirectiveNoFileComp // lazily: protobuf reflection is slow
		},
		RunE: func(_ *cobra.Command, args []string) error {
			for _, l := range allLimits() {
				if l.name == args[0] {
					return setLimit(g, l, args[1])
				}
			}
			return exit.Usagef("unknown limit %q; the limits are %s", args[0], strings.Join(limitNames(), ", "))
		},
	}
}

func setLimit(g *cli.Globals, l limit, text string) error {
	v, err := l.parse(text)
	if err == nil && v == 0 {
		err = fmt.Errorf("must not be 0")
	}
	if err != nil {
		return exit.Usagef("%s %q: %w", l.name, text, err)
	}
	change := &dlmv1.Limits{}
	change.ProtoReflect().Set(l.field, protoreflect.ValueOfUint64(v))
	err = g.Call(func(ctx context.Context, c *client.Client) error { return c.SetLimits(ctx, change) })
	if err == nil {
		g.Notef("%s is now %s for the whole cluster", l.name, l.text(v))
	}
	return err
}
