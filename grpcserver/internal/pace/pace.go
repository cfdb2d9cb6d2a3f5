// Package pace keeps new connections from delaying the clients that are already connected.
//
// Go's scheduler has no priorities: sockets that have data, and goroutines that can run, wait in order
// of arrival. Setting up a connection costs as much as several renewals, and with TLS as much as dozens.
// Many clients that connect at once would therefore put seconds of work ahead of every renewal.
//
// So a Pacer works in rounds. In each round it goes to the back of that queue itself, and when it has
// reached the front it lets a few connections in. A request thus never waits behind more than a few
// of them, and they still get all the time that nothing else needs. The length of a round is also how
// long a request waits to be read, which no other part of the server can see.
package pace

import (
	"sync"
	"time"
)

const (
	// A round lets from 1 to maxQuota connections in. The number doubles while more are waiting, and
	// is halved after a round of longRound or more.
	maxQuota  = 16
	longRound = 250 * time.Millisecond
	// sampleEvery is the pause between rounds that only measure.
	sampleEvery = 200 * time.Millisecond
	// Delay reports a round's length for memoryRounds times that length, which is about how long a
	// request takes. maxMemory caps that time, so that a process recovers soon after a pause.
	memoryRounds = 4
	maxMemory    = 2 * time.Second
)

// Pacer is safe for concurrent use. It has a goroutine only during a round.
type Pacer struct {
	yield   func()
	tickets chan struct{} // one for each connection that may begin

	mu      sync.Mutex
	running bool // a round is in progress
	quota   int  // how many tickets the last round has issued
	began   time.Time
	ended   time.Time
	// peak is the length of a recent round. Delay reports it until peakUntil, because clients that are
	// answered together also return together, with quiet moments in between.
	peak      time.Duration
	peakUntil time.Time
}

// New returns a Pacer. The function yield must return when the server has begun all the work that was
// waiting when it was called; see Yield.
func New(yield func()) *Pacer {
	p := &Pacer{yield: yield, tickets: make(chan struct{}, maxQuota)}
	p.issueTickets(0)
	return p
}

// Await blocks until a new connection may be set up. Callers go on in order of arrival.
func (p *Pacer) Await() {
	<-p.tickets
	p.mu.Lock()
	defer p.mu.Unlock()
	p.start()
}

// Delay returns how long requests have lately waited to be read. Calls also trigger new measurements, so
// a caller must call it regularly.
func (p *Pacer) Delay() (delay time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	if now.Before(p.peakUntil) {
		delay = p.peak
	}
	if p.running {
		return max(delay, now.Sub(p.began))
	}
	if now.Sub(p.ended) >= sampleEvery {
		p.start()
	}
	return delay
}

// start begins a round, unless one is in progress. The caller holds mu.
func (p *Pacer) start() {
	if !p.running {
		p.running, p.began = true, time.Now()
		go p.round()
	}
}

func (p *Pacer) round() {
	p.yield()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running, p.ended = false, time.Now()
	took := p.ended.Sub(p.began)
	if took >= p.peak || !p.ended.Before(p.peakUntil) {
		p.peak, p.peakUntil = took, p.ended.Add(min(max(memoryRounds*took, sampleEvery), maxMemory))
	}
	p.issueTickets(took)
}

// issueTickets lets a few connections in, now or when they come. The caller holds mu.
func (p *Pacer) issueTickets(lastRound time.Duration) {
	unused := len(p.tickets)
	if unused == 0 && lastRound < longRound {
		p.quota *= 2
	} else {
		p.quota /= 2
	}
	p.quota = min(max(p.quota, 1), maxQuota)
	for range p.quota - unused {
		p.tickets <- struct{}{}
	}
}
