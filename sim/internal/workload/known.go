package workload

import (
	"cmp"
	"slices"

	"dlm/sim/internal/observe"
)

// known has the sessions and holds that any actor was told of, oldest first. Operations pick their
// targets from it by Op.Which. A picker that finds no token returns 1, which is never granted.
type known struct {
	sessions []uint64
	holds    []observe.Hold
}

func (k *known) addHold(h observe.Hold) { k.holds = append(k.holds, h) }

func (k *known) hasToken(token uint64) bool {
	return slices.ContainsFunc(k.holds, func(h observe.Hold) bool { return h.Token == token })
}

func (k *known) anySession(which uint64) uint64 { return cmp.Or(pick(k.sessions, which), 1) }
func (k *known) anyToken(which uint64) uint64   { return cmp.Or(pick(k.holds, which).Token, 1) }

// recentSession returns a session that is probably live, or 0.
func (k *known) recentSession(which uint64) uint64 { return pickRecent(k.sessions, 6, which) }

// recentHolder returns the session of a recent grant, or 0.
func (k *known) recentHolder(which uint64) uint64 { return pickRecent(k.holds, 3, which).Session }

func (k *known) recentToken(which uint64) uint64 {
	return cmp.Or(pickRecent(k.holds, 3, which).Token, 1)
}

// recentTokenOf returns one of a lock's last four tokens.
func (k *known) recentTokenOf(lock string, which uint64) uint64 {
	var tokens []uint64
	for i := len(k.holds) - 1; i >= 0 && len(tokens) < 4; i-- {
		if h := &k.holds[i]; h.Lock == lock && !slices.Contains(tokens, h.Token) {
			tokens = append(tokens, h.Token)
		}
	}
	return cmp.Or(pick(tokens, which), 1)
}

func pick[T any](all []T, which uint64) (zero T) {
	if len(all) == 0 {
		return zero
	}
	return all[which%uint64(len(all))]
}

// pickRecent picks among the last few elements.
func pickRecent[T any](all []T, few, which uint64) (zero T) {
	n := uint64(len(all))
	if n == 0 {
		return zero
	}
	return all[n-1-which%min(n, few)]
}
