// Package fleet measures thousands of clients of three servers. Each client has its own
// connections, session and lock. It reports what they cost the servers, and whether they keep their
// locks through an event: the leader pauses, freezes or is killed, or a crowd connects.
//
// Everything runs in a network namespace of its own, so that the kernel counts only these
// connections. That needs Linux, and root or user namespaces.
package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"dlm/test/kit/delaynet"
)

// ErrUsage marks an error in the command line.
var ErrUsage = errors.New("usage")

// Settings are the command line.
type Settings struct {
	Server    string        `json:"-"`
	Clients   int           `json:"clients"`
	TTL       time.Duration `json:"ttl_nanos"`
	TLS       bool          `json:"tls"`
	Cores     float64       `json:"cores_per_server,omitempty"`
	Event     string        `json:"event,omitempty"`
	Crowd     int           `json:"crowd,omitempty"`
	Newcomers int           `json:"newcomers,omitempty"`

	output string
}

// Result is what one run measured. Connections are those opened after the last event.
type Result struct {
	Settings
	Lost          int64  `json:"locks_lost"`
	Connections   int    `json:"connections_opened"`
	NewcomerPairs int64  `json:"newcomer_pairs,omitempty"`
	Costs         []Cost `json:"costs,omitempty"` // by member; only without a CPU limit
}

// Cost is what one client that only renews adds to a member's usage.
type Cost struct {
	Leader      bool    `json:"leader"`
	KiB         float64 `json:"resident_kib"`
	CPU         float64 `json:"cpu_micros_per_second"`
	Descriptors float64 `json:"descriptors"`
}

func parse(args []string) (Settings, error) {
	var s Settings
	f := flag.NewFlagSet("fleet", flag.ExitOnError)
	f.StringVar(&s.Server, "server", "bin/server", "the server program")
	f.IntVar(&s.Clients, "clients", 10000, "clients that each hold a lock and only renew")
	f.DurationVar(&s.TTL, "ttl", 10*time.Second, "the TTL of their sessions")
	f.BoolVar(&s.TLS, "tls", false, "use mutual TLS")
	f.StringVar(&s.Event, "event", "", "what happens to the leader: kill, freeze or none\n(default: a pause and a kill; with -cores, a kill)")
	f.IntVar(&s.Crowd, "crowd", 0, "further connections that reach the leader at the same moment; needs -tls")
	f.IntVar(&s.Newcomers, "newcomers", 0, "further clients that start at the same moment, and lock in a loop")
	f.Float64Var(&s.Cores, "cores", 0, "the CPU limit of each server once all clients hold their locks; 0 for none")
	f.StringVar(&s.output, "json", "", "a file for the result; lost locks are then no error")
	_ = f.Parse(args) // it exits on an error
	switch {
	case s.Clients < 1 || min(s.Crowd, s.Newcomers) < 0 || f.NArg() > 0:
		return s, errors.New("-clients must be positive, and there are no arguments")
	case s.Crowd > 0 && !s.TLS:
		return s, errors.New("-crowd needs -tls")
	case !slices.Contains([]string{"", "kill", "freeze", "none"}, s.Event):
		return s, fmt.Errorf("-event is %q, and must be kill, freeze or none", s.Event)
	case s.Event != "" && s.Crowd+s.Newcomers > 0:
		return s, errors.New("-event excludes -crowd and -newcomers")
	}
	return s, nil
}

// Command is a whole program that measures the service once. It runs the process again in a new
// namespace, and the clients end only with that process.
func Command(ctx context.Context, args []string, service Service) error {
	s, err := parse(args)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUsage, err)
	}
	if target := os.Getenv(crowdTarget); target != "" {
		return beCrowd(target, os.Getenv(crowdDir), s.Crowd)
	}
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	if need := uint64((s.Clients+s.Newcomers)*7/2 + s.Crowd + 500); uint64(files.Cur) < need {
		return fmt.Errorf("this needs %d file descriptors, and the limit is %d: raise it with ulimit -n, or use fewer clients", need, files.Cur)
	}
	if _, err := delaynet.Enter(ctx); err != nil {
		return err
	}
	r, err := measure(ctx, s, service)
	switch {
	case err != nil:
		return err
	case s.output != "":
		text, err := json.Marshal(r)
		return errors.Join(err, os.WriteFile(s.output, text, 0o644))
	case r.Lost > 0:
		return fmt.Errorf("%d locks were lost", r.Lost)
	}
	return nil
}

func measure(ctx context.Context, s Settings, service Service) (Result, error) {
	dir, err := os.MkdirTemp("", "fleet-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir)
	c, err := service(s, dir)
	if err != nil {
		return Result{}, err
	}
	defer c.Close()
	if err := c.StartAll(); err != nil {
		return Result{}, err
	}
	m := &measurement{Result: Result{Settings: s}, cluster: c, dir: dir}
	err = errors.Join(m.run(ctx), c.Check())
	m.Lost = m.fleet.lost.Load()
	return m.Result, err
}
