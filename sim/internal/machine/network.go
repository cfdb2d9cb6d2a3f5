package machine

import (
	"slices"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// SetGeography sets the round-trip times and bandwidths of all links.
func (c *Cluster) SetGeography(g spec.Geography) {
	c.geography = g
	for to := range c.Servers {
		for from := range c.Servers {
			c.Net.SetPath(netsim.Dialler(from), to, g.Between(from, to))
		}
		for client := range c.Config.Clients + c.Config.Naive {
			c.Net.SetPath(client, to, g.ToClients(to))
		}
	}
}

// Geography implements observe.Cluster.
func (c *Cluster) Geography() spec.Geography { return c.geography }

// Impairment drops some of the messages from one server to another.
type Impairment struct {
	From, To int
	Until    time.Duration
	Drops    func(lane netsim.Lane, size int) bool
}

// Impair adds an impairment. It ends at its time, or when the cluster heals.
func (c *Cluster) Impair(i Impairment) { c.impairments = append(c.impairments, i) }

func (c *Cluster) inForce(i Impairment, from, to int) bool {
	return !c.healed && i.From == from && i.To == to && c.Now() < i.Until
}

func (c *Cluster) drops(from, to int, lane netsim.Lane, size int) bool {
	return slices.ContainsFunc(c.impairments, func(i Impairment) bool {
		return c.inForce(i, from, to) && i.Drops(lane, size)
	})
}

// Delivers implements observe.Cluster.
func (c *Cluster) Delivers(from, to int) bool {
	impaired := slices.ContainsFunc(c.impairments, func(i Impairment) bool { return c.inForce(i, from, to) })
	return !impaired && !c.Net.Blocked(netsim.Dialler(from), to, netsim.ToServer)
}

// Isolated implements observe.Cluster.
func (c *Cluster) Isolated(client int) bool {
	return !c.AnyServer(func(s *Server) bool { return !c.Net.IsCut(client, s.id) })
}

// LinksIdle implements observe.Cluster.
func (c *Cluster) LinksIdle() bool {
	for from := range c.Servers {
		for to := range c.Servers {
			if c.Net.Backlog(netsim.Dialler(from), to, netsim.ToServer) > 10*time.Millisecond {
				return false
			}
		}
	}
	return true
}

// LastStraggler implements observe.Cluster.
func (c *Cluster) LastStraggler() time.Duration { return c.Net.LastStraggler() }

// NetworkStats implements observe.Cluster.
func (c *Cluster) NetworkStats() netsim.Stats { return c.Net.Stats }
