package placement

import "time"

// MaxLag is how long a healthy member may lack an entry, beyond the time that a quorum needs.
const MaxLag = 2 * time.Second

// Lag measures lag in time, which means the same in a quiet cluster and in a busy one.
type Lag struct {
	// Due is the last index that a healthy member must have.
	Due    uint64
	recent []logged // the growth of the log beyond Due
}

type logged struct {
	index uint64
	at    time.Duration
}

// Record takes the last index of the log. It is called once per tick.
func (l *Lag) Record(now time.Duration, last uint64, quorumTime time.Duration) {
	l.recent = append(l.recent, logged{last, now})
	for now >= l.recent[0].at+MaxLag+quorumTime {
		l.Due, l.recent = l.recent[0].index, l.recent[1:]
	}
	l.Due = min(l.Due, last) // another leader may have cut the log short
}
