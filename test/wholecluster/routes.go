package wholecluster

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"dlm/client"
)

// untidyName resolves to the machines in service, between addresses that lead nowhere.
const untidyName = "untidy.test"

var deadAddresses = []string{"10.9.0.1", "10.9.0.2", "10.9.0.3"}

// routeTime is how long a client may take to find a route to a working cluster. It is less than a
// client waits before it gives up a silent connection, so waiting for that does not pass.
func (w *world) routeTime() time.Duration { return 2500*ms + 50*w.plan.rtt }

// reroute takes away the route that some clients use, and leaves them a less obvious one. Nothing
// else is broken meanwhile.
func (w *world) reroute(s step) {
	w.calm()
	if len(w.fleet) < 3 {
		return
	}
	victim, remote := w.leader, w.net.addHost(clientTimeout)
	servers := []string{withPort(untidyName)}
	var b, own *balancer // own is only for the idle client
	switch s.variant {
	case deadInList:
		servers = append([]string{withPort(deadAddresses[0]), withPort(deadAddresses[1])}, w.listed.Load().addresses...)
	case throughFollower:
		servers = w.listed.Load().addresses
	case balancedFrozen, balancedCutOff:
		b = w.startBalancer()
		defer b.stop()
		servers = []string{withPort(b.sockets.host.ip)}
		for _, m := range w.fleet {
			w.net.cut(remote, m.host)
		}
	}
	idleServers := servers
	if b != nil { // or the busy client would use up the connections that lead to the victim
		own = w.startBalancer()
		defer own.stop()
		idleServers = []string{withPort(own.sockets.host.ip)}
	}
	busySockets := w.socketsOn(remote)
	busy, idle := w.dialOn(busySockets, servers...), w.dial(remote, idleServers...)
	defer busy.Leave()
	defer idle.Leave()
	var session *client.Session
	w.checkRoute("a new client", func(ctx context.Context) error {
		_, err := busy.OpenSession(ctx, client.WithTTL(time.Minute))
		return err
	})
	w.checkRoute("a second new client", func(ctx context.Context) (err error) {
		session, err = idle.OpenSession(ctx, client.WithTTL(5*sec+20*w.plan.rtt))
		return err
	})
	w.pause(2*sec + time.Duration(w.rng.Int64N(int64(2*sec)))) // clients move to the leader if they can

	var heals []func()
	switch s.variant {
	case deadInName, deadInList:
		heals = w.begin(powerCut, victim)
	case withoutDNS:
		heals = append(w.begin(crash, victim), w.begin([]faultKind{slowDNS, failingDNS}[w.rng.IntN(2)], victim)...)
	case throughFollower:
		heals = append(heals, w.net.cut(remote, victim.host))
	case balancedFrozen:
		heals = w.begin(isolate, victim)
		heals = append(heals, w.net.cut(b.sockets.host, victim.host), w.net.cut(own.sockets.host, victim.host))
	case balancedCutOff:
		heals = w.begin(minority, victim)
	}
	b.prefer(victim, 2)
	own.prefer(victim, 2)
	w.trace.printf("fault", "%s: %s", victim.name, s.name())
	w.checkFailover(victim, busy, session)
	if s.variant == withoutDNS {
		w.checkReconnect(busy, busySockets)
	} else {
		b.prefer(victim, 0)
		w.checkOperatorRoute(remote, servers)
	}
	for _, heal := range heals {
		heal()
	}
	w.disturb(0)
}

// checkFailover requires that a call which is made now ends soon after the cluster serves again, and
// that a session which only renews outlives a quick election.
func (w *world) checkFailover(victim *machine, busy *client.Client, idle *client.Session) {
	began, done := time.Now(), make(chan error, 1)
	w.running.Go(func() {
		_, err := busy.GetLock(w.ctx, contended)
		done <- err
	})
	w.await(func() error {
		return w.ask(w.others(victim), func(ctx context.Context, c *client.Client) error {
			_, err := c.GetLock(ctx, contended)
			return err
		})
	})
	quick := time.Since(began) < 1500*ms && w.plan.rtt <= 20*ms
	w.checkRoute("a client with a call in flight", func(ctx context.Context) error {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	if quick {
		w.pause(time.Until(began.Add(6 * sec)))
		w.count("routes judged: an idle session")
		if err := context.Cause(idle.Context()); err != nil {
			w.ledger.fail("no route found: a session that only renews is lost: %v", err)
		}
	}
}

// checkReconnect requires that a client can dial. A failover does not show that, because it uses a
// standby connection.
func (w *world) checkReconnect(c *client.Client, own *sockets) {
	own.reset()
	w.checkRoute("a client whose connections were reset", func(ctx context.Context) error {
		_, err := c.GetLock(ctx, contended)
		return err
	})
}

// checkOperatorRoute checks the calls that use a gRPC connection of their own.
func (w *world) checkOperatorRoute(from *host, servers []string) {
	c := w.dial(from, servers...)
	defer c.Leave()
	w.checkRoute("an operator", func(ctx context.Context) error {
		if err := c.RemoveMember(ctx, 1, "the operator"); !errors.Is(err, client.ErrNotFound) {
			return errors.Join(errors.New("removing an unknown member"), err)
		}
		return nil
	})
}

// checkRoute requires that a call succeeds in time. A route to a working cluster must exist.
func (w *world) checkRoute(who string, call func(context.Context) error) {
	w.count("routes judged: " + who)
	if err := w.call(w.routeTime(), call); err != nil {
		w.ledger.fail("no route found: %s fails within %v, though the cluster can be reached: %v", who, w.routeTime(), err)
		w.advance()
	}
}

// balancer is a TCP load balancer in front of the machines in service. It accepts every connection,
// and only then dials a machine.
type balancer struct {
	sockets *sockets
	stop    func()

	mu       sync.Mutex
	backends []string // in turn
	turn     int
	suspect  string // gets the next connections, and then none: a health check takes a while
	unlucky  int    // how many
}

func (w *world) startBalancer() *balancer {
	ctx, cancel := context.WithCancel(w.ctx)
	b := &balancer{sockets: w.socketsOn(w.net.addHost(clientTimeout)), backends: w.listed.Load().addresses}
	b.stop = func() {
		cancel()
		b.sockets.close()
	}
	l := b.sockets.listen()
	w.running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			backend := b.pick()
			w.running.Go(func() { b.forward(ctx, c, backend) })
		}
	})
	return b
}

// prefer sends the next n connections to a machine, and no later ones. A nil balancer does nothing.
func (b *balancer) prefer(m *machine, n int) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.suspect, b.unlucky = withPort(m.host.ip), n
}

func (b *balancer) pick() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.unlucky > 0 {
		b.unlucky--
		return b.suspect
	}
	for b.turn++; b.backends[b.turn%len(b.backends)] == b.suspect; {
		b.turn++
	}
	return b.backends[b.turn%len(b.backends)]
}

func (b *balancer) forward(ctx context.Context, front net.Conn, backend string) {
	defer front.Close()
	back, err := b.sockets.DialContext(ctx, "tcp", backend)
	if err != nil {
		return
	}
	splice(front, back)
}
