package side

import (
	"context"
	"errors"
)

// each is a Client that consists of one client for each worker, as separate processes would have.
type each []Client

func dialEach(ctx context.Context, addr string, peer Peer, use Use) (Client, error) {
	var all each
	for range use.Workers {
		c, err := dial(ctx, addr, peer, Use{Workers: 1})
		if err != nil {
			return nil, errors.Join(err, all.Close())
		}
		all = append(all, c)
	}
	return all, nil
}

func (all each) Lock(ctx context.Context, worker int, name string) (Held, error) {
	return all[worker].Lock(ctx, 0, name)
}

func (all each) Close() error {
	var errs []error
	for _, c := range all {
		errs = append(errs, c.Close())
	}
	return errors.Join(errs...)
}
