// Memory measures a server's peak memory while many connections send the largest request of each
// route, or ask for the largest responses and read them late.
//
//	memory -server bin/server [-members 3] [-run REGEXP]
//
// Each load gets new servers on loopback, with the limit for the garbage collector that a server
// chooses in a cgroup of -limit MiB. A server whose resident memory passes -limit is killed, as the
// kernel would kill it. With several members the load goes through a follower. Meanwhile a client
// holds a lock, and must keep it.
//
// `make test SUITE=memory` builds and runs it. The last line is PASS or FAIL and why.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

type settings struct {
	server      string
	members     int
	connections int
	limitMiB    int
	duration    time.Duration
}

func main() {
	var s settings
	flag.StringVar(&s.server, "server", "bin/server", "program of the server")
	flag.IntVar(&s.members, "members", 1, "size of the cluster, 1 to 3")
	flag.IntVar(&s.connections, "connections", 200, "connections, 1 to 1000")
	flag.IntVar(&s.limitMiB, "limit", 512, "memory limit of each server in MiB, 64 to 4096")
	flag.DurationVar(&s.duration, "duration", 3*time.Minute, "longest time for one load, up to 5m")
	pattern := flag.String("run", "", "run only the loads whose names match this regular expression")
	flag.Parse()
	only, err := regexp.Compile(*pattern)
	if err != nil || !s.valid() || flag.NArg() > 0 {
		flag.Usage()
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := runAll(ctx, s, only); err != nil {
		fmt.Println("FAIL:", err)
		os.Exit(1)
	}
	fmt.Println("PASS")
}

func (s settings) valid() bool {
	return within(s.members, 1, 3) && within(s.connections, 1, 1000) &&
		within(s.limitMiB, 64, 4096) && within(s.duration, 1, 5*time.Minute)
}

func within[T cmp.Ordered](value, least, most T) bool {
	return least <= value && value <= most
}

func runAll(ctx context.Context, s settings, only *regexp.Regexp) error {
	ran, failed := 0, 0
	fmt.Printf("%-50s %8s %8s %8s %7s\n", "load", "peak MiB", "answered", "retries", "seconds")
	for _, l := range loads() {
		if !only.MatchString(l.name) {
			continue
		}
		r, err := measure(ctx, s, l)
		if err != nil {
			return fmt.Errorf("%s: %w", l.name, err)
		}
		fmt.Printf("%-50s %8d %8d %8d %7.1f  %s\n", l.name, r.peakMiB, r.answered, r.retries, r.took.Seconds(), r.problem)
		ran++
		if r.problem != "" {
			failed++
		}
	}
	if ran == 0 {
		return fmt.Errorf("no load matches %q", only)
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d loads have failed", failed, ran)
	}
	return nil
}
