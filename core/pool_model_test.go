package core

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
)

// poolModel has two pools whose slots have the same names. Each step changes only the slots that its
// request names, and then all slots of both pools are compared with the table.
type poolModel struct {
	*table
	session uint64
	pools   map[string][]*modelSlot
}

type modelSlot struct {
	number  uint64
	name    string
	rack    int
	dirty   bool
	reasons []string // oldest first
	drain   uint64   // the date of the change that gave it the empty reason
}

func (s *modelSlot) attributes() string { return fmt.Sprint("rack=", s.rack) }

var (
	drawPool = rapid.SampledFrom([]string{"p", "q"})
	drawRack = rapid.IntRange(1, 2)
	drawWhy  = rapid.SampledFrom([]string{"", "hub", "fan"}) // too few to reach MaxSlotReasons
)

func TestPoolChangesAgainstModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := &poolModel{table: newTable(t), pools: map[string][]*modelSlot{}}
		m.session = m.open(1)
		for _, pool := range []string{"p", "q"} {
			for n, name := range []string{"a", "b", "c"} {
				m.pools[pool] = append(m.pools[pool], &modelSlot{number: uint64(n), name: name, rack: 1 + n/2, dirty: true})
			}
			m.applyInventory(rt, pool)
		}
		for range rapid.IntRange(20, 60).Draw(rt, "steps") {
			steps := []func(*rapid.T, string){m.disable, m.enable, m.disable, m.runJob, m.moveSlot}
			steps[rapid.IntRange(0, len(steps)-1).Draw(rt, "step")](rt, drawPool.Draw(rt, "pool"))
			m.compare(rt)
		}
	})
}

func (m *poolModel) expect(t *rapid.T, op any, want dlmv1.Reason) *dlmv1.Answer {
	t.Logf("%T %[1]v", op)
	a := m.do(m.session, op)
	if a.Reason != want {
		t.Fatalf("got %v (%s), want %v", a.Reason, a.Detail, want)
	}
	return a
}

// choose names some slots in one of the ways that a change has, and returns them.
func (m *poolModel) choose(t *rapid.T, op *dlmv1.ChangePool) (chosen []*modelSlot) {
	all := m.pools[op.Pool]
	some := rapid.SliceOfNDistinct(rapid.SampledFrom(all), 1, len(all), rapid.ID).Draw(t, "slots")
	ways := []string{"slot", "numbers", "names", "selector"}
	if op.Kind == dlmv1.ChangePool_KIND_ENABLE {
		ways = append(ways, "whole pool")
	}
	switch rapid.SampledFrom(ways).Draw(t, "way") {
	case "slot":
		op.Slot = some[0].number
		return some[:1]
	case "numbers":
		for _, s := range some {
			op.Slots = append(op.Slots, s.number)
		}
	case "names":
		for _, s := range some {
			op.Names = append(op.Names, s.name)
		}
	case "selector":
		op.Selector = some[0].attributes()
		return slices.DeleteFunc(slices.Clone(all), func(s *modelSlot) bool { return s.rack != some[0].rack })
	case "whole pool":
		op.WholePool = true
		return all
	}
	return some
}

func (m *poolModel) disable(t *rapid.T, pool string) {
	op := &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_DISABLE, Why: drawWhy.Draw(t, "why")}
	chosen := m.choose(t, op)
	drains := drainsOf(chosen)
	if op.Selector != "" && len(chosen) > 0 {
		drains[0] = true // whoever selects cannot see that all matches were disabled before
	}
	if op.Why == "" && len(drains) > 1 {
		m.expect(t, op, dlmv1.Reason_REASON_INVALID)
		return
	}
	m.date++
	for _, s := range chosen {
		if slices.Contains(s.reasons, op.Why) {
			continue
		}
		s.reasons = append(s.reasons, op.Why)
		if op.Why == "" {
			s.drain = m.date
		}
	}
	m.expect(t, op, ok)
}

// drainsOf returns the changes that gave slots the empty reason. 0 stands for the slots that lack it.
func drainsOf(slots []*modelSlot) map[uint64]bool {
	drains := map[uint64]bool{}
	for _, s := range slots {
		if slices.Contains(s.reasons, "") {
			drains[s.drain] = true
		} else {
			drains[0] = true
		}
	}
	return drains
}

