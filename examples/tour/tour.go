// Package tour holds the Go code of the README.
package tour

import (
	"context"

	"dlm/client"
)

// Report writes the daily report under a lock, so that only one machine does it at a time.
func Report(ctx context.Context, writeReport func(ctx context.Context, token uint64) error) error {
	c, err := client.Dial("127.0.0.1:50051")
	if err != nil {
		return err
	}
	defer c.Close()

	return c.Do(ctx, "reports/daily", func(ctx context.Context, l *client.Lock) error {
		// ctx is canceled if the lock is lost; context.Cause(ctx) says why.
		return writeReport(ctx, l.Token())
	})
}
