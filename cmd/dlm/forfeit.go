package main

import (
	"context"
	"sync"
	"time"

	"dlm/client"
)

// forfeit makes the server end the holds as losses, so that their lock-delay applies and the
// history has the true reason. dlm stops a command shortly before its lock expires, and closing the
// session then would count as a voluntary release. Errors do not matter: a hold that the server does
// not hear about expires by itself.
func forfeit(locks []*client.Lock) {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()
	var all sync.WaitGroup
	for _, l := range locks {
		all.Go(func() {
			_ = l.Renew(ctx, time.Millisecond)
			select {
			case <-l.Context().Done():
				_ = l.Unlock(ctx) // returns when the server has ended the hold
			case <-ctx.Done():
			}
		})
	}
	all.Wait()
}
