package workload

import (
	"slices"
	"strconv"
	"time"

	"dlm/client/engine"
	"dlm/netsim"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/sim/spec"
)

// DrainHold is the longest time for which a lock is held after Stop.
const DrainHold = 20 * time.Millisecond

// Workload is the applications of all clients.
type Workload struct {
	cluster *machine.Cluster
	log     *model.Log
	apps    []*app // by client
	naives  []*naive
	known   known
	stopped bool   // actors begin no more operations
	payload uint64 // counts the payloads
}

// app is the application on one client.
type app struct {
	client  *machine.Client
	actors  []*actor
	watches []*watch
}

// New installs the actors on their clients, and adds the naive clients to the cluster.
func New(cluster *machine.Cluster, actors []spec.Actor, log *model.Log, probes *probe.Tracker) *Workload {
	w := &Workload{cluster: cluster, log: log}
	cluster.On.Claimed.Subscribe(w.known.addHold)
	for _, c := range cluster.Clients {
		app := &app{client: c}
		c.OnStart = app.start
		w.apps = append(w.apps, app)
	}
	for i := range actors {
		if script := &actors[i]; script.Client < len(w.apps) {
			app := w.apps[script.Client]
			app.actors = append(app.actors, &actor{Workload: w, client: app.client, script: script})
		}
	}
	for i := range cluster.Config.Naive {
		n := newNaive(cluster, len(cluster.Clients)+i, probes)
		w.naives = append(w.naives, n)
		cluster.Endpoints = append(cluster.Endpoints, n)
	}
	return w
}

func (p *app) start() {
	p.watches = nil
	for _, a := range p.actors {
		a.start()
	}
}

// Start schedules the naive clients. Actors start with their client's process.
func (w *Workload) Start() {
	for _, n := range w.naives {
		w.cluster.Sim.At(time.Millisecond, n.tick)
	}
}

// Stop makes the actors skip their remaining operations.
func (w *Workload) Stop() { w.stopped = true }

// Release makes an application unlock a hold. If the hold is no longer held, only a session that
// acknowledges revocations by hand does so. The others must get over a forgotten unlock by themselves.
func (w *Workload) Release(h observe.Hold, held bool) {
	app := w.apps[h.Client.ID()]
	confirms := func(a *actor) bool { return a.session == h.Session && a.script.ByHand }
	if !held && !slices.ContainsFunc(app.actors, confirms) {
		return
	}
	c := app.client
	for range max(1, forgetfulUsers(app.actors, h)) {
		c.Later(time.Millisecond, func() {
			id := c.Engine.Unlock(c.LocalTime(), 0, h.Session, h.Lock, h.Token)
			c.Track(id, observe.Call{Session: h.Session, Request: releaseRequest(h.Lock, h.Token, 0)}, ignoreResult)
		})
	}
}

// forgetfulUsers counts the users of a hold that have left without unlocking it. A reentrant hold needs
// an unlock for each.
func forgetfulUsers(actors []*actor, h observe.Hold) (n int) {
	for _, a := range actors {
		for _, left := range a.forgotten {
			if left.session == h.Session && left.token() == h.Token {
				n++
			}
		}
	}
	return n
}

// Contend makes each actor that has a session ask for one of two locks.
func (w *Workload) Contend(rng *netsim.RNG) {
	for _, app := range w.apps {
		for _, a := range app.actors {
			name := "lock-" + strconv.Itoa(rng.IntN(2))
			op := &spec.Op{Kind: spec.OpLock, Lock: name, Shared: rng.Chance(250_000), Wait: -1}
			if !a.client.Up() || a.session == 0 {
				continue
			}
			a.client.Later(time.Millisecond, func() {
				if a.ownSession() != 0 {
					a.lock(op)
				}
			})
		}
	}
}

// EachSession visits the current session of every actor whose client is up.
func (w *Workload) EachSession(visit func(client int, session uint64)) {
	for id, app := range w.apps {
		for _, a := range app.actors {
			if app.client.Up() && a.session != 0 {
				visit(id, a.session)
			}
		}
	}
}

// CloseSessions starts the clients that are down, and makes every actor close its session.
func (w *Workload) CloseSessions() {
	for _, app := range w.apps {
		if !app.client.Up() {
			app.client.Start()
		}
		for _, a := range app.actors {
			if a.session == 0 {
				continue
			}
			a.client.Later(time.Millisecond, func() {
				if a.session != 0 {
					a.close(ignoreResult)
				}
			})
		}
	}
}

// newPayload returns different bytes each time, so that checkers can tell the calls apart.
func (w *Workload) newPayload(size int) []byte {
	w.payload++
	b := make([]byte, size)
	_, _ = w.cluster.Stream(spec.StreamData, w.payload).Read(b)
	return b
}

func ignoreResult(engine.Completion) {}
