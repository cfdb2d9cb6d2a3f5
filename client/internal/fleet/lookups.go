package fleet

import "time"

const (
	// LookupGap is the least time between the starts of two lookups of the fleet's members, and between
	// two answers of the watch that reports their changes. A burst of joins then costs each member a few
	// lookups, and not one for each join.
	LookupGap = 250 * time.Millisecond
	// watchedInterval is the least time between lookups while the watch works. It bounds the harm of a
	// watch that hangs.
	watchedInterval = 5 * time.Second
	// intervalPerMember limits a whole fleet at rest to 50 lookups a second, because each lists all members.
	intervalPerMember = 20 * time.Millisecond
	// unwatchedInterval applies while the member has no working watch, and after a failure.
	unwatchedInterval = time.Second
)

func interval(members int) time.Duration {
	return max(watchedInterval, time.Duration(members)*intervalPerMember)
}

// Lookups decides when a member looks the members up. At most one lookup is in flight, so an older
// result never replaces a newer one. The zero value starts with a lookup.
type Lookups struct {
	// Unwatched is the number of the member's watches that do not work at present.
	Unwatched int

	begun        int // the number of lookups so far
	inFlight     bool
	began, ended time.Duration // of the latest lookup
	result       Result        // zero after a failure
	changed      bool          // since that lookup began
}

// Changed records an answer of a watch, or a change of the member's health. A watch's first answer counts
// too, because the members may have changed between the first lookup and the start of the watch.
func (l *Lookups) Changed() { l.changed = true }

// Begun returns the number of lookups that have begun.
func (l *Lookups) Begun() int { return l.begun }

// Next returns when the next lookup is due, or false while one is in flight.
func (l *Lookups) Next() (at time.Duration, ok bool) {
	switch {
	case l.inFlight:
		return 0, false
	case l.begun == 0:
		return 0, true
	case l.result.Members == 0:
		return l.ended + unwatchedInterval, true
	case l.changed:
		return l.began + interval(l.result.Members)/20, true // LookupGap, unless the fleet is large
	case l.Unwatched > 0:
		return l.ended + unwatchedInterval, true
	case l.result.Waits: // the watch may hang
		return l.ended + interval(l.result.Members)/5, true
	}
	return l.ended + interval(l.result.Members), true // counted from the lookup's end, so a slow cluster gets fewer
}

// Begin reports whether a lookup is due. If so, the caller must start it, and call End afterwards.
func (l *Lookups) Begin(now time.Duration) bool {
	if at, ok := l.Next(); !ok || now < at {
		return false
	}
	l.begun++
	l.inFlight, l.began, l.changed = true, now, false
	return true
}

// End records that the lookup, and the member's answer to it, are over. result is zero if either has failed.
func (l *Lookups) End(now time.Duration, result Result) {
	l.inFlight, l.ended, l.result = false, now, result
}
