package wholecluster

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"dlm/client"
)

// cpu gives a server a capacity. The connections' readers wait for their turn in one queue. The loop
// that accepts does not wait there, and takes up to half of the capacity. Messages between members
// cost nothing, but a reader that blocks for one waits in the queue too. The zero value has no limit.
type cpu struct {
	request, accept, setUp time.Duration
	busyUntil              time.Time

	stolenUntil time.Time     // other processes run until then
	worked      time.Duration // how long the server has worked,
	countedAt   time.Time     // as of this time
}

// coreShare is the capacity as a share of one core, as in the overload benchmarks.
const coreShare = 0.05

// used returns what the server's CPU clock shows.
func (c *cpu) used() time.Duration {
	from := max(time.Until(c.countedAt), time.Until(c.stolenUntil))
	to := min(time.Until(c.busyUntil), 0)
	if to > from {
		c.worked += to - from
	}
	c.countedAt = time.Now()
	return time.Duration(float64(c.worked) * coreShare)
}

// steal gives the processor to other processes, while the server's work waits.
func (c *cpu) steal(d time.Duration) {
	c.spend(d)
	c.stolenUntil = time.Now().Add(d)
}

// What a connection costs, in requests. These are the measured ratios. The server pays for the accept
// at once, and for the rest when it first writes to a client that is still there.
const (
	acceptCost    = 2
	setUpCost     = 3
	handshakeCost = 42
)

// spend returns when work of the given cost that arrives now is done.
func (c *cpu) spend(cost time.Duration) time.Time {
	if cost == 0 {
		return time.Now()
	}
	c.used() // before an idle period is forgotten
	c.busyUntil = time.Now().Add(max(time.Until(c.busyUntil), 0) + cost)
	return c.busyUntil
}

// queuedWork returns how long a host needs for the work that has arrived so far.
func (n *network) queuedWork(h *host) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return max(time.Until(h.cpu.busyUntil), 0)
}

// limitCPU sets the capacity of all servers so that the holders' renewals take the given percentage
// of it. 0 lifts the limit.
func (w *world) limitCPU(percent int, handshakes bool) {
	renewals := len(w.holders) * 3 // per TTL
	request := holderTTL * time.Duration(percent) / 100 / time.Duration(renewals)
	setUp := setUpCost * request
	if handshakes {
		setUp += handshakeCost * request
	}
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	for _, m := range w.fleet {
		m.host.cpu.request, m.host.cpu.accept, m.host.cpu.setUp = request, acceptCost*request, setUp
	}
}

const (
	crowdStays = 60 * sec
	// recovery is how long a fleet may take to hold all its locks again after an overload.
	recovery = 60 * sec
)

// overload makes one thing happen to servers that are short of CPU time.
func (w *world) overload(s step) {
	w.calm()
	w.limitCPU(s.load, s.handshakes)
	defer w.limitCPU(0, false)
	defer w.forbidStarvedMoves()()
	w.pause(holderTTL / 3)
	switch s.variant {
	case leaderDies:
		w.loseLeader(s)
	case leaderFreezes:
		w.boundConnections("a freeze", 2.5, func() {
			w.disturb(holderTTL)
			w.net.stall(w.leader.host, holderTTL)
			w.pause(aftermath)
		})
	case crowdArrives:
		w.admitCrowd(s.holders)
	case sessionsGrow:
		w.openSessions(s.load)
	case renewalsExceed:
		w.exceedCapacity(s)
	}
}

