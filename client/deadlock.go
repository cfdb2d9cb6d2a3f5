package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// Stuck is one session in a [Deadlock]. It waits for Lock, which the next session in the cycle
// either holds or is queued for ahead of it.
type Stuck struct {
	Session  uint64
	Label    string
	Lock     string
	sequence uint64
}

// A Deadlock is a wait-for cycle. Each session waits for the next, and the last waits for the
// first.
type Deadlock []Stuck

func (d Deadlock) String() string {
	var b strings.Builder
	for i, s := range d {
		fmt.Fprintf(&b, "session %d (%s) waits for %q, which is blocked by session %d\n", s.Session, s.Label, s.Lock, d[(i+1)%len(d)].Session)
	}
	return b.String()
}

// FindDeadlock looks for a cycle of sessions that wait for each other, and returns nil if there is
// none. It ignores waits with a timeout and holds with a hold limit, because those end by
// themselves. It reads all locks twice.
//
// FindDeadlock assumes that a waiting session does nothing else, which is true if one goroutine
// uses the session. Otherwise another goroutine may still release a lock and break the cycle. That
// is why the cluster never reports deadlocks on its own.
func (c *Client) FindDeadlock(ctx context.Context) (Deadlock, error) {
	var found Deadlock
	for range 2 { // a list is of several instants: what is in both has lasted
		var locks []*dlmv1.LockInfo
		for l, err := range c.Locks(ctx, "") {
			if err != nil {
				return nil, err
			}
			locks = append(locks, l.LockInfo)
		}
		now := deadlockOf(locks)
		if now == nil || found != nil && !slices.Equal(found, now) {
			return nil, nil
		}
		found = now
	}
	return found, nil
}

// deadlockOf takes all sessions that wait for stuck and frees those that could go on, until no more can. Then each that is left waits for one
// that is left.
func deadlockOf(locks []*dlmv1.LockInfo) Deadlock {
	stuck := map[uint64]bool{}
	for _, l := range locks {
		for _, w := range l.GetWaiters() {
			stuck[w.GetSession()] = true
		}
	}
	for before := -1; before != len(stuck); {
		before = len(stuck)
		blocked := map[asking]bool{} // an acquire of several locks waits for each of them
		for _, l := range locks {
			for i, by := range blockers(l, stuck) {
				w := l.GetWaiters()[i]
				a := asking{w.GetSession(), w.GetSequence()}
				blocked[a] = blocked[a] || by != 0
			}
		}
		for a, is := range blocked {
			if !is {
				delete(stuck, a.session)
			}
		}
	}
	waits := map[uint64]Stuck{} // the first of each session
	next := map[uint64]uint64{}
	var at uint64
	for _, l := range locks {
		by := blockers(l, stuck)
		for i, w := range l.GetWaiters() {
			if s := w.GetSession(); stuck[s] && next[s] == 0 && by[i] != 0 {
				waits[s], next[s] = Stuck{s, w.GetLabel(), l.GetLock(), w.GetSequence()}, by[i]
				if at == 0 {
					at = s
				}
			}
		}
	}
	var way Deadlock
	for ; at != 0; at = next[at] {
		if i := slices.IndexFunc(way, func(s Stuck) bool { return s.Session == at }); i >= 0 {
			return way[i:]
		}
		way = append(way, waits[at])
	}
	return nil
}

// asking is an acquire.
type asking struct{ session, sequence uint64 }

// blockers are, for each who waits for the lock, a stuck session that keeps it from that one for good; 0 = there is none.
func blockers(l *dlmv1.LockInfo, stuck map[uint64]bool) []uint64 {
	by, ahead := make([]uint64, len(l.GetWaiters())), uint64(0)
	for _, w := range l.GetWaiters() {
		if w.GetReplaces() != 0 && w.GetWaitDeadline() == 0 && stuck[w.GetSession()] {
			ahead = w.GetSession() // comes before all others
		}
	}
	for i, w := range l.GetWaiters() {
		if w.GetWaitDeadline() != 0 {
			continue
		}
		if by[i] = holder(l, w, stuck); by[i] == 0 && w.GetReplaces() == 0 {
			by[i] = ahead // nobody overtakes
		}
		if (by[i] != 0 || w.GetTogether() > 0) && ahead == 0 && stuck[w.GetSession()] { // who wants several may wait for another one
			ahead = w.GetSession()
		}
	}
	return by
}

func holder(l *dlmv1.LockInfo, w *dlmv1.Waiter, stuck map[uint64]bool) uint64 {
	kept, by := uint64(0), uint64(0)
	for _, h := range l.GetHolders() {
		if !stuck[h.GetSession()] || h.GetRevoked() || h.GetHoldDeadline() != 0 ||
			w.GetReplaces() != 0 && h.GetToken() == w.GetReplaces() {
			continue
		}
		if h.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE || w.GetMode() == dlmv1.Mode_MODE_EXCLUSIVE {
			return h.GetSession()
		}
		kept, by = kept+h.GetWeight(), h.GetSession()
	}
	if w.GetWeight() > l.GetPermits()-min(kept, l.GetPermits()) {
		return by
	}
	return 0
}
