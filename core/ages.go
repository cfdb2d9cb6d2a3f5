package core

// agesPerScan bounds the work of one call of ScanAges, apart from the locks that are not indexed.
const agesPerScan = 1024

// Ages says for how long a lock has been in use, in nanoseconds up to the last entry.
type Ages struct {
	Lock string
	Hold uint64 // of the oldest hold, or 0
	Wait uint64 // of the oldest waiter, or 0
}

// ScanAges visits a bounded number of locks. Start with "", and pass each result to the next call
// until it is "". Entries may be applied in between: every lock that exists throughout is visited at
// least once.
func (c *Core) ScanAges(from string, visit func(Ages)) (next string) {
	if from == "" { // the recent locks go first, because they may move into the index behind the scan
		for l := c.locks.names.firstRecent; l != nil; l = l.link.next {
			visit(c.agesOf(l))
		}
	}
	visited := 0
	for l := range c.locks.names.sorted.from(from) {
		if visited == agesPerScan {
			return l.name
		}
		visit(c.agesOf(l))
		visited++
	}
	return ""
}

func (c *Core) agesOf(l *lock) Ages {
	ages := Ages{Lock: l.name}
	if h := l.holds.first; h != nil {
		ages.Hold = c.now - h.granted
	}
	if w := l.waiters.first; w != nil {
		ages.Wait = c.now - w.since
	}
	return ages
}

// OpenEndedHold returns the token and the age of a lock's newest hold. It returns 0, 0 if the lock has
// no hold, or if that hold will end by itself because it has a hold limit or is revoked.
func (c *Core) OpenEndedHold(name string) (token, age uint64) {
	l := c.locks.byName[name]
	if l == nil {
		return 0, 0
	}
	h := l.holds.last
	if h == nil || h.deadline() != 0 {
		return 0, 0
	}
	return h.token, c.now - h.granted
}
