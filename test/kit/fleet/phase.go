package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Phase is what happened during an event and the watch after it.
type Phase struct {
	Name        string        `json:"name"`
	Took        time.Duration `json:"took_nanos"`
	Lost        int64         `json:"locks_lost"`
	Connections int           `json:"connections_opened"`
	// Stall is the longest time that a generator took to answer a poll. No server has a part in it.
	// A renewal waits that long several times: for its timer, to be sent, and to be read.
	Stall      time.Duration `json:"generator_stall_nanos"`
	Generators []Scheduling  `json:"generators"`
	Members    []Scheduling  `json:"members"` // those that ran until the end
}

// reading has the counters whose differences make a Phase.
type reading struct {
	at          time.Time
	tally       tally
	connections int
	scheduling  map[int]Scheduling // by process ID
}

func (m *measurement) read() (reading, error) {
	m.fleet.refresh()
	t, tallyErr := m.fleet.tally()
	connections, err := connectionsOpened()
	r := reading{time.Now(), t, connections, map[int]Scheduling{}}
	for _, pid := range append(m.memberPids(), m.fleet.pids()...) {
		r.scheduling[pid] = schedulingOf(pid)
	}
	return r, errors.Join(tallyErr, err)
}

func (r reading) schedulingSince(before reading, pids []int) (all []Scheduling) {
	for _, pid := range pids {
		from, to := before.scheduling[pid], r.scheduling[pid]
		all = append(all, Scheduling{to.Ran - from.Ran, to.Waited - from.Waited})
	}
	return all
}

// observe makes an event happen, watches its effects, and records a Phase, even if the event fails.
func (m *measurement) observe(ctx context.Context, e event) error {
	if e.cores > 0 {
		defer limitCPU(ctx, e.cores, m.limitedPids())()
	}
	before, err := m.read()
	if err != nil {
		return err
	}
	m.countLateLosses(before.tally)
	m.fleet.resetStalls()
	m.logs.reset()
	report, failure := e.happen(ctx)
	if failure == nil {
		failure = sleep(ctx, e.watch)
	}
	after, err := m.read()
	p := Phase{
		Name:        e.name,
		Took:        after.at.Sub(before.at),
		Lost:        after.tally.Lost - before.tally.Lost,
		Connections: max(0, after.connections-before.connections-e.own),
		Stall:       m.fleet.longestStall(),
		Generators:  after.schedulingSince(before, m.fleet.pids()),
		Members:     after.schedulingSince(before, m.memberPids()),
	}
	m.Phases = append(m.Phases, p)
	m.Lost, m.FirstError = after.tally.Lost, after.tally.FirstError
	if e.name != Steady {
		m.Connections = p.Connections
	}
	p.print(report, m.Clients)
	elected := e.name == Starting && m.Start.Counters != nil && m.Start.Counters.Terms > 0
	if p.Lost > 0 || failure != nil || elected {
		m.logs.print()
	}
	return cmp.Or(failure, err)
}

// countLateLosses adds the locks that were lost between two phases to the earlier one.
func (m *measurement) countLateLosses(t tally) {
	if late := t.Lost - m.Lost; late > 0 {
		fmt.Printf("%9s %d more locks lost afterwards\n", "", late)
		m.Phases[len(m.Phases)-1].Lost += late
		m.Lost = t.Lost
	}
}

func (p Phase) print(report string, clients int) {
	fmt.Printf("%-9s %s; %d locks lost; %d connections opened, %.2f per client\n",
		p.Name+":", report, p.Lost, p.Connections, float64(p.Connections)/float64(clients))
	fmt.Printf("%9s %.0f s; longest stall of a generator %d ms; s on a core/waiting for one: generators %s, members %s\n",
		"", p.Took.Seconds(), p.Stall.Milliseconds(), formatScheduling(p.Generators), formatScheduling(p.Members))
}

func formatScheduling(all []Scheduling) string {
	var each []string
	for _, s := range all {
		each = append(each, fmt.Sprintf("%.1f/%.1f", s.Ran.Seconds(), s.Waited.Seconds()))
	}
	return strings.Join(each, " ")
}
