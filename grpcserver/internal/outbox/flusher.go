package outbox

import (
	"runtime"
	"sync"
)

// flushGroup is how many connections a goroutine writes to without a break. A write takes several
// microseconds, so more would delay the event loop and leave other cores idle.
const flushGroup = 32

// assistGroup is how many connections Assist writes to.
const assistGroup = 8

// Flusher flushes peers (clients' connections) in the order in which they were given frames. It starts
// at most one goroutine for each processor: thousands of responses must not fill the run queue, or
// heartbeats would wait behind them. The zero value is ready, and is safe for concurrent use.
type Flusher struct {
	mu      sync.Mutex
	queue   []interface{ Flush() }
	workers int
}

// Flush flushes a few peers on the caller's goroutine if no others wait, and queues the rest.
func (f *Flusher) Flush(peers []Peer) {
	if len(peers) == 0 {
		return
	}
	for _, p := range f.enqueue(peers) {
		p.Flush()
	}
}

// enqueue returns the peers that it leaves to the caller.
func (f *Flusher) enqueue(peers []Peer) (own []Peer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queue) == 0 {
		n := min(len(peers), flushGroup)
		own, peers = peers[:n], peers[n:]
	}
	for _, p := range peers {
		f.queue = append(f.queue, p)
	}
	groups := (len(f.queue) + flushGroup - 1) / flushGroup
	for wanted := min(groups, runtime.GOMAXPROCS(0)); f.workers < wanted; f.workers++ {
		go f.work()
	}
	return own
}

// Assist flushes a few of the queued peers, if there are any. A connection's reader calls it for each
// frame. Readers are many and the workers few, so an overloaded server would otherwise go on reading
// requests and hardly ever respond.
func (f *Flusher) Assist() {
	f.mu.Lock()
	group := f.dequeue(assistGroup)
	f.mu.Unlock()
	for _, p := range group {
		p.Flush()
	}
}

// Yield returns when the peers that are queued now have been flushed, or are being flushed.
func (f *Flusher) Yield() {
	f.mu.Lock()
	if len(f.queue) == 0 {
		f.mu.Unlock()
		return
	}
	reached := make(marker)
	f.queue = append(f.queue, reached)
	f.mu.Unlock()
	<-reached
}

// marker is a queue entry that signals when a worker reaches it.
type marker chan struct{}

func (m marker) Flush() { close(m) }

func (f *Flusher) work() {
	for group := f.take(); group != nil; group = f.take() {
		for _, p := range group {
			p.Flush()
		}
		runtime.Gosched()
	}
}

// take removes the next group from the queue. If it returns nil, the worker must end.
func (f *Flusher) take() (group []interface{ Flush() }) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.queue) == 0 {
		f.queue = nil
		f.workers--
		return nil
	}
	return f.dequeue(flushGroup)
}

// dequeue removes up to n peers from the queue. The caller holds mu.
func (f *Flusher) dequeue(n int) (group []interface{ Flush() }) {
	n = min(len(f.queue), n)
	group, f.queue = f.queue[:n], f.queue[n:]
	return group
}
