package grpcserver

// With many active connections, the event loop lets other readers run before a turn. Go runs a woken
// goroutine next, so the loop would otherwise take a turn for almost every frame. With few connections,
// yielding only adds latency.

const (
	// crowdPeers is the number of connections from which yielding pays.
	crowdPeers = 8
	// crowdTurns is for how many turns such a number counts. If one small batch ended the yielding, the
	// next batches would be small because of that.
	crowdTurns = 8
)

// crowdDetector decides whether the event loop yields.
type crowdDetector struct {
	// syncBlocksReads means that a sync keeps Go's only processor. Then a batch never forms unless the
	// loop yields, however many connections are active.
	syncBlocksReads bool
	turnsLeft       int
}

// observe records a turn that has sent frames to so many connections, and reports whether to yield.
func (d *crowdDetector) observe(peers int) bool {
	d.turnsLeft = max(d.turnsLeft-1, 0)
	if peers >= crowdPeers {
		d.turnsLeft = crowdTurns
	}
	return d.turnsLeft > 0 || d.syncBlocksReads
}
