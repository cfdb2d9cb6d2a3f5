package main

import (
	"context"
	"fmt"

	"dlm/client"
)

// startFleet runs workers that divide 16 partitions until ctx ends. Each needs a client of its own.
func startFleet(ctx context.Context, addresses []string) error {
	for worker := range 3 {
		label := client.WithLabel(fmt.Sprint("outbox app-", worker+1))
		c, err := client.Dial(addresses[0], client.WithServers(addresses[1:]...), client.WithSession(label))
		if err != nil {
			return err
		}
		go func() {
			defer c.Close()
			_ = c.Divide(ctx, "orders", 16, func(ctx context.Context, _ int, _ *client.Lock) error {
				<-ctx.Done()
				return nil
			})
		}()
	}
	return nil
}
