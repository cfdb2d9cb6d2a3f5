package main

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"dlm/test/kit/fleet"
	"dlm/test/kit/gap"
	"dlm/test/kit/rig"
)

// runFleet measures the service that the first argument names. The flags of test/kit/fleet follow.
func runFleet(ctx context.Context, args []string) error {
	services := map[string]fleet.Service{"dlm": fleet.DLM, "etcd": etcdFleet}
	if len(args) == 0 || services[args[0]] == nil {
		return errors.New("usage: bench fleet dlm|etcd [flags]")
	}
	return fleet.Command(ctx, args[1:], services[args[0]])
}

func etcdFleet(s fleet.Settings, dir string) (*fleet.Cluster, error) {
	e, err := newThreeEtcds(s.Server, gap.Loopback)
	if err != nil {
		return nil, err
	}
	if s.TLS {
		e.useTLS(rig.MutualTLSIn(dir))
	}
	command := func(member int) *exec.Cmd {
		cmd := e.command(member, rig.MemberDir(dir, member))
		cmd.Args = append(cmd.Args, etcdTLSFlags(e.secure)...)
		return cmd
	}
	return &fleet.Cluster{
		Cluster: &rig.Cluster{Addresses: e.clients[:], Command: command},
		Leader:  e.leader,
		Dial: func() (fleet.Client, error) {
			c, err := e.dial(0)
			return etcdHolder{c}, err
		},
	}, nil
}

func (e *threeEtcds) useTLS(secure *rig.MutualTLS) {
	e.secure = secure
	for _, urls := range [][]string{e.clients[:], e.peer[:], e.listenClients[:], e.listenPeer[:]} {
		for i, url := range urls {
			urls[i] = strings.Replace(url, "http:", "https:", 1)
		}
	}
}

type etcdHolder struct{ client *clientv3.Client }

func (h etcdHolder) Leave() { _ = h.client.Close() }

func (h etcdHolder) Open(ctx context.Context, ttl time.Duration) (fleet.Session, error) {
	// NewSession would use one context both for this call and for the session's life.
	lease, err := h.client.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return nil, err
	}
	session, err := concurrency.NewSession(h.client, concurrency.WithLease(lease.ID))
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, name string) (fleet.Lock, error) {
		lock := etcdLock{concurrency.NewMutex(session, name), session}
		return lock, lock.Lock(ctx)
	}, nil
}

type etcdLock struct {
	*concurrency.Mutex
	session *concurrency.Session
}

func (l etcdLock) Context() context.Context { return l.session.Ctx() }
