package side

import (
	"context"
	"errors"
	"sync"
)

// connectingAtOnce is below the shortest accept queue of any service.
const connectingAtOnce = 16

// each is a Client that consists of one client for each worker, as separate processes would have.
type each []Client

func dialEach(ctx context.Context, addr string, peer Peer, use Use) (Client, error) {
	all := make(each, use.Workers)
	err := forAll(use.Workers, connectingAtOnce, func(i int) (err error) {
		all[i], err = dial(ctx, addr, peer, Use{Workers: 1, Background: use.Background})
		return err
	})
	if err != nil {
		return nil, errors.Join(err, all.Close())
	}
	return all, nil
}

func (all each) Lock(ctx context.Context, worker int, name string) (Held, error) {
	return all[worker].Lock(ctx, 0, name)
}

func (all each) Close() error {
	errs := make([]error, len(all))
	_ = forAll(len(all), connectingAtOnce, func(i int) error {
		if all[i] != nil {
			errs[i] = all[i].Close()
		}
		return nil // the others must be closed too
	})
	return errors.Join(errs...)
}

// forAll calls f for 0 to n-1, some at once. After an error it begins no further call.
func forAll(n, atOnce int, f func(i int) error) error {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	var callers sync.WaitGroup
	for first := range min(n, atOnce) {
		callers.Go(func() {
			for i := first; i < n && ctx.Err() == nil; i += atOnce {
				if err := f(i); err != nil {
					fail(err)
				}
			}
		})
	}
	callers.Wait()
	return context.Cause(ctx)
}
