package grpcserver

import "time"

// When a sync ends on a server with many active connections, more requests have reached its sockets
// than its readers have had time for. A batch that started at once would miss them, and a sync costs
// more CPU time than several requests. So the event loop sends its responses, lets the readers run, and
// only then starts the batch. It never waits for requests that have not arrived.

const (
	// gatherRounds is how often the readers run, as long as they find more.
	gatherRounds = 4
	// maxGather bounds the delay of a batch, and of a heartbeat, behind the readers.
	maxGather = time.Millisecond
)

// gatherer lets the readers run. Its own goroutine yields, so that the event loop can stop waiting.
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

// ready reports whether gather may be called. It is mostly false on an overloaded server.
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
