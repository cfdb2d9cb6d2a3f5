package listener

import (
	"log/slog"
	"math"
	"runtime/debug"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// A server stalls if disk I/O cannot get a file descriptor, so descriptors are divided in advance. The
// server reserves ownFiles, plus a share for data files and overflow slots, and connections get the
// rest. A connection beyond the limit gets an overflow slot, in which it stays just long enough to be
// identified, and is usually refused; existing ones are evicted only after a failover (Mux.Reserve).

const (
	// ownFiles covers the log, a snapshot, the directory and its lock, standard streams, listeners,
	// admin connections, member slots, minOverflow and a few spares.
	ownFiles = 64
	// minOverflow is the least number of overflow slots.
	minOverflow = 8
	// maxShare caps the descriptors for data files and further overflow slots.
	maxShare = 256
	// memberSlots is how many connections of members do not count against the limit. A leader that
	// is full of clients must stay reachable for them.
	memberSlots = 20
	// RefusalTime is how long a connection stays open to be refused.
	RefusalTime = time.Second
	// FewFiles is the descriptor limit below which the server warns.
	FewFiles = 256
	// warnEvery is how often refused connections are logged.
	warnEvery = 10 * time.Second
)

// Budget says how many data files and connections may be open at once.
type Budget struct {
	DataFiles   int // each takes two descriptors
	Connections int64
	// Overflow is the number of overflow slots. A connection in one is refused, unless it turns out to
	// be from a member or a lock holder. Finding that out takes up to two round trips. Each new
	// connection evicts the oldest when the slots are full, so too few slots would keep distant members
	// and holders out.
	Overflow int
}

// DivideFiles returns the budget under a descriptor limit.
func DivideFiles(limit uint64) Budget {
	left := int64(min(limit, math.MaxInt32)) - ownFiles
	pairs := int(min(max(left/8, 1), maxShare/2))
	forOverflow := pairs / 4
	return Budget{
		DataFiles:   pairs - forOverflow,
		Connections: max(left-2*int64(pairs), 4),
		Overflow:    minOverflow + 2*forOverflow,
	}
}

const (
	// clientBytes and tlsClientBytes are the memory that is set aside for each client. That leaves
	// room for an active one; docs/benchmarks.md has what an idle one takes.
	clientBytes    = 48 << 10
	tlsClientBytes = 64 << 10
	// minClients keeps a server with a tiny memory limit usable.
	minClients = 256
	// assumedMemory stands in for a machine's memory if that is unknown.
	assumedMemory = 4 << 30
)

// ClientsIn returns how many clients fit into the given bytes of memory.
func ClientsIn(memory int64, withTLS bool) int64 {
	if withTLS {
		return max(memory/tlsClientBytes, minClients)
	}
	return max(memory/clientBytes, minClients)
}

// MemoryLimit returns how many bytes this process may use: the Go runtime's limit, which cmd/server
// derives from the cgroup, or the machine's memory if that is less.
func MemoryLimit() int64 { return min(debug.SetMemoryLimit(-1), physicalMemory()) }

// ErrFull refuses a connection beyond the limit.
var ErrFull = status.Error(codes.ResourceExhausted,
	"the server has reached its connection limit: close some connections, or raise its open file limit (ulimit -n, LimitNOFILE=) or its memory limit")

// connLimit holds the connection limit and logs refusals.
type connLimit struct {
	most    int64
	files   uint64 // the descriptor limit that it derives from, or 0
	log     *slog.Logger
	refused atomic.Int64
	told    atomic.Int64 // when a refusal was last logged, in Unix nanoseconds
}

// refuse counts a refused connection.
func (c *connLimit) refuse() {
	n := c.refused.Add(1)
	now := time.Now().UnixNano()
	if last := c.told.Load(); now-last < int64(warnEvery) || !c.told.CompareAndSwap(last, now) {
		return
	}
	args := []any{"connections", c.most, "refused", n}
	if c.files > 0 {
		args = append(args, "open_files_limit", c.files)
	}
	args = append(args, "memory_limit", MemoryLimit())
	c.log.Warn("refusing connections: the connection limit is reached; raise the open file limit (ulimit -n, LimitNOFILE=) or the memory limit, or find the client that opens so many", args...)
}
