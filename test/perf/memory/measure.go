package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/client"
	"dlm/test/kit/rig"
)

// holderTTL is the lease of the client that must keep its lock.
const holderTTL = 5 * time.Second

type result struct {
	peakMiB           int // of the member that used most
	answered, retries int64
	took              time.Duration
	problem           string // "" if there was none
}

// errRetry is a refusal after which a client tries again.
var errRetry = errors.New("the server is overloaded")

// mayRetry also covers a follower that takes no more connections for now, and a change of leader.
func mayRetry(err error) bool {
	_, isNetwork := errors.AsType[*net.OpError](err)
	if isNetwork || errors.Is(err, io.EOF) {
		return true
	}
	return errors.Is(err, errRetry) || status.Code(err) == codes.Unavailable
}

func measure(ctx context.Context, s settings, l load) (result, error) {
	dir, err := os.MkdirTemp("", "dlm-memory-")
	if err != nil {
		return result{}, err
	}
	defer os.RemoveAll(dir)
	cluster, err := rig.NewCluster(s.server, dir, s.members)
	if err != nil {
		return result{}, err
	}
	defer cluster.Close()
	command := cluster.Command
	cluster.Command = func(member int) *exec.Cmd {
		cmd := command(member)
		cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%dMiB", s.limitMiB*9/10))
		return cmd
	}
	setup, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := cluster.StartAll(); err != nil {
		return result{}, err
	}
	leader, err := cluster.WaitHealthy(setup)
	if err != nil {
		return result{}, err
	}
	c, err := client.Dial(strings.Join(cluster.Addresses, ","))
	if err != nil {
		return result{}, err
	}
	defer c.Leave()
	t, err := prepare(setup, c, cluster.Addresses[(leader+1)%s.members], l.reads)
	if err != nil {
		return result{}, err
	}
	holder, err := c.OpenSession(setup, client.WithTTL(holderTTL))
	if err != nil {
		return result{}, err
	}
	held, err := holder.Lock(setup, "holder")
	if err != nil {
		return result{}, err
	}
	r := watch(ctx, s, cluster, func(ctx context.Context) result { return apply(ctx, s, l, t) })
	if r.problem == "" && !held.Held() {
		r.problem = "the holder has lost its lock"
	}
	return r, ctx.Err()
}

// watch runs a load, and ends it when a server passes its limit.
func watch(ctx context.Context, s settings, cluster *rig.Cluster, run func(context.Context) result) result {
	ctx, cancel := context.WithTimeout(ctx, s.duration)
	defer cancel()
	done := make(chan result, 1)
	go func() { done <- run(ctx) }()
	for peak := 0; ; {
		var r result
		ended := false
		select {
		case r = <-done:
			ended = true
		case <-time.After(20 * time.Millisecond):
		}
		for member := range s.members {
			peak = max(peak, peakMiB(cluster.Server(member).Pid()))
		}
		if peak > s.limitMiB {
			cancel()
			cluster.Close()
			if !ended {
				r = <-done
			}
			r.peakMiB, r.problem = peak, "killed at the memory limit"
			return r
		}
		if ended {
			r.peakMiB = peak
			if err := cluster.Check(); err != nil {
				r.problem = err.Error()
			}
			return r
		}
	}
}

// apply has each connection repeat its request until it is answered.
func apply(ctx context.Context, s settings, l load, t *target) result {
	var answered, retries atomic.Int64
	var failure atomic.Pointer[error]
	var all sync.WaitGroup
	began := time.Now()
	for i := range s.connections {
		all.Go(func() {
			err := l.send(ctx, t, i)
			for mayRetry(err) && ctx.Err() == nil {
				retries.Add(1)
				time.Sleep(rand.N(2 * time.Second))
				err = l.send(ctx, t, i)
			}
			if err != nil {
				failure.CompareAndSwap(nil, &err)
				return
			}
			answered.Add(1)
		})
	}
	all.Wait()
	r := result{answered: answered.Load(), retries: retries.Load(), took: time.Since(began)}
	if err := failure.Load(); err != nil {
		r.problem = fmt.Sprintf("%.200v", *err)
	}
	return r
}

// peakMiB returns the most memory that a process has had resident, or 0 if it has ended.
func peakMiB(pid int) int {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, line, _ := strings.Cut(string(text), "VmHWM:")
	var kib int
	_, _ = fmt.Sscan(line, &kib)
	return kib >> 10
}
