package grpcserver

// With many active connections, the event loop lets other readers run before a turn. Go runs a woken
// goroutine next, so the loop would otherwise take a turn for almost every frame. With few connections,
// yielding only adds latency.

const (
	// crowdPeers is the number of connections in one turn at which yielding begins to pay off.
	crowdPeers = 8
	// crowdTurns is how many turns the loop keeps yielding after that. If one small batch ended the
	// yielding, the following batches would stay small as a result.
	crowdTurns = 8
)

// crowdDetector decides whether the event loop yields.
type crowdDetector struct {
	// syncBlocksReads means that a sync occupies Go's only processor. Then a batch never forms unless
	// the loop yields, however many connections are active.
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
