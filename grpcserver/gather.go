package grpcserver

import "time"

// When an fsync of the log ends on a server with many active connections, more requests have reached its
// sockets than the goroutines that read them (the readers) have had time for. A batch that started at
// once would miss them, and a sync costs more CPU time than several requests. So the event loop sends
// its responses, lets the readers run, and only then starts the batch. It never waits for requests that
// have not arrived.

const (
	// gatherRounds is the most times that the gatherer yields to the readers before one batch. It stops
	// earlier if they deliver no new event.
	gatherRounds = 4
	// maxGather bounds how long the event loop waits for the readers, which delays batches and
	// heartbeats.
	maxGather = time.Millisecond
)

// gatherer yields to the readers on the event loop's behalf. It does so on a goroutine of its own, so
// that the event loop can stop waiting after maxGather.
type gatherer struct {
	start, done chan struct{} // capacity 1
	timer       *time.Timer
	late        bool // the event loop has stopped waiting, and has not received from done since
}

func newGatherer() *gatherer {
	return &gatherer{start: make(chan struct{}, 1), done: make(chan struct{}, 1), timer: time.NewTimer(0)}
}

// run returns when start is closed. pending counts the events that the readers have delivered.
func (g *gatherer) run(yield func(), pending func() int) {
	for range g.start {
		for range gatherRounds {
			before := pending()
			yield()
			if pending() <= before {
				break
			}
		}
		g.done <- struct{}{}
	}
}

// ready reports whether gather may be called: the previous yielding has finished. On an overloaded
// server it mostly has not.
func (g *gatherer) ready() bool {
	select {
	case <-g.done:
		g.late = false
	default:
	}
	return !g.late
}

// gather returns when the readers have delivered what has arrived, or after maxGather.
func (g *gatherer) gather() {
	g.start <- struct{}{}
	g.timer.Reset(maxGather)
	defer g.timer.Stop()
	select {
	case <-g.done:
	case <-g.timer.C:
		g.late = true
	}
}
