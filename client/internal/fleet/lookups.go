package fleet

import "time"

const (
	// LookupGap is the least time between the starts of two lookups of the fleet's members, and between
	// two answers of the watch that reports their changes. A burst of joins then costs each member a few
	// lookups, and not one for each join.
	LookupGap = 250 * time.Millisecond
	// watchedInterval is the time between lookups while the watch works. It bounds the harm of a watch
	// that hangs.
	watchedInterval = 5 * time.Second
	// unwatchedInterval applies while the member has no working watch.
	unwatchedInterval = time.Second
)

// Lookups decides when a member looks the members up. At most one lookup is in flight, so an older
// result never replaces a newer one. The zero value starts with a lookup.
type Lookups struct {
	begun        bool // there has been a lookup
	inFlight     bool
	began, ended time.Duration // of the latest lookup
	changed      bool          // the watch has answered since that lookup began
	watching     bool
}

// Changed records an answer of the watch. Its first answer counts too, because the members may have
// changed between the first lookup and the start of the watch.
func (l *Lookups) Changed() { l.changed, l.watching = true, true }

// WatchFailed records that changes go unreported until the next call of Changed.
func (l *Lookups) WatchFailed() { l.watching = false }

// Next returns when the next lookup is due, or false while one is in flight.
func (l *Lookups) Next() (at time.Duration, ok bool) {
	switch {
	case l.inFlight:
		return 0, false
	case !l.begun:
		return 0, true
	case l.changed:
		return l.began + LookupGap, true
	case l.watching:
		return l.ended + watchedInterval, true // counted from the lookup's end, so a slow cluster gets fewer
	}
	return l.ended + unwatchedInterval, true
}

// Begin reports whether a lookup is due. If so, the caller must start it, and call End afterwards.
func (l *Lookups) Begin(now time.Duration) bool {
	if at, ok := l.Next(); !ok || now < at {
		return false
	}
	l.begun, l.inFlight, l.began, l.changed = true, true, now, false
	return true
}

// End records that the lookup has returned, with or without a result.
func (l *Lookups) End(now time.Duration) { l.inFlight, l.ended = false, now }
