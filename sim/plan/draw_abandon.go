package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// abandonCalls has callers give up at any point, and go on with their holds and sessions.
func abandonCalls(r spec.Chooser, p *Plan) {
	net := &p.Config.Net
	net.InOrder = false
	net.SlowPPM, net.SlowMax = 150_000, time.Second
	patience := net.DelayMax + p.Config.GapMax + p.Config.DiskMax // about what a call takes
	for i := range p.Actors {
		if r.Chance(400_000) {
			p.Actors[i].GiveUp = patience * netsim.Pick[time.Duration](r, 1, 2, 20)
		}
	}

	// A waiting acquire keeps the session's watermark below all that is abandoned meanwhile.
	const ttl = 4 * time.Second
	blocker := spec.Op{Kind: spec.OpLock, Lock: "lock-busy", Wait: -1, Hold: p.Config.Faulty}
	waiter := spec.Op{Kind: spec.OpLock, Lock: blocker.Lock, Wait: 3 * time.Second, Async: true}
	p.Actors = append(p.Actors, spec.Actor{TTL: ttl, Ops: []spec.Op{blocker}})
	for client := range p.Config.Clients {
		worker := spec.Actor{Client: client, Start: 200 * time.Millisecond, TTL: ttl, GiveUp: patience}
		name := "work-" + strconv.Itoa(client)
		r.Times(2, 4, func(r spec.Chooser) {
			work := spec.Op{
				Kind: spec.OpLock, Lock: "lock-" + name, File: "file-" + name, Wait: -1, Bytes: 20,
				Hold: r.Between(20*time.Millisecond, 300*time.Millisecond), Steps: 5 + r.IntN(5),
				Delete: r.Chance(500_000), NewLimit: netsim.Pick(r, 0, time.Second, 2*time.Second),
			}
			worker.Ops = append(worker.Ops, waiter, work)
		})
		p.Actors = append(p.Actors, worker)
	}
}
