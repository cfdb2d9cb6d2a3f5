package rig

import (
	"context"
	"errors"
	"fmt"
	"time"

	"dlm/client"
)

// bootstrapPatience is for a server that never answers.
const bootstrapPatience = 2 * time.Minute

// Bootstrap makes the server at an address a cluster, unless it has one. A server with TLS, --advertise
// or a peer secret waits for that. Under TLS, the client of these options becomes the operator.
func Bootstrap(ctx context.Context, address string, options ...client.Option) error {
	c, err := client.Dial(address, options...)
	if err != nil {
		return err
	}
	defer c.Leave()
	ctx, cancel := context.WithTimeout(ctx, bootstrapPatience)
	defer cancel()
	if _, err := c.Bootstrap(ctx, "test", 0); !errors.Is(err, client.ErrExists) {
		return err
	}
	return nil
}

// Bootstrap does that with member 0, which must have been started. It gives up when that member exits.
func (c *Cluster) Bootstrap(ctx context.Context, options ...client.Option) error {
	first := c.running[0]
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-first.exited:
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := Bootstrap(ctx, c.Addresses[0], options...); err != nil {
		return fmt.Errorf("%w\nmember 1:\n%s", err, first.Log())
	}
	return nil
}
