package fleet

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"
)

// pauseTime is long enough for clients to doubt the leader, and too short for an election.
const pauseTime = 400 * time.Millisecond

// measurement takes one cluster and one fleet through all events.
type measurement struct {
	Result
	cluster *Cluster
	dir     string
	fleet   fleet
	leader  int // when it was last asked for
}

// event is something that happens to the fleet.
type event struct {
	name   string
	happen func(context.Context) (report string, err error)
	watch  time.Duration // for how long the effects are counted afterwards
	own    int           // connections that the event itself opens
	cores  float64       // the servers' CPU limit meanwhile; 0 for none
}

// longerThanTTL is a time in which holders that are starved lose their locks.
func (m *measurement) longerThanTTL() time.Duration { return m.TTL * 3 / 2 }

func (m *measurement) run(ctx context.Context) (err error) {
	m.leader, err = m.findLeader(ctx)
	if err != nil {
		return err
	}
	empty, err := m.usages()
	if err != nil {
		return err
	}
	fmt.Printf("%d clients, TTL %v, TLS %t\n", m.Clients, m.TTL, m.TLS)
	if err := m.observe(ctx, event{name: "start", happen: m.start, watch: m.TTL * 2 / 5}); err != nil {
		return err
	}
	if m.Cores > 0 {
		fmt.Printf("each server is limited to %g cores\n", m.Cores)
	} else if err := m.costs(ctx, empty); err != nil {
		return err
	}
	for _, e := range m.events() {
		e.cores = m.Cores
		if err := m.observe(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// events returns what the settings ask for once all clients hold their locks.
func (m *measurement) events() []event {
	kill := event{name: "kill", happen: m.kill, watch: m.longerThanTTL()}
	switch {
	case m.Crowd > 0:
		return []event{{name: "crowd", happen: m.connectCrowd, watch: m.TTL, own: m.Crowd}}
	case m.Newcomers > 0:
		return []event{{name: "newcomers", happen: m.admitNewcomers, watch: m.TTL}}
	case m.Event == "none" && m.Cores > 0: // a control, which lasts as long as the longest event
		return []event{{name: "control", happen: noFailure, watch: m.longerThanTTL() + m.TTL}}
	case m.Event == "none":
		return nil
	case m.Event == "freeze":
		return []event{{name: "freeze", happen: m.freeze, watch: m.longerThanTTL()}}
	case m.Event == "kill" || m.Cores > 0: // the limit's signals would end a pause
		return []event{kill}
	}
	return []event{{name: "pause", happen: m.pause, watch: m.TTL}, kill}
}

func (m *measurement) findLeader(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return m.cluster.Leader(ctx)
}

// observe makes an event happen, watches its effects, and prints a line.
func (m *measurement) observe(ctx context.Context, e event) (err error) {
	m.leader, err = m.findLeader(ctx)
	if err != nil {
		return err
	}
	if e.cores > 0 {
		defer limitCPU(ctx, e.cores, m.limitedPids())()
	}
	lost := m.fleet.lost.Load()
	before, err := connectionsOpened()
	if err != nil {
		return err
	}
	report, err := e.happen(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", e.name, err)
	}
	if err := sleep(ctx, e.watch); err != nil {
		return err
	}
	after, err := connectionsOpened()
	if err != nil {
		return err
	}
	m.Connections = after - before - e.own
	fmt.Printf("%-9s %s; %d locks lost; %d connections opened, %.2f per client\n",
		e.name+":", report, m.fleet.lost.Load()-lost, m.Connections, float64(m.Connections)/float64(m.Clients))
	return nil
}

func (m *measurement) start(ctx context.Context) (string, error) {
	began := time.Now()
	err := m.fleet.start(ctx, m.cluster, m.Clients, m.TTL)
	return fmt.Sprintf("all hold after %.1f s", time.Since(began).Seconds()), err
}

func noFailure(context.Context) (string, error) { return "nothing fails", nil }

func (m *measurement) pause(ctx context.Context) (string, error) {
	err := errors.Join(m.cluster.Signal(m.leader, syscall.SIGSTOP), sleep(ctx, pauseTime), m.cluster.Signal(m.leader, syscall.SIGCONT))
	return fmt.Sprint("the leader stops for ", pauseTime), err
}

func (m *measurement) freeze(context.Context) (string, error) {
	return "the leader gets SIGSTOP", m.cluster.Signal(m.leader, syscall.SIGSTOP)
}

func (m *measurement) kill(context.Context) (string, error) {
	return "the leader gets SIGKILL", m.cluster.Kill(m.leader)
}

func (m *measurement) connectCrowd(ctx context.Context) (string, error) {
	probe, err := m.fleet.add(ctx, m.cluster, "beside-the-crowd", time.Minute)
	if err != nil {
		return "", err
	}
	release, err := prepareCrowd(ctx, m.cluster.Addresses[m.leader], m.dir)
	if err != nil {
		return "", err
	}
	during, end := context.WithCancel(ctx)
	slowest := make(chan time.Duration)
	go func() { slowest <- slowestWrite(during, probe) }()
	report, err := release()
	end()
	report = fmt.Sprintf("%d connect, %s; slowest write %d ms", m.Crowd, report, (<-slowest).Milliseconds())
	if err != nil {
		return "", err
	}
	leader, err := m.findLeader(ctx)
	if leader != m.leader {
		report += "; the leader changed"
	}
	return report, err
}

// costs records and prints what the fleet adds to each member's usage while it only renews.
func (m *measurement) costs(ctx context.Context, empty []usage) error {
	before, err := m.usages()
	began := time.Now()
	if err := errors.Join(err, sleep(ctx, m.TTL)); err != nil {
		return err
	}
	after, err := m.usages()
	for member, u := range after {
		role, n := "follower:", float64(m.Clients)
		if member == m.leader {
			role = "leader:"
		}
		cores := (u.cpu - before[member].cpu).Seconds() / time.Since(began).Seconds()
		c := Cost{
			Leader:      member == m.leader,
			KiB:         float64(u.resident-empty[member].resident) / 1024 / n,
			CPU:         cores * 1e6 / n,
			Descriptors: float64(u.descriptors-empty[member].descriptors) / n,
		}
		m.Costs = append(m.Costs, c)
		fmt.Printf("%-9s %d MiB, %.2f cores; each client adds %.1f KiB, %.1f µs of CPU a second, %.2f descriptors\n",
			role, u.resident>>20, cores, c.KiB, c.CPU, c.Descriptors)
	}
	return err
}

func (m *measurement) usages() (all []usage, err error) {
	for member := range m.cluster.Addresses {
		u, err := usageOf(m.cluster.Server(member).Pid())
		if err != nil {
			return nil, err
		}
		all = append(all, u)
	}
	return all, nil
}

// limitedPids leaves out a leader that is to freeze, because the limit's signals would resume it.
func (m *measurement) limitedPids() (all []int) {
	for member := range m.cluster.Addresses {
		if m.Event != "freeze" || member != m.leader {
			all = append(all, m.cluster.Server(member).Pid())
		}
	}
	return all
}
