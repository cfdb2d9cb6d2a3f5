// Package gate limits how many goroutines do a kind of work at once. The others wait in the order of
// their arrival, and may give up.
package gate

import (
	"container/list"
	"sync"
)

// Gate is a semaphore with a queue. It is safe for concurrent use.
type Gate struct {
	mu      sync.Mutex
	limit   int
	inside  int
	waiting list.List // of *Ticket; empty while inside < limit
}

// New returns a Gate that admits limit tickets at once.
func New(limit int) *Gate { return &Gate{limit: limit} }

// SetLimit changes the limit. Tickets that are already admitted stay so.
func (g *Gate) SetLimit(limit int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit = limit
	g.admit()
}

// Ticket is a place in the queue, and then in the gate.
type Ticket struct {
	// Admitted is closed when the work may begin.
	Admitted chan struct{}

	gate   *Gate
	queued *list.Element // nil once it is admitted
}

// Enter joins the queue without blocking. The caller must call Leave once.
func (g *Gate) Enter() *Ticket {
	t := &Ticket{Admitted: make(chan struct{}), gate: g}
	g.mu.Lock()
	defer g.mu.Unlock()
	t.queued = g.waiting.PushBack(t)
	g.admit()
	return t
}

// Leave gives up the place, whether or not the ticket was admitted.
func (t *Ticket) Leave() {
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.queued != nil {
		g.waiting.Remove(t.queued)
		return
	}
	g.inside--
	g.admit()
}

// admit fills the free places. The caller holds mu.
func (g *Gate) admit() {
	for ; g.inside < g.limit && g.waiting.Len() > 0; g.inside++ {
		t := g.waiting.Remove(g.waiting.Front()).(*Ticket)
		t.queued = nil
		close(t.Admitted)
	}
}
