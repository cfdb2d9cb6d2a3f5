package core

import (
	"cmp"
	"iter"
	"maps"
	"strings"

	"dlm/core/internal/container"
	"dlm/core/internal/invariant"
)

// keptIndex contains the kept holds (minhold.go). They are in no list of a lock or a session. A lock
// whose minimum hold times serve as a rate limiter can have a million of them, and no request may have
// to walk past those.
type keptIndex struct {
	byLock    container.SortedIndex[hold, lockAndToken, keptByLock]
	bySession container.SortedIndex[hold, sessionAndToken, keptBySession]

	count    int
	ofLock   map[*lock]int
	ofClient map[string]int // by client name, for quotas
}

func newKeptIndex() keptIndex {
	return keptIndex{ofLock: map[*lock]int{}, ofClient: map[string]int{}}
}

type (
	lockAndToken struct {
		lock  string
		token uint64
	}
	sessionAndToken struct{ session, token uint64 }

	keptByLock    struct{}
	keptBySession struct{}
)

func (keptByLock) Key(h *hold) lockAndToken { return lockAndToken{h.lock.name, h.token} }

func (keptByLock) Compare(h *hold, k lockAndToken) int {
	return cmp.Or(strings.Compare(h.lock.name, k.lock), cmp.Compare(h.token, k.token))
}

func (keptBySession) Key(h *hold) sessionAndToken { return sessionAndToken{h.session.id, h.token} }

func (keptBySession) Compare(h *hold, k sessionAndToken) int {
	return cmp.Or(cmp.Compare(h.session.id, k.session), cmp.Compare(h.token, k.token))
}

func (x *keptIndex) add(h *hold) {
	x.byLock.Add(h)
	x.bySession.Add(h)
	x.tally(h, 1)
}

func (x *keptIndex) remove(h *hold) {
	x.byLock.Remove(h)
	x.bySession.Remove(h)
	x.tally(h, -1)
}

func (x *keptIndex) tally(h *hold, n int) {
	x.count += n
	addCount(x.ofLock, h.lock, n)
	if who := h.session.who; who != "" {
		addCount(x.ofClient, who, n)
	}
}

// from returns the lock's first kept hold whose token is at least the given one, or nil.
func (x *keptIndex) from(l *lock, token uint64) *hold {
	if x.ofLock[l] == 0 {
		return nil
	}
	h := x.byLock.First(lockAndToken{l.name, token})
	if h == nil || h.lock != l {
		return nil
	}
	return h
}

// after returns the lock's first kept hold whose token is above the given one, or nil.
func (x *keptIndex) after(l *lock, token uint64) *hold {
	if token+1 == 0 {
		return nil
	}
	return x.from(l, token+1)
}

// oldestOf returns the first kept hold that a session has had, or nil. The session may have ended.
func (x *keptIndex) oldestOf(session uint64) *hold {
	h := x.bySession.First(sessionAndToken{session: session})
	if h == nil || h.session.id != session {
		return nil
	}
	return h
}

// holdCursor walks through all holds of a lock, kept or not, in the order of their tokens. It has the
// next hold in the lock's list (listed) and the next one in the keptIndex (kept).
type holdCursor struct{ listed, kept *hold }

func (t *lockTable) firstHold(l *lock) holdCursor {
	return holdCursor{listed: l.holds.First, kept: t.kept.from(l, 0)}
}

// at returns the cursor's hold, or nil at the end.
func (k *holdCursor) at() *hold {
	if k.listed == nil {
		return k.kept
	}
	if k.kept != nil && k.kept.token < k.listed.token {
		return k.kept
	}
	return k.listed
}

// skip moves a cursor past a hold, if the cursor points to that hold. Use it to advance, and before a
// hold leaves its list or the index.
func (t *lockTable) skip(k *holdCursor, h *hold) {
	switch h {
	case k.listed:
		k.listed = h.inLock.Next
	case k.kept:
		k.kept = t.kept.after(h.lock, h.token)
	}
}

// allHolds iterates over all holds of a lock, kept or not, by token. The loop body must not add or
// remove holds.
func (t *lockTable) allHolds(l *lock) iter.Seq[*hold] {
	return func(yield func(*hold) bool) {
		k := t.firstHold(l)
		for h := k.at(); h != nil && yield(h); h = k.at() {
			t.skip(&k, h)
		}
	}
}

// holdCount returns the number of a lock's holds, kept or not.
func (t *lockTable) holdCount(l *lock) int { return l.holds.Len + t.kept.ofLock[l] }

// anyHold returns one of the lock's holds, or nil. They all have the same mode.
func (t *lockTable) anyHold(l *lock) *hold {
	if l.holds.Len > 0 {
		return l.holds.First
	}
	return t.kept.from(l, 0)
}

// checkKeptIndex checks that both orders have the same holds, and that the counts match them.
func (c *Core) checkKeptIndex() error {
	x, actual := &c.locks.kept, newKeptIndex()
	if _, err := x.byLock.Check("kept holds' lock"); err != nil {
		return err
	}
	bySession, err := x.bySession.Check("kept holds' session")
	if err != nil {
		return err
	}
	for h := range x.byLock.From(lockAndToken{}) {
		switch {
		case !h.kept():
			return invariant.Broken("hold %d is in the index of kept holds, but is not kept", h.token)
		case c.locks.byName[h.lock.name] != h.lock:
			return invariant.Broken("the lock of the kept hold %d has no record", h.token)
		case x.bySession.First(keptBySession{}.Key(h)) != h:
			return invariant.Broken("the kept hold %d is not indexed by its session", h.token)
		}
		actual.tally(h, 1)
	}
	switch {
	case actual.count != x.count || actual.count != bySession:
		return invariant.Broken("%d holds are kept, but %d are counted and %d indexed by session",
			actual.count, x.count, bySession)
	case !maps.Equal(actual.ofLock, x.ofLock):
		return invariant.Broken("the locks' kept holds are miscounted")
	case !maps.Equal(actual.ofClient, x.ofClient):
		return invariant.Broken("the clients' kept holds are %v, but are counted as %v", actual.ofClient, x.ofClient)
	}
	return nil
}
