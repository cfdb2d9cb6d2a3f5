package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"dlm/internal/testkit/gap"
)

// threeEtcds are measured as test/perf/failover measures ours: the same clients, locks and ways for a leader to go.
type threeEtcds struct {
	program       string
	clients, peer [gap.Members]string
	watcher       *clientv3.Client
}

func newThreeEtcds(bin string) (*threeEtcds, error) {
	e := &threeEtcds{program: filepath.Join(bin, "etcd")}
	var free []net.Listener
	defer func() {
		for _, l := range free {
			_ = l.Close()
		}
	}()
	for i := range 2 * gap.Members {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		free = append(free, l)
		to := &e.clients
		if i >= gap.Members {
			to = &e.peer
		}
		to[i%gap.Members] = "http://" + l.Addr().String()
	}
	var err error
	e.watcher, err = e.dial(0)
	return e, err
}

func (e *threeEtcds) dial(first int) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{
		Endpoints: append(e.clients[first:len(e.clients):len(e.clients)], e.clients[:first]...), DialTimeout: 10 * time.Second, Logger: zap.NewNop(),
	})
}

func (e *threeEtcds) subject() gap.Subject {
	return gap.Subject{Name: "etcd", Command: e.command, Leader: e.leader, Client: e.client}
}

func (e *threeEtcds) command(member int, dir string) *exec.Cmd {
	var cluster []string
	for i, url := range e.peer {
		cluster = append(cluster, fmt.Sprintf("n%d=%s", i+1, url))
	}
	return exec.Command(e.program, "--name", fmt.Sprint("n", member+1), "--data-dir", filepath.Join(dir, "data"), "--log-level", "error",
		"--listen-client-urls", e.clients[member], "--advertise-client-urls", e.clients[member],
		"--listen-peer-urls", e.peer[member], "--initial-advertise-peer-urls", e.peer[member], "--initial-cluster", strings.Join(cluster, ","))
}

// leader waits until three answer and have the log.
func (e *threeEtcds) leader(ctx context.Context) (int, error) {
	const late = 1000 // entries that may be on their way under the load
	for {
		leads, whole, newest := -1, 0, uint64(0)
		var errs error
		for i, url := range e.clients {
			soon, cancel := context.WithTimeout(ctx, time.Second)
			s, err := e.watcher.Status(soon, url)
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

func (e *threeEtcds) client(ctx context.Context, number int) (func(context.Context) error, error) {
	c, err := e.dial(number % gap.Members)
	if err != nil {
		return nil, err
	}
	s, err := concurrency.NewSession(c, concurrency.WithTTL(30), concurrency.WithContext(context.WithoutCancel(ctx)))
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	name := "failover-" + strconv.Itoa(number)
	return func(ctx context.Context) error {
		// Its client would wait for ever for a member that stands still.
		ctx, cancel := context.WithTimeout(ctx, etcdPatience)
		defer cancel()
		m := concurrency.NewMutex(s, name)
		if err := m.Lock(ctx); err != nil {
			return err
		}
		return m.Unlock(ctx)
	}, nil
}
