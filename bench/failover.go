package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"dlm/bench/side"
	"dlm/test/kit/delaynet"
	"dlm/test/kit/gap"
	"dlm/test/kit/rig"
)

// failover compares dlm and etcd: on the loopback, or at each RTT of the flag -rtt.
func (o *options) failover(ctx context.Context) error {
	var network *delaynet.Network
	hosts := gap.Loopback
	if len(o.rtts) > 0 {
		var err error
		if network, err = delaynet.Enter(ctx); err != nil {
			return err
		}
		hosts = gap.Delayed
	}
	dlm, err := gap.DLM(filepath.Join(o.bin, "server"), hosts, false)
	if err != nil {
		return err
	}
	e, err := newThreeEtcds(filepath.Join(o.bin, "peers", "etcd"), hosts)
	if err != nil {
		return err
	}
	subjects, err := pick([]gap.Subject{dlm, e.subject()}, o.peers, "peer", func(s gap.Subject) string { return s.Name })
	if err != nil {
		return err
	}
	return o.withDir(func() error {
		run := gap.Options{Dir: o.dir, Clients: 64, Times: o.times, Out: os.Stdout}
		if network != nil {
			return o.compareByRTT(ctx, network, subjects, run)
		}
		for _, s := range subjects {
			run.Dir = filepath.Join(o.dir, s.Name)
			if err := gap.Measure(ctx, s, run); err != nil {
				return err
			}
		}
		return nil
	})
}

// compareByRTT prints the comparison, and saves its samples if -json names a file.
func (o *options) compareByRTT(ctx context.Context, network *delaynet.Network, subjects []gap.Subject, run gap.Options) error {
	var results side.Failovers
	run.Record = func(s gap.Sample) { results.Samples = append(results.Samples, s) }
	err := gap.CompareByRTT(ctx, network, o.rtts, subjects, run)
	if err != nil || o.json == "" {
		return err
	}
	return side.Save(o.json, results)
}

// threeEtcds is an etcd cluster with the same clients and locks as gap.DLM.
type threeEtcds struct {
	program                   string
	clients, peer             [gap.Members]string // advertised URLs
	listenClients, listenPeer [gap.Members]string
	secure                    *rig.MutualTLS // may be nil
}

func newThreeEtcds(program string, on gap.Hosts) (*threeEtcds, error) {
	free, err := rig.FreeAddresses(2 * gap.Members)
	if err != nil {
		return nil, err
	}
	urls := func(address string) (listen, reach string) {
		listen, reach = on.Addresses(address)
		return "http://" + listen, "http://" + reach
	}
	e := &threeEtcds{program: program}
	for i := range gap.Members {
		e.listenClients[i], e.clients[i] = urls(free[i])
		e.listenPeer[i], e.peer[i] = urls(free[gap.Members+i])
	}
	return e, nil
}

func (e *threeEtcds) subject() gap.Subject {
	return gap.Subject{Name: "etcd", Command: e.command, Leader: e.leader, Client: e.client}
}

func (e *threeEtcds) dial(first int) (*clientv3.Client, error) {
	config, err := etcdDialer{e.secure}.config(e.clients[first])
	if err != nil {
		return nil, err
	}
	config.Endpoints = slices.Concat(e.clients[first:], e.clients[:first])
	return clientv3.New(config)
}

func (e *threeEtcds) command(member int, dir string) *exec.Cmd {
	var cluster []string
	for i, url := range e.peer {
		cluster = append(cluster, fmt.Sprintf("n%d=%s", i+1, url))
	}
	return exec.Command(e.program, "--name", fmt.Sprint("n", member+1), "--data-dir", filepath.Join(dir, "data"), "--log-level", "error",
		"--listen-client-urls", e.listenClients[member], "--advertise-client-urls", e.clients[member],
		"--listen-peer-urls", e.listenPeer[member], "--initial-advertise-peer-urls", e.peer[member], "--initial-cluster", strings.Join(cluster, ","))
}

// leader waits until three answer and have the log.
func (e *threeEtcds) leader(ctx context.Context) (int, error) {
	const late = 1000 // entries that may be on their way under the load
	watcher, err := e.dial(0)
	if err != nil {
		return 0, err
	}
	defer watcher.Close()
	for {
		leads, whole, newest := -1, 0, uint64(0)
		var errs error
		for i, url := range e.clients {
			soon, cancel := context.WithTimeout(ctx, time.Second)
			s, err := watcher.Status(soon, url)
			cancel()
			if err != nil {
				errs = errors.Join(errs, err)
				continue
			}
			if newest = max(newest, s.RaftIndex); s.Leader != 0 && s.RaftAppliedIndex+late > newest {
				whole++
			}
			if s.Leader == s.Header.MemberId {
				leads = i
			}
		}
		if whole == gap.Members && leads >= 0 {
			return leads, nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return 0, fmt.Errorf("the three servers are no whole group: %w: %w", context.Cause(ctx), errs)
		}
	}
}

// etcdPatience is how long a client waits before it asks another member: elections take a second and more.
const etcdPatience = 2 * time.Second

func (e *threeEtcds) client(ctx context.Context, number int) (gap.Pair, error) {
	c, err := e.dial(number % gap.Members)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	s, err := concurrency.NewSession(c, concurrency.WithTTL(30), concurrency.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	name := "failover-" + strconv.Itoa(number)
	return func(ctx context.Context, granted func()) error {
		// Its client would wait for ever for a member that stands still.
		ctx, cancel := context.WithTimeout(ctx, etcdPatience)
		defer cancel()
		m := concurrency.NewMutex(s, name)
		if err := m.Lock(ctx); err != nil {
			return err
		}
		granted()
		return m.Unlock(ctx)
	}, nil
}
