package plan

import (
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/fault"
	"dlm/sim/spec"
)

// scenarios need several events to coincide, which independent faults and operations achieve only
// once in hundreds of seeds. Each scenario is added to a share of the plans, in parts per million.
//
// A scenario's position selects its random stream. Append new scenarios, so that they change only the
// plans that they are added to.
var scenarios = []struct {
	share int
	add   func(spec.Chooser, *Plan)
}{
	{200_000, renewOverlapping},
	{200_000, resetInCalm},
	{150_000, fillDisk},
	{100_000, churnFiles},
	{80_000, maximiseDrift},
	{80_000, failDisk},
	{150_000, revokeTwice},
	{150_000, shareAndCheck},
	{150_000, restoreHoldLimits},
	{200_000, rotHeaders},
	{250_000, limitOpenFiles},
	{200_000, boundHolds},
	{150_000, slewClocks},
	{150_000, suspendClients},
	{200_000, useSemaphores},
	{200_000, electLeaders},
	{150_000, changeRights},
	{100_000, useTokensAndQuotas},
	{250_000, acquireMultiple},
	{200_000, changeModes},
	{150_000, reenterLocks},
	{300_000, guardHolds},
	{250_000, useHistory},
	{250_000, declareEndings},
	{250_000, releaseInBackground},
	{250_000, usePools},
	{80_000, changeTokenFiles},
	{150_000, abandonCalls},
	{80_000, raiseDriftBound},
}

func drawScenarios(from func(stream uint64) spec.Chooser, p *Plan) {
	for i := range scenarios {
		if r := from(spec.StreamShapes + uint64(i)<<8); r.Chance(scenarios[i].share) {
			scenarios[i].add(r, p)
		}
	}
}

// eachLock applies change to a share of the OpLock operations, in parts per million.
func eachLock(r spec.Chooser, p *Plan, share int, change func(*spec.Op)) {
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			if op := &p.Actors[i].Ops[j]; op.Kind == spec.OpLock && r.Chance(share) {
				change(op)
			}
		}
	}
}

// guardHolds has half of the holders work under a guard, as the function of Session.Lead does.
func guardHolds(r spec.Chooser, p *Plan) {
	eachLock(r, p, 500_000, func(op *spec.Op) { op.Guard = true })
}

// someLock returns the name of a random lock that the plan uses.
func someLock(r spec.Chooser, p *Plan) string {
	locks := []string{"lock-0"}
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			if op := &p.Actors[i].Ops[j]; op.Kind == spec.OpLock {
				locks = append(locks, op.Lock)
			}
		}
	}
	return locks[r.IntN(len(locks))]
}

// confirmByHand makes more sessions acknowledge revocations late.
func confirmByHand(r spec.Chooser, p *Plan) {
	for i := range p.Actors {
		p.Actors[i].ByHand = p.Actors[i].ByHand || r.Chance(500_000)
	}
}

// addActors adds between 1 and most actors, and calls draw for each of their operations.
func addActors(r spec.Chooser, p *Plan, most int, draw func(spec.Chooser) spec.Op) {
	r.Times(1, most, func(r spec.Chooser) {
		a := spec.Actor{
			Client: r.IntN(p.Config.Clients), Start: r.Between(0, 500*time.Millisecond),
			TTL: r.Between(time.Second, 4*time.Second), Attach: r.Chance(400_000),
		}
		r.Times(6, 24, func(r spec.Chooser) {
			op := draw(r)
			op.Deadline = r.Between(200*time.Millisecond, 8*time.Second)
			a.Ops = append(a.Ops, op)
		})
		p.Actors = append(p.Actors, a)
	})
}

// renewOverlapping has holders keep changing their hold limits with concurrent renewals, over a lossy
// network. The answers are reordered, share a log entry, or arrive after the shorter limit has
// expired.
func renewOverlapping(r spec.Chooser, p *Plan) {
	n := &p.Config.Net
	n.InOrder, n.DropPPM, n.SlowPPM = false, 40_000+r.IntN(100_000), 40_000+r.IntN(60_000)
	p.Config.AttemptTimeout = r.Between(50*time.Millisecond, 300*time.Millisecond)
	eachLock(r, p, 700_000, func(op *spec.Op) {
		op.AtOnce = r.Chance(300_000)
		op.Overlap = !op.AtOnce
		op.Steps = 3 + r.IntN(4)
		op.Hold = r.Between(300*time.Millisecond, 3*time.Second)
		op.HoldLimit = r.Between(500*time.Millisecond, 3*time.Second)
		op.NewLimit = r.Between(20*time.Millisecond, time.Second)
	})
}

