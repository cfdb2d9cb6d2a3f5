package listener

import (
	"log/slog"
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/wal"
)

// A process may have so many files open and no more, and a server whose disk finds no descriptor stands still. So they are divided:
// the server keeps ownFiles and two for each data file that may be open, and connections get the rest. One that comes beyond that is
// told so, or closed: whoever is connected keeps what he has.

const (
	// ownFiles are for all but data files and connections: the log, a snapshot, the directory and its lock, standard streams, the
	// listeners, those who ask for metrics (adminConns), other members (memberRoom), those who are told that there is no room (lobby), and
	// some to spare.
	ownFiles = 64
	// lobby is how many connections are open beyond the limit: to be told of it, or to prove that they are of another member.
	Overflow = 8
	// memberRoom is how many connections of other members do not count for the limit. A leader full of clients must not lose them.
	memberRoom = 12
	// lobbyTime is how long that may take.
	RefusalTime = time.Second
	// fewFiles: a limit below it is worth a warning.
	FewFiles = 256
	// crowdNews is how often the log says that connections are refused.
	crowdNews = 10 * time.Second
)

// divideFiles says how many data files and connections may be open if the process may have limit files open.
func DivideFiles(limit uint64) (dataFiles int, connections int64) {
	left := int64(min(limit, math.MaxInt32)) - ownFiles
	dataFiles = int(min(max(left/8, 1), wal.DefaultOpenFiles))
	return dataFiles, max(left-2*int64(dataFiles), 4)
}

// filesLimit is how many files this process may have open. Go's runtime has raised it as far as it may.
func FilesLimit() uint64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 1024 // what most systems allow
	}
	return uint64(l.Cur)
}

var ErrFull = status.Error(codes.ResourceExhausted,
	"the server has reached its connection limit: close some connections, or raise its open file limit (ulimit -n, LimitNOFILE=)")

// crowd knows how many connections there may be, and tells of those who were refused.
type crowd struct {
	most    int64
	files   uint64 // the limit that it comes from, 0 if somebody has chosen another
	log     *slog.Logger
	refused atomic.Int64
	told    atomic.Int64 // when the log spoke of it last, in nanoseconds of the wall clock
}

// refuse takes note of a connection that was refused.
func (c *crowd) refuse() {
	n := c.refused.Add(1)
	now := time.Now().UnixNano()
	if last := c.told.Load(); now-last < int64(crowdNews) || !c.told.CompareAndSwap(last, now) {
		return
	}
	args := []any{"connections", c.most, "refused", n}
	if c.files > 0 {
		args = append(args, "open_files_limit", c.files)
	}
	c.log.Warn("refusing connections: the connection limit is reached; raise the open file limit (ulimit -n, LimitNOFILE=) or find the client that opens so many", args...)
}
