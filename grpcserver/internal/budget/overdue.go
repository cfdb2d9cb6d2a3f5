package budget

import "time"

// This file decides when a reservation is overdue: its transfer is too slow, or it has been held for too
// long. An overdue reservation is evicted as soon as another message needs the memory.

const (
	// minRate is the rate, in bytes per second, at which a transfer never becomes overdue.
	minRate = 32 << 10
	// grace is how far a connection may fall behind minRate. It covers round trips and retransmissions.
	grace = 5 * time.Second
	// maxCredit limits the time that a connection earns by exceeding minRate. It covers a client that
	// reads a page of a file at once, and then processes it at minRate.
	maxCredit = 8 * time.Second
	// arrivalGrace is the fixed part of ArrivalTime.
	arrivalGrace = 30 * time.Second
	// socketBytes is the assumed size of a socket's send buffer, which may have to drain before a write
	// proceeds.
	socketBytes = 4 << 20

	checkEvery = time.Second
)

func atMinRate(bytes int64) time.Duration { return time.Duration(bytes) * time.Second / minRate }

// ArrivalTime is the timeout for receiving a request of this size, which applies even if nobody waits
// for memory. It is 158 s for 4 MiB.
func ArrivalTime(bytes int64) time.Duration { return arrivalGrace + atMinRate(bytes) }

// SendTime is the timeout for writing a response of this size.
func SendTime(bytes int) time.Duration { return ArrivalTime(int64(bytes) + socketBytes) }

// Conn is the connection that carries a message. Its rate counts instead of the message's, because
// many calls may share it. The type must be comparable.
type Conn interface {
	// Transferred returns how many bytes it has carried, in both directions together.
	Transferred() int64
	// AfterClose is like context.AfterFunc for the end of the connection.
	AfterClose(f func()) (stop func() bool)
}

// limit decides when a reservation is overdue.
type limit struct {
	isOverdue func() bool // called every checkEvery
	evict     func()      // frees the memory; may be nil
	detach    func() bool // cancels the callback of Conn.AfterClose; may be nil
	timer     *time.Timer
	listed    bool // in Budget.overdue
}

// Watch is called when a message's transfer begins. From then on the reservation ends with its
// connection, and is overdue while the connection is too slow. If it is evicted, evict must free its
// memory.
func (r *Reservation) Watch(evict func()) {
	if r == nil || r.conn == nil {
		return
	}
	now := time.Now()
	p := progress{conn: r.conn, due: now.Add(grace), last: now.Add(SendTime(2 * r.budget.size))}
	l := &limit{isOverdue: p.isBehind, evict: evict, detach: r.conn.AfterClose(r.Release)}
	if !r.setLimit(l) {
		l.detach()
	}
}

// progress compares a connection with minRate.
type progress struct {
	conn    Conn
	counted int64     // bytes already credited to due
	due     time.Time // when it falls behind, unless it transfers more
	last    time.Time // overdue from then on, even if other calls keep conn busy
}

func (p *progress) isBehind() bool {
	now, total := time.Now(), p.conn.Transferred()
	earned := atMinRate(min(total-p.counted, socketBytes)) // more could overflow
	ahead := min(p.due.Sub(now)+earned, grace+maxCredit)
	p.counted, p.due = total, now.Add(max(ahead, 0))
	return ahead < 0 || now.After(p.last)
}

// expireAfter makes the reservation overdue after d. Its eviction then frees nothing.
func (r *Reservation) expireAfter(d time.Duration) {
	if r == nil {
		return
	}
	began := time.Now()
	r.setLimit(&limit{isOverdue: func() bool { return time.Since(began) >= d }})
}

// setLimit replaces the limit; l may be nil. It reports false if the reservation has already ended.
func (r *Reservation) setLimit(l *limit) bool {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	b.clearLimit(r)
	if r.active && l != nil {
		r.limit = l
		l.timer = time.AfterFunc(checkEvery, func() { b.check(r, l) })
	}
	return r.active
}

func (b *Budget) check(r *Reservation, l *limit) {
	overdue := l.isOverdue()
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case r.limit != l: // it was cleared meanwhile
		return
	case overdue && len(b.queue) > 0:
		b.evict(r)
		return
	case overdue && !l.listed:
		b.overdue = append(b.overdue, r)
	case !overdue && l.listed:
		b.overdue = without(b.overdue, r)
	}
	l.listed = overdue
	l.timer.Reset(checkEvery)
}

func (b *Budget) clearLimit(r *Reservation) {
	l := r.limit
	if l == nil {
		return
	}
	r.limit = nil
	l.timer.Stop()
	if l.detach != nil {
		l.detach()
	}
	if l.listed {
		b.overdue = without(b.overdue, r)
	}
}
