package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A Leader describes the current holder of an election lock.
type Leader struct {
	// Token is the leader's fencing token, or 0 if there is no leader.
	Token uint64
	// Value is the value that the leader set with the Value option or with SetValue.
	Value []byte
	// Session and Label identify the leader's session.
	Session uint64
	Label   string
}

// Observe yields the current leader of the election on name, and yields again whenever the leader
// or its value changes. It yields a zero [Leader] while there is none. Observe does not poll. A
// slow consumer may skip intermediate leaders but always receives the latest one. After a restore
// of the cluster, Observe starts over by itself.
//
// While the client is cut off from the cluster, Observe yields nothing, so the last leader may be
// out of date for any length of time. [Client.ObserveWithin] reports that.
//
// The sequence ends with an error, such as that of ctx.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		last, first := Leader{}, true
		watch := &watcher{WatchLocks: &dlmv1.WatchLocks{Lock: name, Holders: true}}
		for {
			a, err := c.watch(ctx, fmt.Sprintf("observe %q", name), watch)
			if err != nil {
				yield(Leader{}, err)
				return
			}
			for _, l := range a.GetLocks() {
				if now := leaderOf(l); first || now.Token != last.Token || string(now.Value) != string(last.Value) {
					last, first = now, false
					if !yield(now, nil) {
						return
					}
				}
			}
		}
	}
}

// ObserveWithin is [Client.Observe] with a bound on staleness. It confirms with a linearizable read,
// three times per limit, that the client is in contact with a quorum. When the last successful read
// was sent limit ago, the sequence ends with [ErrUnavailable]: treat the leader as unknown, and call
// ObserveWithin again.
//
// Choose a limit well above the round-trip time, and above the time of a failover if failovers should
// go unnoticed. The reads count for the client's request quota.
func (c *Client) ObserveWithin(ctx context.Context, name string, limit time.Duration) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		if limit <= 0 {
			yield(Leader{},
				fmt.Errorf("client: observe %q: %w: the limit must be positive, got %v", name, ErrInvalid, limit))
			return
		}
		watching, stop := context.WithCancelCause(ctx)
		var confirming sync.WaitGroup
		defer confirming.Wait()
		defer stop(nil)
		confirming.Go(func() { stop(c.confirmContact(watching, name, limit)) })
		for leader, err := range c.Observe(watching, name) {
			if watching.Err() != nil && ctx.Err() == nil {
				leader, err = Leader{}, context.Cause(watching)
			}
			if !yield(leader, err) || err != nil {
				return
			}
		}
	}
}

// confirmContact reads a lock periodically until ctx ends or no read has succeeded within limit.
func (c *Client) confirmContact(ctx context.Context, name string, limit time.Duration) error {
	for confirmed := time.Now(); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Until(confirmed.Add(limit / 3))):
		}
		sent := time.Now()
		read, cancel := context.WithDeadline(ctx, confirmed.Add(limit))
		// A watch without a log index to resume from is answered at once, and needs the same permission
		// as Observe.
		watch := &watcher{WatchLocks: &dlmv1.WatchLocks{Lock: name, Holders: true}}
		_, err := c.watch(read, fmt.Sprintf("observe %q", name), watch)
		cancel()
		switch {
		case errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrDeadline):
			return fmt.Errorf("client: observe %q: the leader could not be confirmed for %v: %w",
				name, limit, ErrUnavailable)
		case err != nil:
			return err
		}
		confirmed = sent
	}
}

// leaderOf returns the lock's first holder with a valid token.
func leaderOf(l *dlmv1.LockInfo) Leader {
	for _, h := range l.GetHolders() {
		if !h.GetRevoked() && !h.GetKept() {
			return Leader{Token: h.GetToken(), Value: h.GetValue(), Session: h.GetSession(), Label: h.GetLabel()}
		}
	}
	return Leader{}
}
