package fault

import (
	"slices"
	"time"

	"dlm/netsim"
	"dlm/sim/spec"
)

// LongRun is the length above which a plan is about sessions with the default TTL of 30 s.
const LongRun = 35 * time.Second

// rate says how often plans have a fault.
type rate struct {
	kind     spec.FaultKind
	sharePPM int // of the seeds
	maxCount int // in each of those plans
	// draw, if set, draws the fields other than At, For, Client and Operations. A fault that uses
	// Operations must also be listed in DropUnusedOperations.
	draw func(spec.Chooser, *spec.Config, *spec.Fault)
}

// rates share one random stream. Add a new one at the end, so that only the seeds that get it change.
// In a cluster, package plan then chooses each fault's Member. The kinds without a rate are drawn only
// by its scenarios.
var rates = []rate{
	{ServerCrash, 500_000, 4, DrawCrash},
	{CrashLoop, 100_000, 2, DrawCrash},
	{DiskCrash, 600_000, 6, DrawCrash},
	{ServerStall, 300_000, 3, nil},
	{Sync, 150_000, 2, DrawCrash},
	{Write, 100_000, 2, DrawCrash},
	{ClientCrash, 500_000, 3, drawClientCrash},
	{ClientStall, 500_000, 4, func(r spec.Chooser, _ *spec.Config, f *spec.Fault) { f.Mid = r.Chance(400_000) }},
	{Cut, 400_000, 4, func(r spec.Chooser, _ *spec.Config, f *spec.Fault) { f.Toward = DrawDirection(r) }},
	{Isolate, 200_000, 2, nil},
	{Clog, 300_000, 4, drawClog},
	{Reset, 400_000, 8, nil},
	{Rate, 700_000, 8, drawClockRate},
	{Backup, 300_000, 4, nil},
}

// diskRates share another stream. These faults have no Client, and a random Which.
var diskRates = []rate{
	{Rot, 150_000, 6, nil},
	{Stray, 80_000, 4, nil},
	{Stale, 80_000, 4, nil},
	{Read, 80_000, 3, nil},
	{Slow, 150_000, 3, nil},
	{Full, 250_000, 4, drawFull},
	{DiskCrash, 400_000, 5, drawFileTaskCrash},
}

// Draw draws a plan's faults from rates.
func Draw(r spec.Chooser, c spec.Config) []spec.Fault {
	return drawFrom(rates, r, &c, func(r spec.Chooser) spec.Fault {
		f := spec.Fault{
			At: r.Between(0, c.Faulty), Client: r.IntN(c.Clients),
			For: r.Tail(10*time.Millisecond, 6*time.Second), Operations: r.IntN(8),
		}
		if c.ClocksBeyondRho {
			f.For = r.Between(500*time.Millisecond, 6*time.Second)
		}
		if c.Faulty > LongRun { // long enough for a session to expire
			f.For = r.Tail(10*time.Millisecond, c.Faulty)
		}
		return f
	})
}

// DrawDisk draws a plan's faults from diskRates.
func DrawDisk(r spec.Chooser, c spec.Config) []spec.Fault {
	return drawFrom(diskRates, r, &c, func(r spec.Chooser) spec.Fault {
		return spec.Fault{
			At: r.Between(0, c.Faulty), Client: -1,
			For: r.Tail(10*time.Millisecond, 5*time.Second), Operations: r.IntN(12), Which: r.Uint64() >> 1,
		}
	})
}

func drawFrom(all []rate, r spec.Chooser, c *spec.Config, common func(spec.Chooser) spec.Fault) []spec.Fault {
	var faults []spec.Fault
	for _, rate := range all {
		if !r.Chance(rate.shareFor(c)) {
			continue
		}
		r.Times(1, rate.maxCount, func(r spec.Chooser) {
			f := common(r)
			f.Kind = rate.kind
			if rate.draw != nil {
				rate.draw(r, c, &f)
			}
			DropUnusedOperations(&f)
			faults = append(faults, f)
		})
	}
	return faults
}

// shareFor gives every plan with ClocksBeyondRho these three faults, because drift matters only while
// a client cannot renew.
func (r rate) shareFor(c *spec.Config) int {
	if c.ClocksBeyondRho && slices.Contains([]spec.FaultKind{Rate, Cut, ClientStall}, r.kind) {
		return 1_000_000
	}
	return r.sharePPM
}

// DropUnusedOperations clears Operations, which is drawn for all faults, where it has no meaning.
func DropUnusedOperations(f *spec.Fault) {
	switch f.Kind {
	case ServerCrash, CrashLoop, DiskCrash, Sync, Write, Read:
	default:
		f.Operations = 0
	}
}

// DrawDirection draws one direction of a link, or both.
func DrawDirection(r spec.Chooser) spec.Direction {
	return netsim.Pick(r, spec.TowardServer, spec.TowardClient, spec.TowardBoth)
}

// DrawCrash draws how a server dies.
func DrawCrash(r spec.Chooser, _ *spec.Config, f *spec.Fault) {
	f.Power, f.Again = r.Chance(500_000), r.Chance(250_000)
	switch f.Kind {
	case ServerCrash:
		f.Point = netsim.Pick(r, "", "", spec.PointArrival, spec.PointDecided, spec.PointSent, spec.PointSynced)
	case CrashLoop:
		f.Times = 2 + r.IntN(4)
	}
}

func drawFileTaskCrash(r spec.Chooser, c *spec.Config, f *spec.Fault) {
	DrawCrash(r, c, f)
	f.Task, f.Operations = spec.TaskFiles, r.IntN(24)
}

// drawClientCrash keeps some clients down until after the faults.
func drawClientCrash(r spec.Chooser, c *spec.Config, f *spec.Fault) {
	if r.Chance(150_000) {
		f.For = c.Faulty
	}
}

func drawClog(r spec.Chooser, _ *spec.Config, f *spec.Fault) {
	f.Toward, f.Break = DrawDirection(r), r.Chance(400_000)
}

func drawClockRate(r spec.Chooser, c *spec.Config, f *spec.Fault) {
	f.Client = r.IntN(c.Clients+1) - 1
	bound := c.RateBound()
	f.PPM = netsim.Pick(r, 0, bound-1, r.Uint64()%bound)
	if !c.ClocksBeyondRho {
		return
	}
	// With fast servers and slow clients, leases end earlier than their holders think.
	f.At, f.PPM = r.Between(0, 2*time.Second), 0
	if f.Client < 0 {
		f.PPM = bound - 1
	}
}

func drawFull(r spec.Chooser, c *spec.Config, f *spec.Fault) {
	f.Free = r.IntN(netsim.Pick(r, 2<<10, 16<<10, 64<<10))
	switch {
	case r.Chance(400_000):
		f.Fills, f.Free = spec.FillsAtWrite, r.IntN(3<<10)
	case r.Chance(300_000): // a disk that is small throughout
		f.At, f.For, f.Free = 0, c.Faulty, int(c.ReserveBytes)+r.IntN(100<<10)
	}
}
