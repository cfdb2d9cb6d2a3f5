package main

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
	settings
	cluster *cluster
	fleet   fleet
	leader  int // when it was last asked for
}

func (m *measurement) run(ctx context.Context) (err error) {
	if m.leader, err = m.cluster.leader(ctx); err != nil {
		return err
	}
	empty, err := m.usages()
	if err != nil {
		return err
	}
	fmt.Printf("%d clients, TTL %v, TLS %t\n", m.clients, m.ttl, m.tls)
	if err := m.event(ctx, "start", 0, m.start); err != nil {
		return err
	}
	if err := m.costs(ctx, empty); err != nil {
		return err
	}
	if m.cores > 0 {
		fmt.Printf("each server is limited to %g cores\n", m.cores)
		defer limitCPU(ctx, m.cores, m.pids())()
	}
	switch {
	case m.crowd > 0:
		err = m.event(ctx, "crowd", m.crowd, m.connectCrowd)
	case m.newcomers > 0:
		err = m.event(ctx, "newcomers", 0, m.admitNewcomers)
	case m.cores > 0: // the limit's signals would end a pause
		err = m.event(ctx, "kill", 0, m.kill)
	default:
		err = errors.Join(m.event(ctx, "pause", 0, m.pause), m.event(ctx, "kill", 0, m.kill))
	}
	if lost := m.fleet.lost.Load(); lost > 0 {
		err = errors.Join(err, fmt.Errorf("%d locks were lost", lost))
	}
	return err
}

// event makes something happen, waits until every lease from before has run out or been renewed, and
// prints a line. The event itself opens own connections, which are not the fleet's.
func (m *measurement) event(ctx context.Context, name string, own int, happen func(context.Context) (string, error)) (err error) {
	if m.leader, err = m.cluster.leader(ctx); err != nil {
		return err
	}
	lost := m.fleet.lost.Load()
	before, err := connectionsOpened()
	if err != nil {
		return err
	}
	report, err := happen(ctx)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if err := sleep(ctx, m.ttl); err != nil {
		return err
	}
	after, err := connectionsOpened()
	if err != nil {
		return err
	}
	opened := after - before - own
	fmt.Printf("%-9s %s; %d locks lost; %d connections opened, %.2f per client\n",
		name+":", report, m.fleet.lost.Load()-lost, opened, float64(opened)/float64(m.clients))
	return nil
}

func (m *measurement) start(ctx context.Context) (string, error) {
	began := time.Now()
	err := m.fleet.start(ctx, m.cluster, m.clients, m.ttl)
	return fmt.Sprintf("all hold after %.1f s", time.Since(began).Seconds()), err
}

func (m *measurement) pause(ctx context.Context) (string, error) {
	err := errors.Join(m.cluster.Signal(m.leader, syscall.SIGSTOP), sleep(ctx, pauseTime), m.cluster.Signal(m.leader, syscall.SIGCONT))
	return fmt.Sprint("the leader stops for ", pauseTime), err
}

func (m *measurement) kill(context.Context) (string, error) {
	return "the leader gets SIGKILL", m.cluster.Kill(m.leader)
}

func (m *measurement) connectCrowd(ctx context.Context) (string, error) {
	probe, err := m.fleet.add(ctx, m.cluster, "beside-the-crowd", time.Minute)
	if err != nil {
		return "", err
	}
	release, err := prepareCrowd(ctx, m.cluster.Addresses[m.leader], m.cluster.dir)
	if err != nil {
		return "", err
	}
	during, end := context.WithCancel(ctx)
	slowest := make(chan time.Duration)
	go func() { slowest <- slowestWrite(during, probe) }()
	report, err := release()
	end()
	report = fmt.Sprintf("%d connect, %s; slowest write %d ms", m.crowd, report, (<-slowest).Milliseconds())
	if err != nil {
		return "", err
	}
	leader, err := m.cluster.leader(ctx)
	if leader != m.leader {
		report += "; the leader changed"
	}
	return report, err
}

// costs prints what the fleet adds to each member's usage while it only renews.
func (m *measurement) costs(ctx context.Context, empty []usage) error {
	before, err := m.usages()
	began := time.Now()
	if err := errors.Join(err, sleep(ctx, m.ttl)); err != nil {
		return err
	}
	after, err := m.usages()
	for member, u := range after {
		role, n := "follower:", float64(m.clients)
		if member == m.leader {
			role = "leader:"
		}
		cores := (u.cpu - before[member].cpu).Seconds() / time.Since(began).Seconds()
		fmt.Printf("%-9s %d MiB, %.2f cores; each client adds %.1f KiB, %.1f µs of CPU a second, %.2f descriptors\n", role, u.resident>>20, cores,
			float64(u.resident-empty[member].resident)/1024/n, cores*1e6/n, float64(u.descriptors-empty[member].descriptors)/n)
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

func (m *measurement) pids() (all []int) {
	for member := range m.cluster.Addresses {
		all = append(all, m.cluster.Server(member).Pid())
	}
	return all
}
