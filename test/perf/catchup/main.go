// Catchup measures how a member catches up that was away for long, and what others notice of it.
//
//	catchup -server bin/server -entries 1000000 -mib 1024
//
// Three servers are processes on this machine. One is stopped; the others write so many log entries and MiB of files meanwhile. Then it comes
// back. Clients take locks at a steady pace before that and while it catches up. `make catchup` builds and runs it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// options of a measurement.
type options struct {
	server  string
	dir     string
	entries uint64
	mib     int
	clients int
	pace    time.Duration // of each client
	calm    time.Duration
	most    time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.server, "server", "bin/server", "program of the server")
	flag.StringVar(&o.dir, "dir", "bin", "where the servers have their data, which is removed at the end")
	flag.Uint64Var(&o.entries, "entries", 1_000_000, "log entries that the member misses")
	flag.IntVar(&o.mib, "mib", 1024, "MiB of files that it misses")
	flag.IntVar(&o.clients, "clients", 16, "clients that take locks")
	flag.DurationVar(&o.pace, "pace", 10*time.Millisecond, "time from one lock of a client to its next")
	flag.DurationVar(&o.calm, "calm", 20*time.Second, "for how long the same is measured before the member comes back")
	flag.DurationVar(&o.most, "timeout", 30*time.Minute, "end after this time in any case")
	flag.Parse()
	if flag.NArg() > 0 || o.entries > 100_000_000 || o.mib < 0 || o.mib > 100<<10 || o.clients < 1 || o.clients > 1000 || o.pace <= 0 {
		fmt.Fprintln(os.Stderr, "catchup: at most 100,000,000 entries, 102,400 MiB and 1,000 clients, and no arguments")
		os.Exit(2)
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := measure(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "catchup:", err)
		os.Exit(1)
	}
}
