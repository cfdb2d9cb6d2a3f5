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

// The names of the phases of -event freeze,kill.
const (
	Starting = "start"
	Steady   = "steady"
	Freeze   = "freeze"
	Resume   = "resume"
	Kill     = "kill"
)

// FreezeAndKill is the Settings.Event in which a leader freezes and resumes, and the next is killed.
const FreezeAndKill = Freeze + "," + Kill

// measurement takes one cluster and one fleet through all events.
type measurement struct {
	Result
	cluster *Cluster
	dir     string
	shares  []share
	fleet   fleet
	logs    logSummary
	empty   []usage // of each member, before the fleet
	leader  int     // when it was last asked for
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

// prepare waits for the empty cluster.
func (m *measurement) prepare(ctx context.Context) (err error) {
	if m.cluster.Form != nil {
		if err := m.cluster.Form(ctx); err != nil {
			return err
		}
	}
	if _, err := m.findLeader(ctx); err != nil {
		return err
	}
	m.empty, err = m.usages()
	return err
}

func (m *measurement) run(ctx context.Context) (err error) {
	fmt.Printf("%d clients, TTL %v, TLS %t\n", m.Clients, m.TTL, m.TLS)
	all := []event{{name: Starting, happen: m.start}}
	if m.Cores > 0 {
		fmt.Printf("after the start, each server is limited to %g cores\n", m.Cores)
	} else {
		all = append(all, event{name: Steady, happen: m.renew})
	}
	for _, e := range m.events() {
		e.cores = m.Cores
		all = append(all, e)
	}
	for _, e := range all {
		if e.name != Resume { // that is for the former leader
			if m.leader, err = m.findLeader(ctx); err != nil {
				last, readErr := m.read()
				m.countLateLosses(last.tally)
				return fmt.Errorf("before %s: %w", e.name, errors.Join(err, readErr))
			}
		}
		if err := m.observe(ctx, e); err != nil {
			return fmt.Errorf("%s: %w", e.name, err)
		}
	}
	return nil
}

// events returns what the settings ask for once all clients hold their locks.
func (m *measurement) events() []event {
	freeze := event{name: Freeze, happen: m.freeze, watch: m.longerThanTTL()}
	kill := event{name: Kill, happen: m.kill, watch: m.longerThanTTL()}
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
		return []event{freeze}
	case m.Event == FreezeAndKill:
		return []event{freeze, {name: Resume, happen: m.resume}, kill}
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

// renew measures the costs, and does so again if an election has made the clients reconnect meanwhile.
func (m *measurement) renew(ctx context.Context) (string, error) {
	const retries = 2
	err := m.costs(ctx, m.empty)
	for i := 0; i < retries && err == nil && !m.CostsCoverFleet(); i++ {
		m.Costs = nil
		err = m.settle(ctx, 0)
		if err == nil {
			err = m.costs(ctx, m.empty)
		}
	}
	return "the clients only renew", err
}

func noFailure(context.Context) (string, error) { return "nothing fails", nil }

func (m *measurement) pause(ctx context.Context) (string, error) {
	err := errors.Join(m.cluster.Signal(m.leader, syscall.SIGSTOP), sleep(ctx, pauseTime), m.cluster.Signal(m.leader, syscall.SIGCONT))
	return fmt.Sprint("the leader stops for ", pauseTime), err
}

func (m *measurement) freeze(context.Context) (string, error) {
	return "the leader gets SIGSTOP", m.cluster.Signal(m.leader, syscall.SIGSTOP)
}

func (m *measurement) resume(ctx context.Context) (string, error) {
	err := m.cluster.Signal(m.leader, syscall.SIGCONT)
	if err == nil {
		err = m.settle(ctx, m.TTL) // at first, the member still has its old connections
	}
	return "that member gets SIGCONT", err
}

func (m *measurement) kill(context.Context) (string, error) {
	return "the leader gets SIGKILL", m.cluster.Kill(m.leader)
}

func (m *measurement) connectCrowd(ctx context.Context) (string, error) {
	probe, err := m.fleet.local.add(ctx, "beside-the-crowd", time.Minute)
	if err != nil {
		return "", err
	}
	release, err := prepareCrowd(ctx, m.cluster.Addresses[m.leader], m.dir)
	if err != nil {
		return "", err
	}
	during, end := context.WithCancel(ctx)
	slowest := make(chan time.Duration)
	go func() { slowest <- slowestWrite(during, probe, new(stopwatch)) }()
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
	took := time.Since(began)
	leader, leaderErr := m.findLeader(ctx)
	if leaderErr != nil || leader != m.leader {
		fmt.Println("the leader has not stayed, so the costs are unknown")
		m.leader = leader
		return errors.Join(err, leaderErr)
	}
	for member, u := range after {
		role, n := "follower:", float64(m.Clients)
		if member == m.leader {
			role = "leader:"
		}
		cores := (u.cpu - before[member].cpu).Seconds() / took.Seconds()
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

func (m *measurement) memberPids() (all []int) {
	for member := range m.cluster.Addresses {
		if s := m.cluster.Server(member); s != nil {
			all = append(all, s.Pid())
		}
	}
	return all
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
