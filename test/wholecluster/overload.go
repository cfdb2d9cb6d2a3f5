package wholecluster

import (
	"context"
	"fmt"
	"time"

	"dlm/client"
)

// cpu gives a server a capacity. Each connection's reader, and the loop that accepts, wait for their
// turn in one queue, as goroutines do. Messages between members cost nothing. The zero value has no limit.
type cpu struct {
	request, connection time.Duration
	busyUntil           time.Time
}

// What a connection and a TLS handshake cost, in requests. These are the measured ratios.
const (
	connectionCost = 5
	handshakeCost  = 42
)

// spend returns when work of the given cost that arrives now is done.
func (c *cpu) spend(cost time.Duration) time.Time {
	if cost == 0 {
		return time.Now()
	}
	c.busyUntil = time.Now().Add(max(time.Until(c.busyUntil), 0) + cost)
	return c.busyUntil
}

// limitCPU sets the capacity of all servers so that the holders' renewals take the given percentage
// of it. 0 lifts the limit.
func (w *world) limitCPU(percent int, handshakes bool) {
	renewals := len(w.holders) * 3 // per TTL
	request := holderTTL * time.Duration(percent) / 100 / time.Duration(renewals)
	connection := connectionCost * request
	if handshakes {
		connection += handshakeCost * request
	}
	w.net.mu.Lock()
	defer w.net.mu.Unlock()
	for _, m := range w.fleet {
		m.host.cpu.request, m.host.cpu.connection = request, connection
	}
}

const (
	crowdStays = 15 * sec
	// recovery is how long a fleet may take to hold all its locks again after an overload.
	recovery = 60 * sec
)

// overload makes one thing happen to servers that are short of CPU time.
func (w *world) overload(s step) {
	w.calm()
	w.limitCPU(s.load, s.handshakes)
	defer w.limitCPU(0, false)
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
		w.boundConnections("a crowd", 1, func() { w.admitCrowd(s.holders) })
	case renewalsExceed:
		w.exceedCapacity(s)
	}
}

// admitCrowd starts newcomers all at once, which lock and unlock as fast as they can.
func (w *world) admitCrowd(size int) {
	ctx, cancel := context.WithTimeout(w.ctx, crowdStays)
	defer cancel()
	own := w.socketsOn(w.net.addHost(clientTimeout))
	for i := range size {
		c := w.dialOn(own, w.listed.Load().addresses...)
		w.running.Go(func() {
			defer c.Leave()
			session, err := c.OpenSession(ctx, client.WithTTL(holderTTL))
			for err == nil {
				var lock *client.Lock
				if lock, err = session.Lock(ctx, fmt.Sprint("newcomer-", i)); err == nil {
					err = lock.Unlock(ctx)
				}
			}
		})
	}
	w.disturb(crowdStays)
	w.pause(crowdStays + holderTTL)
	dials := int(own.dials.Load())
	w.counts["fleet, a crowd: its own connections"] += dials
	if most := size * (len(w.fleet) + 4); dials > most {
		w.ledger.fail("connection storm: %d newcomers open %d connections, but the bound is %d", size, dials, most)
	}
}

// exceedCapacity lets the holders lose their locks, and requires that they all get them back.
func (w *world) exceedCapacity(s step) {
	w.lossesAllowed.Store(true)
	defer w.lossesAllowed.Store(false)
	w.limitCPU(400, s.handshakes)
	w.pause(2 * holderTTL)
	w.counts["fleet, beyond its capacity: locks lost"] += len(w.holders) - int(w.holding.Load())
	w.limitCPU(s.load, s.handshakes)
	w.disturb(recovery)
	w.pause(recovery)
	if holding := int(w.holding.Load()); holding < len(w.holders) {
		w.ledger.fail("no recovery: %v after an overload, only %d of %d clients hold their locks", recovery, holding, len(w.holders))
	}
}
