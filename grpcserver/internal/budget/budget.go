// Package budget limits the memory of large requests and responses while they are in transit.
//
// A large message needs a [Reservation]. It may keep that for any time while nobody else needs the
// memory. Otherwise the reservation is evicted once it is overdue, which usually means that its
// connection is too slow (overdue.go).
//
// Reservations are granted in order of arrival, but half of a budget is kept for connections that have
// no reservation yet. So a slow client cannot fill a budget by making many calls at once.
package budget

import (
	"context"
	"slices"
	"sync"
)

// Budget is a number of bytes that reservations share. It is safe for concurrent use.
type Budget struct {
	size int

	mu      sync.Mutex
	used    int            // by the granted reservations; at most size
	granted map[Conn]int   // how many granted reservations each connection has
	queue   []*Reservation // waiting
	overdue []*Reservation // empty unless queue is empty
}

// New returns a budget of the given size. A larger message gets all of it.
func New(bytes int) *Budget { return &Budget{size: bytes, granted: map[Conn]int{}} }

// Reservation is the right to use some of a budget. Nil stands for a message that needs none.
type Reservation struct {
	budget *Budget
	conn   Conn          // may be nil
	ready  chan struct{} // closed when a reservation that had to wait is granted

	// Guarded by budget.mu.
	bytes  int
	active bool
	limit  *limit // nil if it cannot become overdue
}

// TryReserve returns a reservation, or nil if it would have to wait. conn may be nil.
func (b *Budget) TryReserve(conn Conn, bytes int) *Reservation {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := &Reservation{budget: b, conn: conn, bytes: min(bytes, b.size)}
	if !b.grantNow(r) {
		return nil
	}
	return r
}

// reserveSpare returns a reservation if three quarters of the budget stay free, and otherwise nil.
func (b *Budget) reserveSpare(conn Conn, bytes int) *Reservation {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used+bytes > b.size/4 {
		return nil
	}
	r := &Reservation{budget: b, conn: conn, bytes: bytes}
	b.grant(r)
	return r
}

// Reserve waits for a reservation. It fails only if ctx ends while it waits.
func (b *Budget) Reserve(ctx context.Context, conn Conn, bytes int) (*Reservation, error) {
	r := &Reservation{budget: b, conn: conn, bytes: min(bytes, b.size), ready: make(chan struct{})}
	b.mu.Lock()
	if b.grantNow(r) {
		b.mu.Unlock()
		return r, nil
	}
	b.queue = append(b.queue, r)
	b.mu.Unlock()
	select {
	case <-r.ready:
		return r, nil
	case <-ctx.Done():
		r.Release()
		return nil, ctx.Err()
	}
}

// grantNow grants r if it need not wait, and reports whether it did. It evicts overdue reservations to
// make room.
func (b *Budget) grantNow(r *Reservation) bool {
	if !b.makeRoom(r, r.bytes) {
		return false
	}
	if len(b.queue) > 0 && !r.isSole() {
		return false
	}
	if slices.ContainsFunc(b.queue, (*Reservation).isSole) {
		return false
	}
	b.grant(r)
	return true
}

// makeRoom evicts overdue reservations until r can have more bytes, and reports whether it can.
func (b *Budget) makeRoom(r *Reservation, more int) bool {
	for !b.fits(r, more) && len(b.overdue) > 0 {
		b.evict(b.overdue[0])
	}
	return b.fits(r, more)
}

func (b *Budget) fits(r *Reservation, more int) bool {
	if r.isSole() {
		return b.used+more <= b.size
	}
	return b.used+more <= b.size/2
}

// isSole reports whether the reservation's connection holds no other granted reservation.
func (r *Reservation) isSole() bool {
	others := r.budget.granted[r.conn]
	if r.active {
		others--
	}
	return r.conn == nil || others == 0
}

func (b *Budget) grant(r *Reservation) {
	b.used += r.bytes
	b.granted[r.conn]++
	r.active = true
}

func (b *Budget) evict(r *Reservation) {
	if free := r.limit.evict; free != nil {
		go free() // the caller may hold a mutex that free needs
	}
	b.release(r)
}

// release removes a reservation that waits or is granted.
func (b *Budget) release(r *Reservation) {
	b.clearLimit(r)
	if r.active {
		r.active = false
		b.used -= r.bytes
		b.granted[r.conn]--
	} else {
		b.queue = without(b.queue, r)
	}
	if b.granted[r.conn] == 0 {
		delete(b.granted, r.conn)
	}
	b.grantWaiting()
}

// grantWaiting grants the waiting reservations that fit, in order. A connection's sole reservation may
// overtake those of connections that already have one. No other reservation overtakes.
func (b *Budget) grantWaiting() {
	for i := 0; i < len(b.queue); {
		r := b.queue[i]
		isNext := i == 0 || r.isSole()
		switch {
		case isNext && b.fits(r, r.bytes):
			b.grant(r)
			close(r.ready)
			b.queue = slices.Delete(b.queue, i, i+1)
		case r.isSole():
			return
		default:
			i++
		}
	}
}

func without(all []*Reservation, r *Reservation) []*Reservation {
	return slices.DeleteFunc(all, func(other *Reservation) bool { return other == r })
}

// growTo enlarges a reservation without waiting, and reports whether it could.
func (r *Reservation) growTo(bytes int) bool {
	b := r.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	more := bytes - r.bytes
	if !b.makeRoom(r, more) || !r.active {
		return false
	}
	r.bytes += more
	b.used += more
	return true
}

// Release returns the bytes to the budget. It may be called again.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	r.budget.mu.Lock()
	defer r.budget.mu.Unlock()
	r.budget.release(r)
}
