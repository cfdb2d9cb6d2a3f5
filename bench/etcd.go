package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"dlm/bench/side"
	"dlm/internal/certs"
	"dlm/test/kit/rig"
)

// etcd is a server of one member; bin is the directory of its program.
func etcd(bin string) side.Peer {
	program := filepath.Join(bin, "etcd")
	url := func(port int) string { return "http://127.0.0.1:" + strconv.Itoa(port) }
	return side.Peer{
		Only: side.Plain(), Name: "etcd", Title: "etcd", How: "concurrency.Mutex: 4 connections, a session on each; hand-off: a session for each worker",
		Service: &side.Service{
			Name: "etcd", Setup: "default settings, with a quota of 8 GiB", Ports: 2,
			Find: func() error { _, err := os.Stat(program); return err },
			Version: func() (string, error) {
				v, err := side.Output(program, "--version")
				first, _, _ := strings.Cut(v, "\n")
				return strings.Replace(first, "etcd Version: ", "etcd ", 1), err
			},
			Start: func(dir string, ports []int) side.Command {
				return side.Command{Path: program, Args: []string{
					"--name", "n1", "--data-dir", filepath.Join(dir, "data"), "--log-level", "error", "--quota-backend-bytes", strconv.Itoa(8 << 30),
					"--listen-client-urls", url(ports[0]), "--advertise-client-urls", url(ports[0]),
					"--listen-peer-urls", url(ports[1]), "--initial-advertise-peer-urls", url(ports[1]), "--initial-cluster", "n1=" + url(ports[1]),
				}}
			},
		},
		Dial: etcdDialer{}.dial,
	}
}

// etcdGroup is three servers that keep the same log. secure may be nil.
func etcdGroup(bin string, secure *rig.MutualTLS) side.Peer {
	p := etcd(bin)
	s, program := *p.Service, filepath.Join(bin, "etcd")
	scheme := "http"
	if secure != nil {
		scheme = "https"
	}
	url := func(port int) string { return scheme + "://127.0.0.1:" + strconv.Itoa(port) }
	s.Name, s.Setup, s.Ports = "etcd-three", "three of them, with a quota of 8 GiB", 2*side.Members
	s.Start = func(dir string, ports []int) side.Command {
		clients, peers := ports[:side.Members], ports[side.Members:]
		var cluster []string
		for i, port := range peers {
			cluster = append(cluster, fmt.Sprintf("n%d=%s", i+1, url(port)))
		}
		var all []side.Command
		for i := range peers {
			all = append(all, side.Command{Path: program, Args: []string{
				"--name", fmt.Sprint("n", i+1), "--data-dir", filepath.Join(dir, strconv.Itoa(i+1)), "--log-level", "error",
				"--quota-backend-bytes", strconv.Itoa(8 << 30),
				"--listen-client-urls", url(clients[i]), "--advertise-client-urls", url(clients[i]),
				"--listen-peer-urls", url(peers[i]), "--initial-advertise-peer-urls", url(peers[i]), "--initial-cluster", strings.Join(cluster, ","),
			}})
			all[i].Args = append(all[i].Args, etcdTLSFlags(secure)...)
		}
		return side.Together(all...)
	}
	p.Name, p.Title, p.How = "etcd-three", "etcd, three members", "as etcd"
	p.Service, p.Only = &s, []string{"pairs-1", "pairs-64", "pairs-1024", "clients-64"}
	p.Dial = etcdDialer{secure}.dial
	return p
}

// etcdTLSFlags require certificates of clients and of members.
func etcdTLSFlags(secure *rig.MutualTLS) (flags []string) {
	if secure == nil {
		return nil
	}
	own := secure.Server
	for _, prefix := range []string{"--", "--peer-"} {
		flags = append(flags, prefix+"cert-file", own.Cert, prefix+"key-file", own.Key)
		flags = append(flags, prefix+"trusted-ca-file", own.CA, prefix+"client-cert-auth")
	}
	return flags
}

type etcdDialer struct{ secure *rig.MutualTLS }

func (d etcdDialer) config(addr string) (clientv3.Config, error) {
	config := clientv3.Config{Endpoints: []string{addr}, DialTimeout: 10 * time.Second, Logger: zap.NewNop()}
	if d.secure == nil {
		return config, nil
	}
	store, err := certs.Open(d.secure.Client, func(error) {})
	if err == nil {
		config.TLS = store.Now().ClientConfig("localhost")
	}
	return config, err
}

type etcdClient struct {
	clients  []*clientv3.Client
	sessions []*concurrency.Session
}

func (d etcdDialer) dial(ctx context.Context, addr string, use side.Use) (side.Client, error) {
	config, err := d.config(addr)
	if err != nil {
		return nil, err
	}
	e := &etcdClient{}
	connections := min(use.Workers, 4)
	if use.One {
		connections = 1
	}
	for range connections {
		c, err := clientv3.New(config)
		if err != nil {
			return nil, errors.Join(err, e.Close())
		}
		e.clients = append(e.clients, c)
	}
	sessions := connections
	if use.Apart {
		sessions = use.Workers
	}
	for i := range sessions {
		s, err := concurrency.NewSession(e.clients[i%connections], concurrency.WithTTL(60), concurrency.WithContext(context.WithoutCancel(ctx)))
		if err != nil {
			return nil, errors.Join(err, e.Close())
		}
		e.sessions = append(e.sessions, s)
	}
	return e, nil
}

func (e *etcdClient) Lock(ctx context.Context, worker int, name string) (side.Held, error) {
	m := concurrency.NewMutex(e.sessions[worker%len(e.sessions)], name)
	return m, m.Lock(ctx)
}

// patience is how long it may take to give 100,000 locks back.
const patience = 2 * time.Minute

func (e *etcdClient) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	var errs []error
	for i, s := range e.sessions {
		s.Orphan() // ends its keep-alives; Close would revoke too, but waits no longer than the TTL
		_, err := e.clients[i%len(e.clients)].Revoke(ctx, s.Lease())
		errs = append(errs, err)
	}
	for _, c := range e.clients {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}