func (m *poolModel) enable(t *rapid.T, pool string) {
	op := &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_ENABLE}
	op.Removes = rapid.SampledFrom([]dlmv1.ChangePool_Removes{
		dlmv1.ChangePool_REMOVES_WHY, dlmv1.ChangePool_REMOVES_ONLY, dlmv1.ChangePool_REMOVES_ALL,
	}).Draw(t, "removes")
	byText := op.Removes == dlmv1.ChangePool_REMOVES_WHY
	if byText {
		op.Why = drawWhy.Draw(t, "why")
	}
	chosen := m.choose(t, op)
	hasSeveral := func(s *modelSlot) bool { return len(s.reasons) > 1 }
	if op.Removes == dlmv1.ChangePool_REMOVES_ONLY && slices.ContainsFunc(chosen, hasSeveral) {
		m.expect(t, op, dlmv1.Reason_REASON_INVALID)
		return
	}
	drains := drainsOf(chosen)
	delete(drains, 0)
	if byText && op.Why == "" && (op.WholePool || op.Selector != "") && len(drains) > 1 {
		m.expect(t, op, dlmv1.Reason_REASON_INVALID)
		return
	}
	for _, s := range chosen {
		wasDisabled := len(s.reasons) > 0
		s.reasons = slices.DeleteFunc(s.reasons, func(why string) bool { return !byText || why == op.Why })
		if wasDisabled && len(s.reasons) == 0 {
			s.dirty = true
		}
	}
	m.expect(t, op, ok)
}

// runJob tries a slot, and releases it as clean, as dirty or as broken.
func (m *poolModel) runJob(t *rapid.T, pool string) {
	s := rapid.SampledFrom(m.pools[pool]).Draw(t, "slot")
	try := selecting("name="+s.name, 1)
	try.Lock, try.WaitNanos = pool, new(uint64(0))
	if len(s.reasons) > 0 {
		m.expect(t, try, dlmv1.Reason_REASON_NOT_ACQUIRED)
		return
	}
	grant := m.expect(t, try, ok)
	ending := rapid.SampledFrom([]*dlmv1.Ending{{Clean: true}, {}, {Disable: true, Why: "fan"}}).Draw(t, "ending")
	m.expect(t, &dlmv1.Release{Lock: pool, Token: grant.Token, Ending: ending}, ok)
	s.dirty = !ending.Clean
	if ending.Disable {
		s.reasons = []string{ending.Why}
	}
}

func (m *poolModel) moveSlot(t *rapid.T, pool string) {
	s := rapid.SampledFrom(m.pools[pool]).Draw(t, "slot")
	if rack := drawRack.Draw(t, "rack"); rack != s.rack {
		s.rack, s.dirty = rack, true
	}
	m.applyInventory(t, pool)
}

func (m *poolModel) applyInventory(t *rapid.T, pool string) {
	op := &dlmv1.ChangePool{Pool: pool, Kind: dlmv1.ChangePool_KIND_APPLY}
	for _, s := range m.pools[pool] {
		op.Inventory = append(op.Inventory, &dlmv1.ChangePool_Slot{Name: s.name, Attributes: s.attributes()})
	}
	m.expect(t, op, ok)
}

func (m *poolModel) compare(t *rapid.T) {
	const format = "%s, dirty: %t, reasons: %q"
	for _, pool := range m.c.Pools() {
		reasons := map[uint64][]string{}
		for _, d := range pool.Disabled {
			for _, r := range d.AllReasons() {
				reasons[d.Slot] = append(reasons[d.Slot], r.Why)
			}
		}
		for _, s := range m.pools[pool.Pool] {
			named := pool.Inventory[s.number].Named
			got := fmt.Sprintf(format, named.Attributes, named.Dirty, reasons[s.number])
			if want := fmt.Sprintf(format, s.attributes(), s.dirty, s.reasons); got != want {
				t.Fatalf("slot %s of %s has %s; want %s", s.name, pool.Pool, got, want)
			}
		}
	}
}
