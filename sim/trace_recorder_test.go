package sim_test

import (
	"slices"
	"strings"
	"testing"

	"dlm/sim"
	"dlm/sim/plan"
	"dlm/sim/run"
	"dlm/test/kit/testsize"
)

// The trace is causally consistent. Causes precede effects, and messages arrive after they are sent.
// Every grant follows an acquire, every client's belief follows a grant, and no entry is applied
// before it is durable.
func TestTraceIsCausal(t *testing.T) {
	testsize.Slow(t)
	seen := map[sim.Kind]int{}
	last := uint64(30)
	if testing.Short() {
		last = 10
	}
	for seed := uint64(1); seed <= last; seed++ {
		rec := sim.NewRecorder()
		run.Run(plan.Expand(seed), rec)
		durable := uint64(0)
		for i := range rec.Events() {
			e := &rec.Events()[i]
			seen[e.Kind]++
			if e.Kind == sim.KindDiskDone && !e.Refused {
				durable = max(durable, e.Index)
			}
			if e.Kind == sim.KindEntry && e.Index > durable {
				t.Errorf("seed %d: the disk has the log up to position %d at %v", seed, durable, e)
			}
			for _, c := range e.Causes {
				if by := rec.Event(c); c >= e.ID || by == nil || by.At > e.At {
					t.Fatalf("seed %d: the cause #%d of %v", seed, c, e)
				}
			}
			var want sim.Kind
			switch e.Kind {
			case sim.KindDeliver, sim.KindDrop:
				want = sim.KindSend
			case sim.KindGrant, sim.KindReturn:
				want = sim.KindCall
			case sim.KindHeld:
				want = sim.KindGrant
			case sim.KindUnheld:
				want = sim.KindHeld
			case sim.KindEnd, sim.KindRevoke:
				want = sim.KindGrant
			default:
				continue
			}
			if want == sim.KindCall && slices.ContainsFunc(e.Locks, func(l string) bool { return strings.HasPrefix(l, "naive-") }) {
				want = sim.KindEntry // naive clients have no library to call
			}
			if !ledBy(rec, e, want) {
				t.Errorf("seed %d: no %s led to %v", seed, want, e)
			}
		}
	}
	for _, k := range []sim.Kind{
		sim.KindHeal, sim.KindFault, sim.KindUp, sim.KindDown, sim.KindSend, sim.KindDeliver, sim.KindDrop, sim.KindCall,
		sim.KindReturn, sim.KindAnswer, sim.KindNotice, sim.KindConnect, sim.KindHeld, sim.KindLease, sim.KindUnheld, sim.KindCut,
		sim.KindMend, sim.KindEntry, sim.KindApply, sim.KindGrant, sim.KindRevoke, sim.KindEnd, sim.KindWait, sim.KindUnwait,
		sim.KindSession, sim.KindDisk, sim.KindDiskDone, sim.KindSegment, sim.KindSnapshot, sim.KindFile, sim.KindSyncDir,
	} {
		if seen[k] == 0 {
			t.Errorf("no event of the kind %q in 30 seeds", k)
		}
	}
}

func ledBy(rec *sim.Recorder, e *sim.Event, kind sim.Kind) bool {
	for _, most := range []int{20, 5000, len(rec.Events())} { // nearly all are near
		if slices.ContainsFunc(rec.Ancestors(e.ID, most), func(id uint64) bool {
			by := rec.Event(id)
			return by.Kind == kind && id != e.ID && (kind == sim.KindSend) == (by.Message == e.Message && by.Message != 0)
		}) {
			return true
		}
	}
	return false
}

// The text trace has one line per event, with its causes.
func TestWriteText(t *testing.T) {
	rec := sim.NewRecorder()
	run.Run(plan.Expand(3), rec)
	var b strings.Builder
	if err := sim.WriteText(&b, rec.Events()); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")
	if len(lines) != len(rec.Events()) || !strings.Contains(lines[len(lines)/2], "#") {
		t.Fatalf("%d lines for %d events; one of them %q", len(lines), len(rec.Events()), lines[len(lines)/2])
	}
}
