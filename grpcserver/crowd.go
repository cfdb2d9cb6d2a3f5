package grpcserver

// With many active connections, the event loop yields to the goroutines that read from them before each
// of its iterations (turns). Go runs a newly woken goroutine first, so the loop would otherwise run a
// turn for almost every frame. With few connections, yielding only adds latency.

const (
	// crowdPeers is the number of connections in one turn at which yielding begins to pay off.
	crowdPeers = 8
	// crowdTurns is how many turns the loop keeps yielding after that. If one small batch ended the
	// yielding, the following batches would stay small as a result.
	crowdTurns = 8
)

// crowdDetector decides whether the event loop yields.
type crowdDetector struct {
	// syncBlocksReads means that an fsync occupies Go's only processor (GOMAXPROCS is 1). Then a batch
	// never forms unless the loop yields, however many connections are active.
	syncBlocksReads bool
	turnsLeft       int
}

// observe records a turn that has sent frames to the given number of connections, and reports whether
// to yield.
func (d *crowdDetector) observe(peers int) bool {
	d.turnsLeft = max(d.turnsLeft-1, 0)
	if peers >= crowdPeers {
		d.turnsLeft = crowdTurns
	}
	return d.turnsLeft > 0 || d.syncBlocksReads
}
