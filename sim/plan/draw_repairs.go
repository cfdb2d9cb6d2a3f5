package plan

import (
	"slices"
	"strings"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// drawRepairs adds to a lab jobs that disable their device while they run, technicians who test
// disabled devices, and operators who merge changes into an inventory at the same time.
func drawRepairs(r spec.Chooser, p *Plan) {
	if !r.Chance(500_000) {
		return
	}
	for i := range p.Actors {
		for j := range p.Actors[i].Ops {
			switch op := &p.Actors[i].Ops[j]; {
			case op.Kind == spec.OpLock && strings.HasPrefix(op.Lock, "lab-"):
				op.DisableAtOnce = r.Chance(60_000)
			case op.Kind == spec.OpSetRights && r.Chance(600_000):
				op.Rights = withoutPoolsPermission(op.Rights)
			}
		}
	}
	addActors(r, p, 3, drawRepairTest)
	addActors(r, p, 2, drawMerge)
}

// withoutPoolsPermission removes the rules that let a technician take a disabled device. It keeps the
// first line, which usually lets the author operate.
func withoutPoolsPermission(rights string) string {
	lines := strings.SplitAfter(rights, "\n")
	others := slices.DeleteFunc(lines[1:], func(line string) bool {
		return strings.Contains(line, " pools ") || strings.Contains(line, " operate")
	})
	return lines[0] + strings.Join(others, "")
}

// drawRepairTest holds one of two devices, so that technicians also wait for each other.
func drawRepairTest(r spec.Chooser) spec.Op {
	op := drawPoolHold(r, "lab-0", 2)
	op.Kind, op.Shared, op.Pool, op.Permits, op.Weight, op.Change = spec.OpLock, true, true, 0, 0, false
	op.Selector, op.EvenDisabled = netsim.Pick(r, "name=a", "name=c", "os=android,name=a"), true
	op.Clean, op.Disable, op.DisableAtOnce = r.Chance(500_000), r.Chance(200_000), r.Chance(400_000)
	op.Steps += r.IntN(8) // enough to fill the slot's reasons
	return op
}

// drawMerge adds, changes or removes an attribute of some devices, which may be new.
func drawMerge(r spec.Chooser) spec.Op {
	change := &spec.PoolChange{Merge: true, NameHeld: r.Chance(800_000), DryRun: r.Chance(100_000)}
	first := r.IntN(len(labDevices))
	for _, d := range labDevices[first:min(first+1+r.IntN(2), len(labDevices))] {
		d.Attributes = netsim.Pick(r, "", "host=one", "host=two", "nfc=", "nfc=yes,version=18", d.Attributes)
		change.Inventory = append(change.Inventory, d)
	}
	return spec.Op{Kind: spec.OpPool, Lock: "lab-0", Think: r.Between(0, time.Second), Pools: change}
}
