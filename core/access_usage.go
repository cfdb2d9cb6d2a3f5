package core

import (
	"maps"

	"dlm/core/internal/invariant"
	"dlm/core/internal/permission"
)

// This file counts what each authenticated client has, so that checking a quota takes constant time.

// usage is what all sessions of one client have together.
type usage struct {
	sessions, holds, waits int
	tombstones             int // the total length of session.tombstones
}

// add counts holds and waiters. u is nil for the session of an unauthenticated client.
func (u *usage) add(holds, waits int) {
	if u != nil {
		u.holds += holds
		u.waits += waits
	}
}

// addCount adds n to a counter in a map that stores no zeros.
func addCount[K comparable](counts map[K]int, key K, n int) {
	counts[key] += n
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// chargeDelay moves a lock-delay to the quota of the client named who, or to no client's if who is "".
func (t *lockTable) chargeDelay(d *lockDelay, who string) {
	if d.who != "" {
		addCount(t.delays, d.who, -1)
	}
	d.who = who
	if who != "" {
		addCount(t.delays, who, 1)
	}
}

// setTombstones replaces the session's tombstones (see revoke.go), and updates its client's usage.
func (s *session) setTombstones(list []holdTombstone) {
	if s.usage != nil {
		s.usage.tombstones += len(list) - len(s.tombstones)
	}
	s.tombstones = list
}

// setOwner records a session's caller, and charges the session and all that it has to that client.
func (t *sessionTable) setOwner(s *session, caller string) {
	t.uncount(s)
	t.countCredential(s, -1)
	s.who = caller
	t.countCredential(s, 1)
	name := permission.ClientName(caller)
	if name == "" {
		return
	}
	if t.usage[name] == nil {
		t.usage[name] = &usage{}
	}
	s.usage = t.usage[name]
	s.usage.sessions++
	s.usage.tombstones += len(s.tombstones)
	s.usage.add(s.holds.Len, s.waits.Len)
}

// uncount subtracts a session and all that it has from its client's usage.
func (t *sessionTable) uncount(s *session) {
	if s.usage == nil {
		return
	}
	s.usage.sessions--
	s.usage.tombstones -= len(s.tombstones)
	s.usage.add(-s.holds.Len, -s.waits.Len)
	if s.usage.sessions == 0 {
		delete(t.usage, permission.ClientName(s.who))
	}
	s.usage = nil
}

// checkUsage recounts everything that is counted for each client.
func (c *Core) checkUsage() error {
	actual := map[string]usage{}
	for s := range c.sessions.order.All() {
		name := permission.ClientName(s.who)
		if name == "" {
			if s.usage != nil {
				return invariant.Broken("session %d is unauthenticated, but is charged to a client", s.id)
			}
			continue
		}
		if s.usage != c.sessions.usage[name] {
			return invariant.Broken("session %d is not charged to its client %q", s.id, name)
		}
		u := actual[name]
		u.sessions++
		u.tombstones += len(s.tombstones)
		u.add(s.holds.Len, s.waits.Len)
		actual[name] = u
	}
	for s := range c.sessions.order.All() {
		if name := permission.ClientName(s.who); name != "" && *s.usage != actual[name] {
			return invariant.Broken("client %q has %+v, but is charged %+v", name, actual[name], *s.usage)
		}
	}
	if len(c.sessions.usage) != len(actual) {
		return invariant.Broken("%d clients have sessions, but %d are charged", len(actual), len(c.sessions.usage))
	}
	if err := c.checkCredentialCounts(); err != nil {
		return err
	}
	return c.checkDelayCounts()
}

func (c *Core) checkCredentialCounts() error {
	actual := newSessionTable()
	for s := range c.sessions.order.All() {
		actual.countCredential(s, 1)
	}
	if !maps.Equal(actual.operators, c.sessions.operators) {
		return invariant.Broken("the operator sessions are %v, but are counted as %v",
			actual.operators, c.sessions.operators)
	}
	sameCount := func(a, b rememberedToken) bool { return a.sessions == b.sessions }
	if !maps.EqualFunc(actual.tokens, c.sessions.tokens, sameCount) {
		return invariant.Broken("the sessions remember the tokens %v, which are counted as %v",
			actual.tokens, c.sessions.tokens)
	}
	return nil
}

func (c *Core) checkDelayCounts() error {
	actual := map[string]int{}
	for l := range c.locks.order.All() {
		if l.delay != nil && l.delay.who != "" {
			actual[l.delay.who]++
		}
	}
	if !maps.Equal(actual, c.locks.delays) {
		return invariant.Broken("the clients' lock-delays are %v, but are counted as %v", actual, c.locks.delays)
	}
	return nil
}
