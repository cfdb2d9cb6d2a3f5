package permission

// Quota limits what one client may have at once, and its requests per second.
type Quota struct {
	Sessions, Locks, Waiters, Requests QuotaLimit
}

type QuotaLimit struct {
	Max  uint64 // 0 means unlimited
	Line int    // the line of the permissions that sets it
}

// HalfCovers reports whether n is at most half of the limit.
func (l QuotaLimit) HalfCovers(n uint64) bool { return l.Max == 0 || n <= l.Max/2 }

func (q *Quota) field(name string) *QuotaLimit {
	switch name {
	case "sessions":
		return &q.Sessions
	case "locks":
		return &q.Locks
	case "waiters":
		return &q.Waiters
	case "requests":
		return &q.Requests
	}
	return nil
}

var quotaNames = []string{"sessions", "locks", "waiters", "requests"}

// merge adds the limits of another quota. If both set a limit, the earlier line wins.
func (q *Quota) merge(other Quota) {
	for _, name := range quotaNames {
		ours, theirs := q.field(name), other.field(name)
		if theirs.Max != 0 && (ours.Max == 0 || theirs.Line < ours.Line) {
			*ours = *theirs
		}
	}
}
