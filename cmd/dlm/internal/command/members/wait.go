package members

import (
	"context"
	"errors"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/serverprobe"
	"dlm/cmd/dlm/internal/view/memberview"
)

// listWhenReady polls until memberview.AllReady holds, and fails after wait. It retries errors,
// because the cluster may be electing a leader. If wait is 0, it lists the members as they are.
func listWhenReady(
	ctx context.Context, g *cli.Globals, c *client.Client, wait time.Duration, voters int,
) ([]memberview.Member, error) {
	if wait == 0 {
		return listOnce(ctx, g, c)
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	last := ""
	for {
		all, err := memberview.List(ctx, c)
		if err == nil && memberview.AllReady(all, voters, time.Since(began)) {
			return all, nil
		}
		if err == nil {
			last = memberview.DescribeUnready(all, voters)
		}
		select {
		case <-time.After(serverprobe.PollInterval):
		case <-ctx.Done():
			if err != nil && last == "" {
				return nil, err
			}
			return nil, errors.New(last)
		}
	}
}
