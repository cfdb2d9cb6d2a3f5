package gap

import (
	"context"
	"time"
)

// PairTimes starts the subject's servers in dir. One client then locks and unlocks n times in a row,
// and PairTimes returns how long each pair kept its caller waiting.
func PairTimes(ctx context.Context, of Subject, dir string, n int) ([]time.Duration, error) {
	g := &group{of: of, dir: dir}
	defer g.end()
	if err := g.startAll(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience*time.Duration(1+n))
	defer cancel()
	electing, elected := context.WithTimeout(ctx, patience)
	defer elected()
	leader, err := of.Leader(electing)
	if err != nil {
		return nil, err
	}
	pair, err := of.Client(ctx, leader)
	if err != nil {
		return nil, err
	}
	const warmup = Members // the client connects to each member
	var times []time.Duration
	for range warmup + n {
		began := time.Now()
		if err := pair(ctx, func() {}); err != nil {
			return nil, err
		}
		times = append(times, time.Since(began))
	}
	return times[warmup:], nil
}
