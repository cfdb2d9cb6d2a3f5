package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"dlm/client"
	"dlm/internal/reach"
)

// probeTime is how long a server may take to accept a connection.
const probeTime = time.Second

// addresses are those of --server, without https://.
func (g *globals) addresses() (all []string) {
	for _, a := range strings.Split(g.server, ",") {
		if a = strings.TrimSpace(a); a != "" {
			a, _ = reach.CutHTTPS(a)
			all = append(all, a)
		}
	}
	return all
}

// errUnknown: whether there is a server only gRPC can tell.
var errUnknown = errors.New("the address has a scheme")

// accepts returns nil if a connection to the server can be made.
func accepts(ctx context.Context, address string) error {
	if onlyForGRPC(address) {
		return errUnknown
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	conn, err := reach.System().Dial(ctx, address, 0)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// probe asks all servers at once whether they accept a connection.
func (g *globals) probe(ctx context.Context) (all []string, errs []error) {
	all = g.addresses()
	errs = make([]error, len(all))
	var wg sync.WaitGroup
	for i, address := range all {
		wg.Go(func() { errs[i] = accepts(ctx, address) })
	}
	wg.Wait()
	return all, errs
}

// awaitServer waits within --connect-timeout until one of the servers can be reached.
func (g *globals) awaitServer(ctx context.Context) error {
	ctx, cancel := g.bounded(ctx)
	defer cancel()
	for {
		var causes error
		all, errs := g.probe(ctx)
		for i, err := range errs {
			if err == nil || errors.Is(err, errUnknown) {
				return nil
			}
			causes = reach.Join(causes, fmt.Errorf("%s: %w", all[i], err))
		}
		select {
		case <-time.After(changeEvery):
		case <-ctx.Done():
			if cause := context.Cause(ctx); !errors.Is(cause, context.DeadlineExceeded) {
				return cause
			}
			return fmt.Errorf("%w: %w", client.ErrUnavailable, causes)
		}
	}
}