// minCalmResets leaves enough time between two resets to reconnect and complete a keep-alive.
const minCalmResets = 300 * time.Millisecond

// resetInCalm keeps resetting connections after all other faults have healed.
func resetInCalm(r spec.Chooser, p *Plan) {
	p.Config.CalmResets = r.Between(minCalmResets, 4*minCalmResets)
}

// fillDisk has another program fill the disk between two writes to many fast-growing data files.
func fillDisk(r spec.Chooser, p *Plan) {
	p.Config.MaxFileBytes, p.Config.Limits.AppendBytes, p.Config.Limits.FileBytes = 0, 0, 0
	if r.Chance(500_000) {
		p.Config.FrameBytes, p.Config.LargeBytes, p.Config.LargeOutBytes = 600, 2000, 8000
	}
	eachLock(r, p, 500_000, func(op *spec.Op) {
		op.Steps, op.AtOnce = 1+r.IntN(4), r.Chance(400_000)
		op.Bytes = 1000 + r.IntN(10_000)
		op.File += "-" + strconv.Itoa(r.IntN(10))
	})
	r.Times(3, 8, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, p.Config.Faulty), Kind: fault.Full, Client: -1, For: r.Between(time.Second, 6*time.Second),
			Fills: spec.FillsBetween, Writes: r.IntN(6),
		})
	})
}

// churnFiles creates and deletes files, and crashes the server during the snapshots that remove them.
func churnFiles(r spec.Chooser, p *Plan) {
	p.Config.SnapshotBytes, p.Config.MaxFileBytes = netsim.Pick[uint64](r, 1<<10, 1<<10, 2<<10), 0
	eachLock(r, p, 700_000, func(op *spec.Op) {
		op.Shared, op.Steps = false, 1+r.IntN(3)
		op.Delete = r.Chance(400_000)
	})
	r.Times(2, 8, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, p.Config.Faulty), Kind: fault.DiskCrash, Task: spec.TaskSnapshot,
			Power: r.Chance(500_000), Again: r.Chance(250_000), Operations: r.IntN(16),
		})
	})
}

// raiseDriftBound has an operator raise drift-ppm under connected clients.
func raiseDriftBound(r spec.Chooser, p *Plan) {
	raised := &spec.Limits{DriftPPM: spec.RaisedDriftPPM}
	op := spec.Op{Kind: spec.OpSetLimits, Think: r.Between(0, p.Config.Faulty/2), Limits: raised}
	p.Actors = append(p.Actors, spec.Actor{TTL: 4 * time.Second, Ops: []spec.Op{op}})
}

// maximiseDrift runs the server's clock as fast and the clients' clocks as slowly as rho allows, and
// partitions clients. Leases then expire on both sides at nearly the same time.
func maximiseDrift(r spec.Chooser, p *Plan) {
	if p.Config.ClocksBeyondRho {
		return
	}
	p.Config.DriftPPM = netsim.Pick[uint64](r, 10_000, 100_000)
	for client := -1; client < p.Config.Clients; client++ {
		f := spec.Fault{Kind: fault.Rate, Client: client}
		if client < 0 {
			f.PPM = p.Config.DriftPPM - 1
		}
		p.Faults = append(p.Faults, f)
	}
	r.Times(2, 6, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, p.Config.Faulty), Kind: fault.Cut, Client: r.IntN(p.Config.Clients),
			For: r.Between(500*time.Millisecond, 6*time.Second), Toward: fault.DrawDirection(r),
		})
	})
}

// failDisk fails a sync, and cuts the power soon afterwards.
func failDisk(r spec.Chooser, p *Plan) {
	r.Times(1, 3, func(r spec.Chooser) {
		at := r.Between(0, p.Config.Faulty)
		p.Faults = append(
			p.Faults,
			spec.Fault{At: at, Kind: fault.Sync, Client: -1, Operations: r.IntN(4)},
			spec.Fault{At: at + r.Tail(0, 2*time.Second), Kind: fault.ServerCrash, Power: true, Operations: r.IntN(8)},
		)
	})
}