// admitCrowd starts newcomers all at once, which lock and unlock as fast as they can.
func (w *world) admitCrowd(size int) {
	ctx, cancel := context.WithTimeout(w.ctx, crowdStays)
	defer cancel()
	own, leader := w.socketsOn(w.net.addHost(clientTimeout)), w.leader
	var pairs atomic.Int64
	byHolders, byServers := dialsOf(w.holders), dialsOf(w.servers())
	for i := range size {
		c := w.dialOn(own, w.listed.Load().addresses...)
		w.running.Go(func() {
			defer c.Leave()
			session, err := c.OpenSession(ctx, client.WithTTL(holderTTL))
			for err == nil {
				var lock *client.Lock
				if lock, err = session.Lock(ctx, fmt.Sprint("newcomer-", i)); err == nil {
					err = lock.Unlock(ctx)
					pairs.Add(1)
				}
			}
		})
	}
	w.disturb(crowdStays)
	w.pause(crowdStays / 2)
	w.collectGarbage()
	w.pause(crowdStays/2 + holderTTL)
	w.limitCPU(0, false)
	w.settle()
	if w.leader != leader {
		w.ledger.fail("a crowd has moved leadership from %s to %s", leader.name, w.leader.name)
	}
	w.counts["fleet, a crowd: its lock and unlock pairs"] += int(pairs.Load())
	if pairs.Load() == 0 {
		w.ledger.fail("none of %d newcomers has got a lock", size)
	}
	byHolders = dialsOf(w.holders) - byHolders
	w.counts["fleet, a crowd: connections by holders"] += byHolders
	if byHolders > len(w.holders)/10 {
		w.ledger.fail("connection storm: a crowd makes %d holders open %d connections", len(w.holders), byHolders)
	}
	// A newcomer dials each member. While it waits, it tries again four times in a minute, and a
	// follower may forward three of those.
	dials := int(own.dials.Load()) + dialsOf(w.servers()) - byServers
	w.counts["fleet, a crowd: newcomers"] += size
	w.counts["fleet, a crowd: connections for newcomers"] += dials
	if most := size * (len(w.fleet) + 4 + 3); dials > most {
		w.ledger.fail("connection storm: %d newcomers cause %d connections, but the bound is %d", size, dials, most)
	}
}

// collectGarbage stalls a busy leader. Real collections took about three times as long as its queue.
func (w *world) collectGarbage() {
	w.net.stall(w.leader.host, min(3*w.net.queuedWork(w.leader.host), 2*sec))
}

func dialsOf(dialers []*sockets) (sum int) {
	for _, d := range dialers {
		sum += int(d.dials.Load())
	}
	return sum
}

// openSessions has a few clients open ever more sessions, until their renewals would need ten times
// the capacity. The holders must keep their locks.
func (w *world) openSessions(load int) {
	ctx, cancel := context.WithTimeout(w.ctx, crowdStays)
	defer cancel()
	var clients [10]*client.Client
	for i := range clients {
		clients[i] = w.dial(w.net.addHost(clientTimeout), w.listed.Load().addresses...)
		defer clients[i].Leave()
	}
	var opened atomic.Int64
	wanted := 10 * len(w.holders) * 100 / load
	w.running.Go(func() {
		for i := 0; sleep(ctx, crowdStays/time.Duration(wanted)) == nil; i++ {
			w.running.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, holderTTL/2)
				defer cancel()
				if _, err := clients[i%len(clients)].OpenSession(ctx, client.WithTTL(holderTTL)); err == nil {
					opened.Add(1)
				}
			})
		}
	})
	w.disturb(crowdStays)
	w.pause(crowdStays)
	w.counts["fleet, ever more sessions: wanted"] += wanted
	w.counts["fleet, ever more sessions: opened"] += int(opened.Load())
}

// exceedCapacity lets the holders lose their locks, and requires that they all get them back.
func (w *world) exceedCapacity(s step) {
	w.lossesAllowed.Store(true)
	defer w.lossesAllowed.Store(false)
	w.limitCPU(400, s.handshakes)
	w.pause(2 * holderTTL)
	w.counts["fleet, beyond its capacity: locks lost"] += len(w.holders) - int(w.holding.Load())
	w.limitCPU(s.load, s.handshakes)
	queued := w.net.queuedWork(w.leader.host) // it keeps the cost that it had, so the overload lasts until it is done
	w.disturb(queued + recovery)
	w.pause(queued + recovery)
	if holding := int(w.holding.Load()); holding < len(w.holders) {
		w.ledger.fail("no recovery: %v after an overload, only %d of %d clients hold their locks", recovery, holding, len(w.holders))
	}
}
