package plan

import (
	"slices"
	"strconv"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// The labels overlap, so that waiters claim some of each other's slots.
var (
	labDevices = []spec.Device{
		{Name: "a", Attributes: "os=android,nfc=yes"},
		{Name: "b", Attributes: "os=android"},
		{Name: "c", Attributes: "os=ios,nfc=yes"},
		{Name: "d", Attributes: "os=ios"},
		{Name: "e"},
	}
	labSelectors = []string{"os=android", "os=ios", "nfc=yes", "nfc=", "os!=ios", "name=a", "name=c", "nfc=yes,name!=a"}
)

// drawNamedSlots adds a lab to a plan of any kind: operators who edit inventories, jobs that select and
// mark slots, and all the clients of plain pools.
func drawNamedSlots(r Chooser, p *Plan) {
	if r.Chance(850_000) { // the others keep their old servers, which must refuse
		p.Config.OldLives = 0
	}
	pools := 1 + r.IntN(2)
	name := func(r Chooser) string { return "lab-" + strconv.Itoa(r.IntN(pools)) }
	use := func(r Chooser) Op { return drawLabJob(r, name(r), name(r)) }
	for range 3 {
		addActors(r, p, 3, use)
	}
	addActors(r, p, 2, func(r Chooser) Op { return drawLabChange(r, name(r)) })
	if r.Chance(700_000) { // otherwise the pool gets its names under running jobs
		define := Op{Kind: OpPool, Lock: name(r), Pools: &spec.PoolChange{Inventory: labDevices[:4], NameHeld: true}}
		p.Actors = append(p.Actors, Actor{Ops: []Op{define}})
	}
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			if op := &p.Actors[i].Ops[j]; op.Kind == OpSetRights && r.Chance(800_000) {
				op.Rights += "\n* acquire lab-*\n* pools " + name(r) + "\n"
			}
		}
	}
}

func drawLabJob(r Chooser, pool, other string) Op {
	op := drawPoolHold(r, pool, 2)
	op.Clean, op.Disable = r.Chance(600_000), r.Chance(40_000)
	op.Declare, op.Forget = r.Chance(300_000), r.Chance(20_000)
	switch {
	case r.Chance(30_000):
		op.Kind = OpClose
	case r.Chance(30_000):
		op.Kind = OpHistory
	case op.Shared && r.Chance(650_000):
		op.Pool, op.Permits, op.Weight = true, 0, netsim.Pick[uint64](r, 0, 1, 1, 2)
		op.Selector, op.Change = netsim.Pick(r, labSelectors...), false
		op.Reenter = r.Chance(200_000)
	case other != pool && r.Chance(500_000):
		op.Also, op.Change = []string{other}, false
	}
	return op
}

func drawLabChange(r Chooser, pool string) Op {
	op := Op{Kind: OpPool, Lock: pool, Think: r.Between(0, time.Second), Which: r.Uint64() >> 1}
	switch r.IntN(6) {
	case 0: // one of a plain pool's changes
	case 1, 2:
		op.Pools = &spec.PoolChange{
			Inventory: drawInventory(r), Prune: r.Chance(700_000), NameHeld: r.Chance(800_000), DryRun: r.Chance(100_000),
		}
	default:
		op.Pools = &spec.PoolChange{Enable: r.Chance(700_000)}
		byName := r.Chance(500_000)
		for range 1 + r.IntN(3) {
			if n := r.IntN(4); byName {
				op.Pools.Names = append(op.Pools.Names, labDevices[n].Name)
			} else {
				op.Pools.Slots = append(op.Pools.Slots, uint64(n))
			}
		}
	}
	return op
}

// drawInventory reorders the devices, and may omit or change one.
func drawInventory(r Chooser) []spec.Device {
	first := r.IntN(len(labDevices))
	devices := slices.Concat(labDevices[first:], labDevices[:first])
	if r.Chance(300_000) {
		devices = devices[1:]
	}
	if r.Chance(300_000) {
		devices[0].Attributes = netsim.Pick(r, labDevices...).Attributes
	}
	return devices
}