// revokeTwice revokes locks a second time before their holders have acknowledged, often with Now.
// That changes a revoked hold that still blocks the lock.
func revokeTwice(r spec.Chooser, p *Plan) {
	eachLock(r, p, 500_000, func(op *spec.Op) {
		op.Hold = r.Between(300*time.Millisecond, 3*time.Second)
		if r.Chance(500_000) {
			op.HoldLimit = 0
		}
	})
	confirmByHand(r, p)
	addActors(r, p, 2, func(r spec.Chooser) spec.Op {
		op := spec.Op{
			Kind: spec.OpRevoke, Lock: someLock(r, p), Think: r.Tail(10*time.Millisecond, time.Second),
			Recent: r.Chance(500_000), Which: r.Uint64() >> 1, Now: r.Chance(100_000),
			Again: r.Tail(time.Millisecond, 500*time.Millisecond),
		}
		op.AgainNow = r.Chance(700_000)
		return op
	})
}

// shareAndCheck has several sessions share a lock, revokes some of their holds, and meanwhile checks
// their tokens.
func shareAndCheck(r spec.Chooser, p *Plan) {
	lock := someLock(r, p)
	eachLock(r, p, 600_000, func(op *spec.Op) {
		op.Shared, op.Lock, op.Wait = true, lock, -1
		op.Hold = r.Between(300*time.Millisecond, 3*time.Second)
	})
	addActors(r, p, 2, func(r spec.Chooser) spec.Op {
		op := spec.Op{
			Kind: spec.OpRead, Lock: lock, Think: r.Tail(0, 300*time.Millisecond), Async: r.Chance(500_000), Recent: true,
			Which: r.Uint64()>>4<<3 | 4, // a check of a token
		}
		if r.Chance(150_000) {
			op.Kind, op.Now = spec.OpRevoke, r.Chance(300_000)
		}
		return op
	})
}

// restoreHoldLimits has concurrent renewals raise the hold limit and restore the acquire's limit.
// Their answers are reordered, share a log entry, or are lost.
func restoreHoldLimits(r spec.Chooser, p *Plan) {
	n := &p.Config.Net
	n.InOrder, n.DropPPM, n.SlowPPM = false, 50_000+r.IntN(150_000), 40_000+r.IntN(60_000)
	// A lost request is not retried before a hold limit has expired.
	p.Config.AttemptTimeout = r.Between(200*time.Millisecond, 800*time.Millisecond)
	eachLock(r, p, 700_000, func(op *spec.Op) {
		op.AtOnce = r.Chance(300_000)
		op.Overlap = !op.AtOnce
		op.Steps = 3 + r.IntN(4)
		op.HoldLimit = r.Between(60*time.Millisecond, 400*time.Millisecond)
		op.Hold = r.Between(2*op.HoldLimit, 6*op.HoldLimit)
		op.NewLimit, op.Back = r.Between(op.HoldLimit, 4*op.HoldLimit), true
	})
}

// rotHeaders flips bits in the headers of the log's frames, and restarts the server soon afterwards.
func rotHeaders(r spec.Chooser, p *Plan) {
	r.Times(1, 5, func(r spec.Chooser) {
		at := r.Between(0, p.Config.Faulty)
		p.Faults = append(
			p.Faults,
			spec.Fault{
				At: at, Kind: fault.Rot, Client: -1, Place: netsim.Pick(r, spec.PlaceHead, spec.PlaceLastHead),
				Which: r.Uint64() >> 1,
			},
			spec.Fault{
				At: at + r.Tail(0, time.Second), Kind: fault.ServerCrash, Power: r.Chance(500_000),
				Operations: r.IntN(8),
			},
		)
	})
}

// limitOpenFiles alternates writes among more data files than may be open at once, and cuts the
// power.
func limitOpenFiles(r spec.Chooser, p *Plan) {
	p.Config.OpenFiles, p.Config.MaxFileBytes = 1+r.IntN(4), 0
	p.Config.Limits.Files = 0
	eachLock(r, p, 600_000, func(op *spec.Op) {
		op.Shared, op.Steps = false, 1+r.IntN(4)
		op.File += "-" + strconv.Itoa(r.IntN(8))
	})
	r.Times(1, 4, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, p.Config.Faulty), Kind: fault.DiskCrash,
			Task: netsim.Pick(r, spec.TaskAny, spec.TaskFiles, spec.TaskSnapshot), Power: r.Chance(800_000),
			Operations: r.IntN(24),
		})
	})
}

