package check

import (
	"cmp"
	"math/bits"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/internal/observe"
)

// maxLeaderless is how long a working quorum may be without a leader. It covers timeouts, split votes,
// and lost messages.
const maxLeaderless = 8 * time.Second

// availabilityChecker requires a leader that commits as soon as some quorum has worked for a while,
// whatever happens to the other servers (L5). A quorum works if its servers are healthy, and receive
// all of each other's messages. A set of servers is a bit mask.
type availabilityChecker struct {
	report       observe.Reporter
	servers      int
	isQuorum     func(set int) bool
	workingSince []time.Duration // by set; 0 unless it is a working quorum
	lastProgress time.Duration
}

func newAvailabilityChecker(report observe.Reporter, servers int) *availabilityChecker {
	return &availabilityChecker{
		report: report, servers: servers, workingSince: make([]time.Duration, 1<<servers),
		isQuorum: func(set int) bool { return bits.OnesCount(uint(set)) == servers/2+1 },
	}
}

func watchAvailability(s *Suite) {
	c := newAvailabilityChecker(s.Report, len(s.Servers))
	if s.Config.Grows {
		c.isQuorum = func(set int) bool { return s.Members.CanElect(set, s.knownMembers) }
	}
	progress := newProgressChecker(s, c)
	if len(s.Servers) == 1 {
		return
	}
	var applied uint64 // by the leader, at the last poll
	s.pollDuringFaults(func() {
		progressed := false
		if leader := s.Leader(); leader != nil {
			progressed = leader.Node().Applied() > applied || !s.hasPendingEntry(leader)
			applied = leader.Node().Applied()
		}
		c.poll(s.Now(), progressed, s.hears)
		progress.poll()
	})
}

// knownMembers returns the configuration that a server knows, or nil if it is down.
func (s *Suite) knownMembers(id int) *raftpb.ConfState {
	if server := s.Servers[id]; server.Up() {
		return server.Node().Members()
	}
	return nil
}

func (s *Suite) hears(receiver, sender int) bool {
	if receiver == sender {
		return s.Servers[receiver].Healthy() && !s.exitedSinceLastPoll(receiver)
	}
	return s.Delivers(sender, receiver)
}

// exitedSinceLastPoll also sees a server that is up again, because a restart can fit between two polls.
func (s *Suite) exitedSinceLastPoll(id int) bool {
	exited := s.Servers[id].DownSince()
	return exited != 0 && s.Now()-exited <= pollInterval
}

// oldestUnapplied returns the next entry to apply, if the leader has proposed it in its current term.
func (s *Suite) oldestUnapplied(leader observe.Server) (observe.Proposal, bool) {
	next, ok := s.Proposal(leader.Node().Applied() + 1)
	return next, ok && next.Server == leader.ID() && next.Term == leader.Node().Term()
}

func (s *Suite) hasPendingEntry(leader observe.Server) bool {
	_, proposed := s.oldestUnapplied(leader)
	return proposed || leader.DiskState().WritingLog
}

// poll takes the state of the cluster. A server hears itself if it is healthy.
func (c *availabilityChecker) poll(now time.Duration, progressed bool, hears func(receiver, sender int) bool) {
	if progressed {
		c.lastProgress = now
	}
	var heard [8]int // by receiver: the set that it hears
	for receiver := range c.servers {
		for sender := range c.servers {
			if hears(receiver, sender) {
				heard[receiver] |= 1 << sender
			}
		}
	}
	for set := range c.workingSince {
		if !fullyConnected(set, heard[:c.servers]) || !c.isQuorum(set) {
			c.workingSince[set] = 0
			continue
		}
		since := cmp.Or(c.workingSince[set], now)
		c.workingSince[set] = since
		c.report.Checked("L5 majority")
		if now-max(since, c.lastProgress) > maxLeaderless {
			c.report.Fail("L5", "no leader has made progress for %v, and a quorum (set %b) has worked for %v",
				now-c.lastProgress, set, now-since)
		}
	}
}

func fullyConnected(set int, heard []int) bool {
	for server, hears := range heard {
		if set>>server&1 == 1 && hears&set != set {
			return false
		}
	}
	return true
}
