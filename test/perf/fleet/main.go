// Fleet measures what thousands of clients with connections of their own cost three servers, and
// whether they keep their locks when the leader fails or a crowd connects.
//
//	fleet -server bin/server -clients 10000
//	fleet -server bin/server -clients 18000 -tls -event freeze,kill
//	fleet -server bin/server -clients 500 -ttl 2s -tls -crowd 10000
//	fleet -server bin/server -clients 3000 -cores 0.05 -event freeze
//	fleet -server bin/server -clients 1000 -cores 0.05 -newcomers 1000
//
// `make bench-fleet` builds and runs it.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"dlm/test/kit/fleet"
)

func main() {
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	if err := fleet.Command(ctx, os.Args[1:], fleet.DLM); err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		if errors.Is(err, fleet.ErrUsage) {
			os.Exit(2)
		}
		os.Exit(1)
	}
}