// boundHolds sets the cluster's maximum hold limit, and changes it during the run. Holds with and
// without a limit are renewed with limits above and below that maximum and their session's lease.
// Some are then revoked.
func boundHolds(r spec.Chooser, p *Plan) {
	most := r.Between(500*time.Millisecond, 6*time.Second)
	p.Config.Limits.MaxHoldLimit = uint64(most)
	around := func(r spec.Chooser) time.Duration { return r.Between(most/8, most+most/2) }
	eachLock(r, p, 700_000, func(op *spec.Op) {
		op.Overlap = r.Chance(300_000)
		op.AtOnce, op.Back = false, r.Chance(600_000)
		op.Steps, op.Hold = 2+r.IntN(4), r.Between(100*time.Millisecond, 2*time.Second)
		if r.Chance(300_000) { // outlasts the session's lease, unless a revocation is acknowledged first
			op.Hold = r.Between(2*time.Second, 8*time.Second)
		}
		op.NewLimit, op.HoldLimit = around(r), 0
		if r.Chance(500_000) {
			op.HoldLimit = r.Between(most/8, most+most/16)
		}
	})
	confirmByHand(r, p)
	addActors(r, p, 1, func(r spec.Chooser) spec.Op {
		op := spec.Op{Think: r.Tail(50*time.Millisecond, 2*time.Second), Lock: someLock(r, p), Which: r.Uint64() >> 1}
		if r.Chance(700_000) {
			op.Kind, op.Recent = spec.OpRevoke, r.Chance(500_000)
		} else {
			op.Kind, op.Limits = spec.OpSetLimits, &spec.Limits{MaxHoldLimit: uint64(around(r))}
		}
		return op
	})
}

// maxSlew is the most by which a time daemon may change a clock's rate, in parts per million. It
// matches package slew.
const maxSlew = 125_000

// slewClocks has time daemons change the rates of the machines' timers by more than rho allows. It
// also partitions clients, so that their leases expire.
func slewClocks(r spec.Chooser, p *Plan) {
	if p.Config.ClocksBeyondRho {
		return
	}
	p.Config.DriftPPM = netsim.Pick[uint64](r, 100, 10_000)
	for client := -1; client < p.Config.Clients; client++ {
		// Start in the dangerous direction: the server's timers are fast and the clients' are slow.
		f := spec.Fault{Kind: fault.Slew, Client: client, PPM: netsim.Pick[uint64](r, 50_000, 83_333, maxSlew)}
		if client >= 0 {
			f.Slower = true
		}
		p.Faults = append(p.Faults, f)
	}
	r.Times(1, 6, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(p.Config.Faulty/2, p.Config.Faulty), Kind: fault.Slew, Client: r.IntN(p.Config.Clients+1) - 1,
			PPM: netsim.Pick[uint64](r, 0, 500, 50_000, 83_333, maxSlew), Slower: r.IntN(2) == 1,
		})
	})
	r.Times(2, 6, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, p.Config.Faulty), Kind: fault.Cut, Client: r.IntN(p.Config.Clients),
			For: r.Between(500*time.Millisecond, 6*time.Second), Toward: fault.DrawDirection(r),
		})
	})
}

// suspendClients has a hypervisor suspend client machines, for less or more than a lease. Their
// clocks do not count that time.
func suspendClients(r spec.Chooser, p *Plan) {
	eachLock(r, p, 500_000, func(op *spec.Op) { op.Hold = max(op.Hold, r.Between(500*time.Millisecond, 4*time.Second)) })
	r.Times(2, 8, func(r spec.Chooser) {
		p.Faults = append(p.Faults, spec.Fault{
			At: r.Between(0, p.Config.Faulty), Kind: fault.ClientStop, Client: r.IntN(p.Config.Clients),
			For: r.Between(50*time.Millisecond, 6*time.Second),
		})
	})
}
