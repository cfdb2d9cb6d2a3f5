// Package budget limits the memory of large requests and responses while they are in transit.
//
// A large message takes a [Turn] for all of its bytes before the first is read or sent, so two
// messages never wait for each other. Turns are given in order of arrival. A turn may be kept for
// any time while nobody else wants one. Otherwise it is taken away once it is overdue.
package budget

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Budget is a number of bytes that turns share. It is safe for concurrent use.
type Budget struct {
	size int

	mu      sync.Mutex
	used    int     // by the turns that have begun; at most size
	queue   []*Turn // waiting
	overdue []*Turn // empty unless queue is
}

// New returns a budget of so many bytes. A larger message gets all of it.
func New(bytes int) *Budget { return &Budget{size: bytes} }

// Turn is the right to use some of a budget. A nil Turn stands for a message that needs none.
type Turn struct {
	budget *Budget
	bytes  int
	begun  chan struct{} // closed when a turn that had to wait begins

	// Guarded by budget.mu.
	active bool
	timer  *time.Timer // nil without a limit
	evict  func()
}

// TryTake returns a turn, or nil if it would have to wait.
func (b *Budget) TryTake(bytes int) *Turn {
	b.mu.Lock()
	defer b.mu.Unlock()
	t := &Turn{budget: b, bytes: min(bytes, b.size)}
	if !b.beginNow(t) {
		return nil
	}
	return t
}

// Take waits for a turn. It fails only if ctx ends while it waits.
func (b *Budget) Take(ctx context.Context, bytes int) (*Turn, error) {
	t := &Turn{budget: b, bytes: min(bytes, b.size), begun: make(chan struct{})}
	b.mu.Lock()
	if b.beginNow(t) {
		b.mu.Unlock()
		return t, nil
	}
	b.queue = append(b.queue, t)
	b.mu.Unlock()
	select {
	case <-t.begun:
		return t, nil
	case <-ctx.Done():
		t.End()
		return nil, ctx.Err()
	}
}

// Waiting returns how many calls of Take wait.
func (b *Budget) Waiting() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue)
}

// beginNow begins a turn that need not wait, if necessary at the cost of overdue ones.
func (b *Budget) beginNow(t *Turn) bool {
	for !b.fits(t) && len(b.overdue) > 0 {
		b.takeAway(b.overdue[0])
	}
	if len(b.queue) > 0 || !b.fits(t) {
		return false
	}
	b.begin(t)
	return true
}

func (b *Budget) fits(t *Turn) bool { return b.used+t.bytes <= b.size }

func (b *Budget) begin(t *Turn) {
	b.used += t.bytes
	t.active = true
}

func (b *Budget) takeAway(t *Turn) {
	if t.evict != nil {
		go t.evict() // the caller may hold a lock that evict needs
	}
	b.end(t)
}

// end removes a turn that waits or has begun, and begins those that then fit.
func (b *Budget) end(t *Turn) {
	b.clearLimit(t)
	if t.active {
		b.used -= t.bytes
		t.active = false
	} else {
		b.queue = without(b.queue, t)
	}
	for len(b.queue) > 0 && b.fits(b.queue[0]) {
		b.begin(b.queue[0])
		close(b.queue[0].begun)
		b.queue = b.queue[1:]
	}
}

func (b *Budget) clearLimit(t *Turn) {
	if t.timer != nil && !t.timer.Stop() {
		b.overdue = without(b.overdue, t)
	}
	t.timer, t.evict = nil, nil
}

func without(turns []*Turn, t *Turn) []*Turn {
	return slices.DeleteFunc(turns, func(other *Turn) bool { return other == t })
}

// End gives the bytes back. It may be called again.
func (t *Turn) End() {
	if t == nil {
		return
	}
	t.budget.mu.Lock()
	defer t.budget.mu.Unlock()
	t.budget.end(t)
}

// unlimit removes the turn's limit. It reports false if the turn has already ended.
func (t *Turn) unlimit() bool {
	if t == nil {
		return true
	}
	t.budget.mu.Lock()
	defer t.budget.mu.Unlock()
	t.budget.clearLimit(t)
	return t.active
}

// Limit makes the turn overdue after d, and replaces any earlier limit. If the turn is then taken
// away, evict is called to free its memory, unless it is nil. Limit reports false if the turn has
// already ended.
func (t *Turn) Limit(d time.Duration, evict func()) bool {
	if t == nil {
		return true
	}
	b := t.budget
	b.mu.Lock()
	defer b.mu.Unlock()
	if !t.active {
		return false
	}
	b.clearLimit(t)
	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		switch {
		case t.timer != timer: // the limit was cleared while this call waited for the lock
		case len(b.queue) > 0:
			b.takeAway(t)
		default:
			b.overdue = append(b.overdue, t)
		}
	})
	t.timer, t.evict = timer, evict
	return true
}
