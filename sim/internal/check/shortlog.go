package check

import (
	"strings"
	"time"

	"dlm/sim/internal/observe"
)

// logPerSnapshot is how many times longer than a snapshot the log may be before the next is due.
const logPerSnapshot = 16

// reservedWithin allows for a node that learns only from its next sync marker that a spare was taken.
const reservedWithin = 1500 * time.Millisecond

// shortLogChecker judges the files of the servers in a plan with Config.BoundedLog. A restart has
// little log to read (L5), and yet the log owns the space of two full-size segments (G10).
type shortLogChecker struct {
	*Suite
	largestSnapshot int64
	lackingFor      map[int]time.Duration // by server: how long it has been idle without its whole reserve
	diedWriting     map[int]bool          // by server: its last process ended during a write to the log
}

func watchShortLogs(s *Suite) {
	if !s.Config.BoundedLog {
		return
	}
	c := &shortLogChecker{Suite: s, lackingFor: map[int]time.Duration{}, diedWriting: map[int]bool{}}
	s.On.ServerExiting.Subscribe(func(e observe.Exit) {
		c.diedWriting[e.Server.ID()] = e.Server.DiskState().WritingLog
	})
	s.On.Recovered.Subscribe(c.checkTornBytes)
	s.pollDuringFaults(func() {
		for _, server := range s.Servers {
			if disk := server.DiskState(); server.Up() && !disk.WritingLog && !disk.WritingFiles {
				c.check(server)
			}
		}
	})
}

// checkTornBytes requires that the stale frames of a reused segment do not pass for a torn write.
func (c *shortLogChecker) checkTornBytes(r observe.Recovery) {
	c.Checked("L5 short log")
	if torn := r.Report.TornBytes; torn > 0 && !c.diedWriting[r.Server.ID()] {
		c.Fail("L5", "server %d reports %d torn bytes, but was not writing when it ended", r.Server.ID(), torn)
	}
}

func (c *shortLogChecker) check(server observe.Server) {
	var segments, preallocated, spare int64
	for _, name := range server.FileNames(observe.DataDir) {
		size := server.FileSize(observe.DataDir + "/" + name)
		switch {
		case strings.HasPrefix(name, "snapshot-"):
			c.largestSnapshot = max(c.largestSnapshot, size)
		case strings.HasPrefix(name, "used-"), strings.HasPrefix(name, "spare-"):
			spare = size // one file is the spare, and further used ones are no reserve
		case strings.HasSuffix(name, ".tmp"):
			preallocated += size
		case strings.HasPrefix(name, "segment-"):
			segments += size
		}
	}
	preallocated += spare
	c.Checked("L5 short log")
	// A member misses the checkpoint at which it restarts, so it may keep several intervals.
	interval := max(c.Config.ShortBytes, logPerSnapshot*c.largestSnapshot)
	if limit := 3*interval + 4*c.Config.ShortBytes; segments > limit {
		c.Fail("L5", "a restart of server %d would read %d bytes of log; at most %d are allowed",
			server.ID(), segments, limit)
	}
	want := 2 * c.Config.SegmentBytes
	c.lackingFor[server.ID()] += pollInterval
	if preallocated >= want {
		c.lackingFor[server.ID()] = 0
	}
	if c.lackingFor[server.ID()] > reservedWithin {
		c.Fail("G10", "server %d is idle, and has preallocated %d bytes for its log instead of %d",
			server.ID(), preallocated, want)
	}
}
