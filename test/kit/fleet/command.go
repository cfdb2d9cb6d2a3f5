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
	"math"
	"os"
	"slices"
	"syscall"
	"time"

	"dlm/test/kit/delaynet"
	"dlm/test/kit/rig"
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

	output         string
	connectTimeout time.Duration
}

// Result is what one run measured. Connections are those opened after the last event.
type Result struct {
	Settings
	Lost          int64  `json:"locks_lost"`
	Connections   int    `json:"connections_opened"`
	NewcomerPairs int64  `json:"newcomer_pairs,omitempty"`
	Costs         []Cost `json:"costs,omitempty"` // by member; only without a CPU limit

	Start  Start   `json:"start,omitzero"`
	Phases []Phase `json:"phases,omitempty"`
	// FirstError is an early reason why a client lost its lock, or did not get it.
	FirstError string `json:"first_error,omitempty"`
	// Stopped is why the run ended before its last phase did.
	Stopped string `json:"stopped,omitempty"`
}

// Cost is what one client that only renews adds to a member's usage.
type Cost struct {
	Leader      bool    `json:"leader"`
	KiB         float64 `json:"resident_kib"`
	CPU         float64 `json:"cpu_micros_per_second"`
	Descriptors float64 `json:"descriptors"`
}

// CostsCoverFleet reports whether there are costs, and nearly all clients were connected to each member then.
func (r Result) CostsCoverFleet() bool {
	lacksClients := func(c Cost) bool { return c.Descriptors < 0.98 }
	return len(r.Costs) > 0 && !slices.ContainsFunc(r.Costs, lacksClients)
}

func parse(args []string) (Settings, error) {
	var s Settings
	f := flag.NewFlagSet("fleet", flag.ExitOnError)
	f.StringVar(&s.Server, "server", "bin/server", "the server program")
	f.IntVar(&s.Clients, "clients", 10000, "clients that each hold a lock and only renew")
	f.DurationVar(&s.TTL, "ttl", 10*time.Second, "the TTL of their sessions")
	f.BoolVar(&s.TLS, "tls", false, "use mutual TLS")
	f.StringVar(&s.Event, "event", "", "what happens to the leader: kill, freeze, none, or freeze,kill for both in turn\n(default: a pause and a kill; with -cores, a kill)")
	f.IntVar(&s.Crowd, "crowd", 0, "further connections that reach the leader at the same moment; needs -tls")
	f.IntVar(&s.Newcomers, "newcomers", 0, "further clients that start at the same moment, and lock in a loop")
	f.Float64Var(&s.Cores, "cores", 0, "the CPU limit of each server once all clients hold their locks; 0 for none")
	f.DurationVar(&s.connectTimeout, "connect-timeout", 6*time.Minute, "how long the clients may take until all have their locks")
	f.StringVar(&s.output, "json", "", "a file for the result; lost locks and a run that ends early are then no error")
	_ = f.Parse(args) // it exits on an error
	switch {
	case s.Clients < 1 || min(s.Crowd, s.Newcomers) < 0 || f.NArg() > 0:
		return s, errors.New("-clients must be positive, and there are no arguments")
	case s.Crowd > 0 && !s.TLS:
		return s, errors.New("-crowd needs -tls")
	case !slices.Contains([]string{"", "kill", "freeze", "none", FreezeAndKill}, s.Event):
		return s, fmt.Errorf("-event is %q, and must be kill, freeze, none or %s", s.Event, FreezeAndKill)
	case s.Event == FreezeAndKill && s.Cores > 0:
		return s, fmt.Errorf("-event %s excludes -cores", FreezeAndKill)
	case s.connectTimeout <= 0 || s.TTL <= 0:
		return s, errors.New("-connect-timeout and -ttl must be positive")
	case s.Event != "" && s.Crowd+s.Newcomers > 0:
		return s, errors.New("-event excludes -crowd and -newcomers")
	}
	return s, nil
}

// Command is a whole program that measures the service once. It runs the process again in a new
// namespace, and once more for each generator.
func Command(ctx context.Context, args []string, service Service) error {
	s, err := parse(args)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUsage, err)
	}
	if target := os.Getenv(crowdTarget); target != "" {
		return beCrowd(target, os.Getenv(crowdDir), s.Crowd)
	}
	if assigned := os.Getenv(assignmentVariable); assigned != "" {
		return beGenerator(ctx, s, service, assigned)
	}
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return err
	}
	shares, err := divide(s, int(min(files.Cur, math.MaxInt32)))
	if err != nil {
		return err
	}
	if _, err := delaynet.Enter(ctx); err != nil {
		return err
	}
	if err := widenPortRange(); err != nil {
		fmt.Println("a large fleet may connect slowly:", err)
	}
	r, err := measure(ctx, s, service, shares)
	switch {
	case err != nil:
		return err
	case s.output != "":
		text, err := json.Marshal(r)
		return errors.Join(err, os.WriteFile(s.output, text, 0o644))
	case r.Stopped != "":
		return errors.New(r.Stopped)
	case r.Lost > 0:
		return fmt.Errorf("%d locks were lost: %s", r.Lost, r.FirstError)
	case r.Start.Failed > 0:
		return fmt.Errorf("%d attempts to get a lock failed: %s", r.Start.Failed, r.FirstError)
	}
	return nil
}

// measure fails if the empty cluster does. What goes wrong under the fleet's load is a result.
func measure(ctx context.Context, s Settings, service Service, shares []share) (Result, error) {
	dir, err := os.MkdirTemp("", "fleet-")
	if err != nil {
		return Result{}, err
	}
	defer os.RemoveAll(dir)
	if s.TLS {
		if err := rig.MutualTLSIn(dir).Issue(); err != nil {
			return Result{}, err
		}
	}
	c, err := service(s, dir)
	if err != nil {
		return Result{}, err
	}
	defer c.Close()
	m := &measurement{Result: Result{Settings: s}, cluster: c, dir: dir, shares: shares}
	m.logs.follow(c.Cluster)
	if err := c.StartAll(); err != nil {
		return Result{}, err
	}
	m.fleet.local.dial = c.Dial
	defer m.fleet.stop()
	if err := m.prepare(ctx); err != nil {
		return Result{}, errors.Join(err, c.Check())
	}
	if err := errors.Join(m.run(ctx), c.Check()); err != nil {
		m.Stopped = err.Error()
	}
	return m.Result, ctx.Err()
}
