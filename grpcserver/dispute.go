package grpcserver

import (
	"log/slog"
	"strings"
	"time"

	"dlm/internal/memberid"
)

// disputes logs an error for a dispute: the members' lock tables have diverged, and no majority agrees
// on one. Members report the hashes of their tables, and the node signals a dispute after each report,
// even if a report that would give a majority is still in flight. So only a lasting dispute is logged.
type disputes struct {
	since, last time.Time // first and latest signal of the current dispute
	told        time.Time // when a dispute was last logged
}

const (
	// disputeMeant is how long a dispute must last before it is logged. Members report once a second.
	disputeMeant = 3 * time.Second
	// disputeNews is the least time between two log lines.
	disputeNews = time.Minute
)

func (s *Server) warnDispute(index uint64, members []uint64) {
	s.disputes.seen(s.opts.Logger, time.Now(), index, members)
}

func (d *disputes) seen(log *slog.Logger, now time.Time, index uint64, members []uint64) {
	if now.Sub(d.last) > disputeMeant {
		d.since = now
	}
	if d.last = now; now.Sub(d.since) < disputeMeant || now.Sub(d.told) < disputeNews {
		return
	}
	d.told = now
	ids := make([]string, len(members))
	for i, id := range members {
		ids[i] = memberid.Format(id)
	}
	log.Error("the members' lock tables have diverged, and no majority agrees on one: start any members that are down; if all are up, restart the listed members one at a time",
		"members", strings.Join(ids, " "), "index", index)
}
