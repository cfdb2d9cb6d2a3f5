package main

import (
	"context"
	"errors"
	"slices"

	"dlm/client"
)

// A command may run under several locks. They are acquired together, and it ends when any of them is lost.

// lostOf is the one that was lost first, as far as we know; or else the last.
func lostOf(locks []*client.Lock) *client.Lock {
	if i := slices.IndexFunc(locks, func(l *client.Lock) bool { return l.Err() != nil }); i >= 0 {
		return locks[i]
	}
	return locks[len(locks)-1]
}

// controlSockets has one socket for each lock.
type controlSockets []*controlSocket

func listenControls(locks []*client.Lock, held entry) (all controlSockets, err error) {
	for _, l := range locks {
		d, err := listenControl(l, held)
		if err != nil {
			all.close()
			return nil, err
		}
		all = append(all, d)
	}
	return all, nil
}

func (all controlSockets) close() {
	for _, d := range all {
		d.close()
	}
}

// acquire takes one lock, or several at once.
func acquire(ctx context.Context, s *client.Session, names []string, opts []client.LockOption) ([]*client.Lock, error) {
	if len(names) > 1 {
		return s.LockAll(ctx, names, opts...)
	}
	l, err := s.Lock(ctx, names[0], opts...)
	if err != nil {
		return nil, err
	}
	return []*client.Lock{l}, nil
}

// waitedFor is the first of the locks that somebody else has, or waits for before the session; or else the first.
func waitedFor(ctx context.Context, c *client.Client, session uint64, names []string) (found client.LockInfo, name string, err error) {
	for i, name := range names {
		info, err := c.GetLock(ctx, name)
		if err != nil {
			return info, name, err
		}
		waiters := info.GetWaiters()
		if i == 0 {
			found = info
		}
		if len(info.GetHolders()) > 0 || len(waiters) > 0 && waiters[0].GetSession() != session || info.GetDelayedUntil() != 0 {
			return info, name, nil
		}
	}
	return found, names[0], nil
}

// anyAbove says whether one of the locks is held already by a `dlm lock` that this process runs under.
func anyAbove(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		_, ok, err := findAbove(name)
		return ok || errors.Is(err, errGone)
	})
}
