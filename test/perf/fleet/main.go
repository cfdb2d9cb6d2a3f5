// Fleet measures what thousands of clients with connections of their own cost three servers, and whether
// they keep their locks when the leader pauses, when a crowd connects, and when the leader is killed.
//
//	fleet -server bin/server -clients 10000
//	fleet -server bin/server -clients 500 -ttl 2s -tls -crowd 10000
//	fleet -server bin/server -clients 1000 -cores 0.05 -newcomers 1000
//
// Everything runs in a network namespace of its own, so that the kernel counts only these connections.
// That needs Linux, and root or user namespaces. `make bench-fleet` builds and runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"dlm/test/kit/delaynet"
)

type settings struct {
	server         string
	clients, crowd int
	newcomers      int
	cores          float64
	ttl            time.Duration
	tls            bool
}

func main() {
	var s settings
	flag.StringVar(&s.server, "server", "bin/server", "the server program")
	flag.IntVar(&s.clients, "clients", 10000, "clients that each hold a lock and only renew")
	flag.DurationVar(&s.ttl, "ttl", 10*time.Second, "the TTL of their sessions")
	flag.BoolVar(&s.tls, "tls", false, "use mutual TLS")
	flag.IntVar(&s.crowd, "crowd", 0, "further connections that reach the leader at the same moment; needs -tls")
	flag.IntVar(&s.newcomers, "newcomers", 0, "further clients that start at the same moment, and lock in a loop")
	flag.Float64Var(&s.cores, "cores", 0, "the CPU limit of each server once all clients hold their locks; 0 for none")
	flag.Parse()
	if s.clients < 1 || min(s.crowd, s.newcomers) < 0 || s.crowd > 0 && !s.tls || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "fleet: -clients must be positive, -crowd needs -tls, and there are no arguments")
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := run(ctx, s); err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, s settings) error {
	if target := os.Getenv(crowdTarget); target != "" {
		return beCrowd(target, os.Getenv(crowdDir), s.crowd)
	}
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	if need := uint64((s.clients+s.newcomers)*7/2 + s.crowd + 500); uint64(files.Cur) < need {
		return fmt.Errorf("this needs %d file descriptors, and the limit is %d: raise it with ulimit -n, or use fewer clients", need, files.Cur)
	}
	if _, err := delaynet.Enter(ctx); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "fleet-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := newCluster(s, dir)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.StartAll(); err != nil {
		return err
	}
	m := &measurement{settings: s, cluster: c}
	return errors.Join(m.run(ctx), c.Check())
}
