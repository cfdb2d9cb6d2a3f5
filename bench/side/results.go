package side

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"dlm/loadgen"
)

// Results are the cells of one comparison: every peer under every workload in every round.
type Results struct {
	Began    time.Time  `json:"began"`
	Took     string     `json:"took"`
	Machine  Machine    `json:"machine"`
	Settings Settings   `json:"settings"`
	Services []About    `json:"services"`
	Peers    []About    `json:"peers"`
	Skipped  []Skipped  `json:"skipped,omitempty"`
	Syncs    []float64  `json:"sync_micros_by_round"` // median time to write and sync 4 KiB in place
	Rows     []RowAbout `json:"workloads"`
	Cells    []Cell     `json:"cells"`
}

// Settings of a run.
type Settings struct {
	Rounds  int     `json:"rounds"`
	Seconds float64 `json:"seconds_a_cell"`
	Warmup  float64 `json:"warmup_seconds"`
	Locks   int     `json:"locks_held"`
	// Warming is how long each JVM was under load before the first round.
	Warming float64 `json:"warming_seconds,omitempty"`
}

// About is a service or a peer in words.
type About struct {
	Name    string `json:"name"`
	Title   string `json:"title,omitempty"`
	How     string `json:"how"`
	Version string `json:"version,omitempty"`
}

// Skipped is a peer that was not measured.
type Skipped struct {
	Peer string `json:"peer"`
	Why  string `json:"why"`
}

// RowAbout is a workload in words.
type RowAbout struct {
	Name string `json:"name"`
	What string `json:"what"`
}

// Cell is one peer under one workload in one round.
type Cell struct {
	Round    int    `json:"round"`
	Workload string `json:"workload"`
	Peer     string `json:"peer"`
	// Asked is the rate that was asked for; 0 = as fast as it goes.
	Asked float64 `json:"asked_operations_per_second,omitempty"`
	// Others is how many cores were busy with what is neither the server nor the load generator, the kernel's own work
	// included.
	Others float64 `json:"others_cores"`
	// Compiling is the share of the time for which a Java client's JIT compiler was at work.
	Compiling float64 `json:"compiling_share,omitempty"`
	// Failed is why there are no figures.
	Failed string      `json:"failed,omitempty"`
	Run    loadgen.Run `json:"run"`
}

// Save writes results, or anything else, as JSON. Results are published, so the paths in quoted logs become
// relative to the working directory.
func Save(path string, v any) error {
	b, err := json.MarshalIndent(v, "", " ")
	if err != nil {
		return err
	}
	if dir, err := os.Getwd(); err == nil && dir != "/" {
		b = bytes.ReplaceAll(b, []byte(dir+"/"), nil)
	}
	return os.WriteFile(path, append(b, '\n'), 0o644)
}

// Load reads what Save wrote.
func Load(path string, v any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// subset returns the results of some workloads, with the peers that took part in them.
func (r *Results) subset(workloads []string) *Results {
	s := *r
	s.Rows = slices.DeleteFunc(slices.Clone(r.Rows), func(w RowAbout) bool { return !slices.Contains(workloads, w.Name) })
	s.Cells = slices.DeleteFunc(slices.Clone(r.Cells), func(c Cell) bool { return !slices.Contains(workloads, c.Workload) })
	s.Peers = slices.DeleteFunc(slices.Clone(r.Peers), func(p About) bool {
		return !slices.ContainsFunc(s.Cells, func(c Cell) bool { return c.Peer == p.Name })
	})
	return &s
}

// usable leaves out the Redis client that delays each release until its next command. No application
// could use it, so the manual does not show it.
func (r *Results) usable() *Results {
	s := *r
	s.Peers = r.without("redis-next")
	return &s
}

// metric is a figure of a cell.
type metric func(loadgen.Run) float64

func rate(r loadgen.Run) float64      { return r.Rate }
func changes(r loadgen.Run) float64   { return r.OwnerChanges }
func serverCPU(r loadgen.Run) float64 { return r.ServerCPU }
func clientCPU(r loadgen.Run) float64 { return r.ClientCPU }
func p50(r loadgen.Run) float64       { return r.Latency.P50 }
func p99(r loadgen.Run) float64       { return r.Latency.P99 }

// Spread is a figure over the rounds.
type Spread struct{ Median, Least, Most float64 }

func (s Spread) wholeNumbers() string {
	return fmt.Sprintf("%s (%s to %s)", whole(s.Median), whole(s.Least), whole(s.Most))
}

func spread(all []float64) (Spread, bool) {
	if len(all) == 0 {
		return Spread{}, false
	}
	s := slices.Sorted(slices.Values(all))
	m := s[len(s)/2]
	if len(s)%2 == 0 {
		m = (s[len(s)/2-1] + m) / 2
	}
	return Spread{m, s[0], s[len(s)-1]}, true
}

// by is a figure in each round that has it.
func (r *Results) by(workload, peer string, of metric) map[int]float64 {
	found := map[int]float64{}
	for _, c := range r.Cells {
		if c.Workload == workload && c.Peer == peer && c.Failed == "" && c.Run.Operations > 0 {
			found[c.Round] = of(c.Run)
		}
	}
	return found
}

// Of is a figure's spread; false if it was not measured.
func (r *Results) Of(workload, peer string, of metric) (Spread, bool) {
	return spread(values(r.by(workload, peer, of)))
}

// Ratio is ours divided by theirs, round by round.
func (r *Results) Ratio(workload, ours, theirs string, of metric) (Spread, bool) {
	a, b := r.by(workload, ours, of), r.by(workload, theirs, of)
	var all []float64
	for round, x := range a {
		if y := b[round]; y > 0 {
			all = append(all, x/y)
		}
	}
	return spread(all)
}

func values(m map[int]float64) (all []float64) {
	for _, x := range m {
		all = append(all, x)
	}
	return all
}

// noise is how many cores others may use before it has to be said.
const noise = 0.15

// Others is the spread of what other processes used meanwhile, in cores.
func (r *Results) Others() Spread {
	var all []float64
	for _, c := range r.Cells {
		all = append(all, c.Others)
	}
	s, _ := spread(all)
	return s
}

// Noisy says so if the machine had other things to do.
func (r *Results) Noisy() string {
	if s := r.Others(); s.Median > noise {
		return fmt.Sprintf("The machine was not quiet: others used %.2f of its cores (median of the cells, at most %.2f). Trust ratios only, and these little.", s.Median, s.Most)
	}
	return ""
}

// failures counts what went wrong for a peer under a workload, over all rounds.
func (r *Results) failures(workload, peer string) (n uint64, why string) {
	for _, c := range r.Cells {
		if c.Workload != workload || c.Peer != peer {
			continue
		}
		if c.Failed != "" {
			n, why = n+1, c.Failed
		}
		for _, w := range sortedKeys(c.Run.Errors) {
			n, why = n+c.Run.Errors[w], w
		}
	}
	return n, why
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) (keys []K) {
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}
