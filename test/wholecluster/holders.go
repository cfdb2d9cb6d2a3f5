package wholecluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"dlm/client"
)

const (
	holderTTL = 10 * sec
	// aftermath is how long connections are counted after clients have moved. Within 30 s of that, each
	// opens the standby connections that it lacks.
	aftermath = 30*sec + holderTTL/2
	// pauses is how often the leader pauses in one step. One pause meets the renewals of few clients.
	pauses = 8
	// unlucky is how many connections one client may open above the bound on the average.
	unlucky = 3
)

// startHolders starts clients that each take a lock and then only renew, all at the same moment.
func (w *world) startHolders(s step) {
	w.calm()
	remote, list := w.net.addHost(clientTimeout), w.listed.Load()
	for range s.holders {
		w.holders = append(w.holders, w.socketsOn(remote))
	}
	// A client asks each member on its list for the cluster ID. A follower may forward it, and it may
	// then move to the address that the leader advertises. A few distant clients try once more.
	w.boundConnections("the start", float64(len(w.fleet))+2.5, func() {
		for i, own := range w.holders {
			servers := list.addresses
			switch s.variant {
			case byServiceName:
				servers = []string{withPort(serviceName)}
			case byOneAddress:
				servers = servers[i%len(servers):][:1]
			}
			k := w.newWorker(fmt.Sprint("holder-", i))
			w.running.Go(func() { w.hold(k, own, servers, s.guarded) })
		}
		w.await(func() error {
			if n := int(w.holding.Load()); n < s.holders {
				return fmt.Errorf("only %d of %d clients hold their locks", n, s.holders)
			}
			return nil
		})
		w.pause(aftermath)
	})
}

// hold takes a lock, and must keep it until the run ends.
func (w *world) hold(k *worker, own *sockets, servers []string, guarded bool) {
	c := w.dialOn(own, servers...)
	defer c.Leave()
	err := w.holdOnce(k, c, holderTTL/3, guarded) // spreads the renewals
	for w.ctx.Err() == nil && w.lossesAllowed.Load() {
		err = w.holdOnce(k, c, ms, guarded)
	}
	if w.ctx.Err() == nil {
		w.reportLoss(k.name, err)
	}
}

// reportLoss fails the plan, because a client that only renews has lost its lock.
func (w *world) reportLoss(holder string, why error) {
	w.ledger.fail("lock lost: %s only renews: %v", holder, why)
}

// holdOnce opens a session, takes a lock within the given time, and returns why that was lost.
func (w *world) holdOnce(k *worker, c *client.Client, within time.Duration, guarded bool) error {
	session, err := c.OpenSession(w.ctx, client.WithTTL(holderTTL))
	if err != nil {
		return err
	}
	k.think(w.ctx, within)
	keep := func(ctx context.Context, _ *client.Lock) error {
		w.holding.Add(1)
		defer w.holding.Add(-1)
		<-ctx.Done()
		return context.Cause(ctx)
	}
	if guarded {
		return session.Lead(w.ctx, k.name, keep)
	}
	lock, err := session.Lock(w.ctx, k.name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(lock.Context())
	defer cancel()
	defer context.AfterFunc(w.ctx, cancel)()
	return keep(ctx, lock)
}

// pauseLeader stalls the leader for less than the members' patience. Clients with time to spare
// should wait for it.
func (w *world) pauseLeader(s step) {
	w.calm()
	w.boundConnections("pausing", 0.2, func() {
		for range pauses {
			w.net.stall(w.leader.host, s.down)
			w.pause(s.down + 850*ms)
		}
	})
}

func (w *world) killLeader(s step) {
	w.calm()
	w.loseLeader(s)
}

func (w *world) loseLeader(s step) {
	// The failover itself needs no connection. Afterwards a client opens a standby connection to the
	// former leader, which may take two attempts. The members dial it too.
	w.boundConnections("a kill", 2.5, func() {
		w.disturb(s.down)
		w.after(s.down, w.takeDown(w.leader, s.stop))
		w.pause(aftermath)
	})
}

// boundConnections requires that an event causes at most so many connection attempts per holder, on
// average. Those of the servers count too, because followers dial the leader for their clients.
func (w *world) boundConnections(event string, perClient float64, happen func()) {
	dialers := slices.Concat(w.holders, w.servers())
	for _, d := range dialers {
		d.dials.Store(0)
	}
	happen()
	var sum, most int64
	for i, d := range dialers {
		sum += d.dials.Load()
		if i < len(w.holders) {
			most = max(most, d.dials.Load())
		}
	}
	w.counts["fleet, "+event+": connections"] += int(sum)
	w.counts["fleet, "+event+": clients"] += len(w.holders)
	if mean := float64(sum) / float64(len(w.holders)); mean > perClient || float64(most) > perClient+unlucky {
		w.ledger.fail("connection storm: %s causes %.2f connections per client and up to %d, but the bounds are %.1f and %d",
			event, mean, most, perClient, int(perClient+unlucky))
	}
}

// servers returns the sockets of the fleet's processes.
func (w *world) servers() (all []*sockets) {
	for _, m := range w.fleet {
		all = append(all, m.process.sockets)
	}
	return all
}
