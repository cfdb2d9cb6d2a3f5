package machine

import (
	"fmt"
	"slices"
)

// Leader returns the leader with the highest term, or nil.
func (c *Cluster) Leader() (leader *Server) {
	for _, s := range c.Servers {
		if !s.up || !s.Replica.Leading() {
			continue
		}
		if leader == nil || s.Replica.Term() > leader.Replica.Term() {
			leader = s
		}
	}
	return leader
}

// LeaderID implements observe.Cluster.
func (c *Cluster) LeaderID() int {
	if s := c.Leader(); s != nil {
		return s.id
	}
	return -1
}

// AnyServer reports whether a predicate holds for some server.
func (c *Cluster) AnyServer(holds func(*Server) bool) bool {
	return slices.ContainsFunc(c.Servers, holds)
}

// AllUp reports whether no server is down.
func (c *Cluster) AllUp() bool { return !c.AnyServer(func(s *Server) bool { return !s.up }) }

// AllCaughtUp reports whether the cluster could lose any one server, and elect a leader at once.
func (c *Cluster) AllCaughtUp() bool {
	if !c.AllUp() || c.MembershipGap() != "" {
		return false
	}
	const maxLag = 4
	reference := c.Servers[0].Replica.Applied()
	return !c.AnyServer(func(s *Server) bool {
		applied := s.Replica.Applied()
		return s.stalledUntil > c.Now() || applied+maxLag < reference || applied > reference+maxLag
	})
}

// AllFollow reports whether all servers know the leader and are connected to it. A server that has
// just started is not, nor will one be that is about to restart with a downloaded snapshot. Such a
// server votes for any candidate, and has no connection whose end would reveal the leader's death.
func (c *Cluster) AllFollow(leader *Server) bool {
	disconnected := func(p *peerConn) bool { return p.to == leader && !p.open }
	return !c.AnyServer(func(s *Server) bool {
		knowsLeader := s.Replica.Leader() == leader.Member()
		return !knowsLeader || s.Downloads() > 0 || slices.ContainsFunc(s.peerConns, disconnected)
	})
}

// MembershipGap implements observe.Cluster. All servers must be up.
func (c *Cluster) MembershipGap() string {
	if !c.Config.Grows {
		return ""
	}
	for _, s := range c.Servers {
		if s.RolledBack() {
			return "a server has an older copy of its disk"
		}
		if gap := c.membershipGapAt(s); gap != "" {
			return gap
		}
	}
	return ""
}

// membershipGapAt requires that s knows all servers as members, and the most senior ones as voters.
func (c *Cluster) membershipGapAt(s *Server) string {
	conf, servers := s.Replica.Members(), len(c.Servers)
	voters, learners := conf.GetVoters(), conf.GetLearners()
	joint := len(conf.GetVotersOutgoing()) > 0
	if joint || len(voters)+len(learners) != servers || len(voters)%2 == 0 {
		return fmt.Sprintf("server %d knows the members {%v}", s.id, conf)
	}
	if largestOdd := servers - 1 + servers%2; len(voters) != largestOdd {
		return fmt.Sprintf("of %d servers {%v} vote", servers, conf)
	}
	table := s.Table().Members().GetMembers()
	for _, senior := range table[:min(len(table), len(voters))] {
		if !slices.Contains(voters, senior.GetId()) {
			return fmt.Sprintf("member %d is a learner, and a member that came later has its vote", senior.GetId())
		}
	}
	for _, other := range c.Servers {
		if id := other.Member(); !slices.Contains(voters, id) && !slices.Contains(learners, id) {
			return fmt.Sprintf("server %d does not know member %d", s.id, id)
		}
	}
	return ""
}
