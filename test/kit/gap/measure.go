package gap

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"syscall"
	"time"
)

// Options of a measurement.
type Options struct {
	Dir     string // for the servers' files
	Clients int
	Times   int // each
	Only    string
	Out     io.Writer
	// Record, if set, gets every figure that CompareByRTT measures.
	Record func(Sample)

	rtt time.Duration // between any two processes
}

// way is a way for a leader to go.
type way struct {
	name   string
	signal syscall.Signal
	window time.Duration // that is looked at, at least
	// begins is how soon the silence begins that counts, the longest one. One that begins later has other causes: a killed leader grants
	// nothing any more once its last answers are read.
	begins time.Duration
}

// calmBefore is for how long the same is measured before, without anything happening.
const calmBefore = time.Second

var ways = []way{
	{name: "killed", signal: syscall.SIGKILL, window: time.Second, begins: 50 * time.Millisecond},
	{name: "frozen", signal: syscall.SIGSTOP, window: 2 * time.Second, begins: 50 * time.Millisecond},
	{name: "stopped", signal: syscall.SIGTERM, window: time.Second, begins: time.Second},
}

// patience bounds each step: what takes longer has failed.
const patience = 30 * time.Second

// result is one leader's end.
type result struct {
	first  time.Duration // from the signal to the first grant after the longest silence
	all    time.Duration // ... until each client has had one
	gap    time.Duration // the longest silence itself
	wait   time.Duration // the longest one that a single client knew
	usual  time.Duration // the longest one before
	phases []Phase
	since  time.Time
}

// Measure starts the servers, makes leaders fail, and prints what clients saw.
func Measure(ctx context.Context, of Subject, o Options) error {
	chosen := slices.DeleteFunc(slices.Clone(ways), func(w way) bool { return o.Only != "" && o.Only != w.name })
	fmt.Fprintf(o.Out, "%s, three members, %d clients, %d times each; milliseconds: median (least to most)\n", of.Name, o.Clients, o.Times)
	return measure(ctx, of, chosen, o, func(w int, all []result) { report(o.Out, chosen[w], all) })
}

// measure passes the results of each of the ways to done, with the way's index.
func measure(ctx context.Context, of Subject, ways []way, o Options, done func(way int, all []result)) error {
	g := &group{of: of, dir: o.Dir}
	defer g.end()
	if err := g.startAll(ctx); err != nil {
		return err
	}
	if _, err := g.leader(ctx); err != nil {
		return err
	}
	l, err := startLoad(ctx, of, o.Clients)
	if err != nil {
		return err
	}
	defer l.end()
	for i, w := range ways {
		w.begins += o.rtt // the last responses are still in flight
		var all []result
		for range o.Times {
			r, err := g.once(ctx, l, w)
			if err != nil {
				return fmt.Errorf("%s, leader %s: %w", of.Name, w.name, err)
			}
			all = append(all, r)
		}
		done(i, all)
	}
	return nil
}

func (g *group) leader(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return g.of.Leader(ctx)
}

// once lets the leader go, waits until all is well again, and brings it back.
func (g *group) once(ctx context.Context, l *load, w way) (r result, err error) {
	leader, err := g.leader(ctx)
	if err != nil {
		return r, err
	}
	calm := time.Now()
	if err := sleep(ctx, calmBefore); err != nil {
		return r, err
	}
	r.since = time.Now()
	if err := g.Signal(leader, w.signal); err != nil {
		return r, err
	}
	for {
		if err := sleep(ctx, w.window/4); err != nil {
			return r, err
		}
		grants, now := l.since(calm), time.Now()
		looked := r.since.Add(w.window)
		if now.After(looked) && !everybody(grants, looked, l.clients).IsZero() { // no wait is still on
			began, ended := silence(grants, r.since, r.since.Add(w.begins))
			r.gap, r.first, r.all = ended.Sub(began), ended.Sub(r.since), everybody(grants, ended, l.clients).Sub(r.since)
			r.wait = longestWait(grants, r.since, looked)
			began, ended = silence(grants, calm, r.since.Add(-calmBefore/20))
			r.usual = ended.Sub(began)
			break
		}
		if now.Sub(r.since) > patience {
			l.mu.Lock()
			defer l.mu.Unlock()
			return r, fmt.Errorf("after %v not every client has had a lock again; the last error was: %w", patience, l.err)
		}
	}
	if g.of.Phases != nil {
		r.phases = g.of.Phases(g.dir, r.since)
	}
	return r, g.bringBack(ctx, leader, w)
}

func (g *group) bringBack(ctx context.Context, member int, w way) error {
	if w.signal == syscall.SIGSTOP {
		return g.Signal(member, syscall.SIGCONT)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := g.Wait(ctx, member); err != nil {
		return err
	}
	return g.Start(member)
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func report(out io.Writer, w way, all []result) {
	line := func(what string, of func(result) time.Duration) {
		if values := values(all, of); len(values) > 0 {
			fmt.Fprintf(out, "  %-44s %s\n", what, spread(values))
		}
	}
	if w.signal == syscall.SIGTERM {
		line("leader stopped: longest gap between grants", func(r result) time.Duration { return r.gap })
		line("    the same without a stop", func(r result) time.Duration { return r.usual })
		line("    longest that one client waited", func(r result) time.Duration { return r.wait })
	} else {
		line("leader "+w.name+": until the first grant", func(r result) time.Duration { return r.first })
		line("    until every client has had one", func(r result) time.Duration { return r.all })
	}
	for i, p := range all[0].phases {
		line("    "+p.Name+" after", func(r result) time.Duration {
			if r.phases[i].At.IsZero() {
				return -1
			}
			return max(0, r.phases[i].At.Sub(r.since))
		})
	}
}

// values returns one figure of each result, except where it is negative, which means not seen.
func values(all []result, of func(result) time.Duration) (seen []time.Duration) {
	for _, r := range all {
		if v := of(r); v >= 0 {
			seen = append(seen, v)
		}
	}
	return seen
}

// spread is the median, the least and the most, in milliseconds.
func spread(values []time.Duration) string {
	slices.Sort(values)
	return fmt.Sprintf("%s (%s to %s)", milliseconds(values[len(values)/2]), milliseconds(values[0]), milliseconds(values[len(values)-1]))
}

func milliseconds(d time.Duration) string {
	return strings.TrimSuffix(fmt.Sprintf("%.1f", float64(d)/float64(time.Millisecond)), ".0")
}
