package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// inventoryOf applies slots such as "a os=ios" to the pool "p".
func inventoryOf(slots ...string) *dlmv1.ChangePool {
	op := &dlmv1.ChangePool{Pool: "p", Kind: dlmv1.ChangePool_KIND_APPLY}
	for _, slot := range slots {
		name, attributes, _ := strings.Cut(slot, " ")
		op.Inventory = append(op.Inventory, &dlmv1.ChangePool_Slot{Name: name, Attributes: attributes})
	}
	return op
}

func pruning(slots ...string) *dlmv1.ChangePool {
	op := inventoryOf(slots...)
	op.Prune = true
	return op
}

func selecting(selector string, weight uint64) *dlmv1.Acquire {
	op := fromPool(0, weight)
	op.Selector = selector
	return op
}

func disableNames(names ...string) *dlmv1.ChangePool {
	return &dlmv1.ChangePool{Pool: "p", Kind: dlmv1.ChangePool_KIND_DISABLE, Names: names}
}

var phones = []string{"a os=android", "b os=android", "c os=ios"}

func newLab(t testing.TB) (x *table, session uint64) {
	x = newTable(t)
	session = x.open(1)
	x.want(x.do(session, inventoryOf(phones...)), ok)
	return x, session
}

func (x *table) end(s uint64, grant *dlmv1.Answer, ending *dlmv1.Ending) *dlmv1.Answer {
	return x.do(s, &dlmv1.Release{Lock: "p", Token: grant.Token, Ending: ending})
}

// wantNames takes "0a* 1b", where a star is a dirty mark.
func (x *table) wantNames(slots []*dlmv1.SlotRange, want string) {
	x.t.Helper()
	var got []string
	for _, r := range slots {
		got = append(got, fmt.Sprint(r.First, r.Named.GetName(), map[bool]string{true: "*"}[r.Named.GetDirty()]))
	}
	if strings.Join(got, " ") != want {
		x.t.Fatalf("got %v, want %s", got, want)
	}
}

func (x *table) wantInventory(want string) { x.t.Helper(); x.wantNames(x.c.Pools()[0].Inventory, want) }

func TestClaims(t *testing.T) {
	x, s := newLab(t)
	first := x.do(s, selecting("name=a", 1))
	x.want(x.do(s, selecting("os=ios", 2)), otherPermits)
	x.do(s, selecting("os=android", 2))
	x.do(s, selecting("os=android", 1)) // b is free, but claimed
	x.wantNames(x.do(s, fromPool(0, 1)).GetSlots(), "2c*")
	x.wantPool("[0 2], 0 draining, 2 waiting")
	x.end(s, first, nil)
	x.wantPool("[0 1 2], 0 draining, 1 waiting")
}

func TestWaiterWithoutEnoughSlotsClaimsNothing(t *testing.T) {
	x, s := newLab(t)
	x.do(s, selecting("name=a", 1))
	x.do(s, selecting("os=android", 2))
	x.do(s, selecting("os=android", 1))
	x.do(s, disableNames("a"))
	x.wantPool("[0 1], 1 draining, 1 waiting")
	if x.c.Pools()[0].MissingSlots != 0 {
		t.Error("the pool counts as granting nothing")
	}
}

func TestOnlyACleanReleaseCleans(t *testing.T) {
	clean := &dlmv1.Ending{Clean: true}
	for name, test := range map[string]struct {
		end  func(x *table, s uint64, grant *dlmv1.Answer)
		want string
	}{
		"clean":  {func(x *table, s uint64, g *dlmv1.Answer) { x.end(s, g, clean) }, "0a"},
		"closed": {func(x *table, s uint64, _ *dlmv1.Answer) { x.do(s, &dlmv1.Close{Ending: clean}) }, "0a"},
		"kept": {func(x *table, s uint64, g *dlmv1.Answer) {
			x.end(s, g, &dlmv1.Ending{Clean: true, KeepNanos: second})
		}, "0a"},
		"exit 0":  {func(x *table, s uint64, g *dlmv1.Answer) { x.end(s, g, &dlmv1.Ending{ExitStatus: new(uint32)}) }, "0a*"},
		"expired": {func(*table, uint64, *dlmv1.Answer) {}, "0a*"},
		"given up": {func(x *table, s uint64, g *dlmv1.Answer) {
			x.end(s, g, &dlmv1.Ending{Clean: true, Kind: dlmv1.Ending_KIND_LEASE})
		}, "0a*"},
		"revoked": {func(x *table, s uint64, g *dlmv1.Answer) {
			x.do(s, &dlmv1.Revoke{Lock: "p"})
			x.end(s, g, clean)
		}, "0a*"},
		"taken whole": {func(x *table, s uint64, g *dlmv1.Answer) {
			x.end(s, g, clean)
			x.end(s, x.do(s, exclusive("p")), clean)
		}, "0a*"},
	} {
		t.Run(name, func(t *testing.T) {
			x, s := newLab(t)
			x.end(s, x.do(s, selecting("name=a", 1)), clean)
			grant := x.do(s, selecting("name=a", 1))
			x.wantNames(grant.Slots, "0a")
			test.end(x, s, grant)
			x.entry(60 * second)
			x.wantNames(x.do(x.open(2), selecting("name=a", 1)).GetSlots(), test.want)
		})
	}
}

func TestReleaseDisablesBeforeTheNextGrant(t *testing.T) {
	x, s := newLab(t)
	grant := x.do(s, selecting("os=ios", 1))
	x.do(s, selecting("os=ios", 1))
	x.want(x.end(s, grant, &dlmv1.Ending{Disable: true, Why: "no signal"}), ok)
	x.wantPool("[], 0 draining, 1 waiting")
	if why := x.c.Pools()[0].Disabled[0].Why; why != "no signal" {
		t.Errorf("got the reason %q", why)
	}
}

func TestApplyKeepsNumbersAndMarks(t *testing.T) {
	x, s := newLab(t)
	x.end(s, x.do(s, fromPool(0, 3)), &dlmv1.Ending{Clean: true})
	x.do(s, disableNames("a", "c"))
	x.wantNames(x.do(s, inventoryOf(phones[2], phones[0], phones[1])).Slots, "")
	x.want(x.do(s, inventoryOf("d", "b os=ios", phones[0])), dlmv1.Reason_REASON_INVALID)
	for _, dry := range []bool{true, false} {
		x.wantInventory("0a 1b 2c")
		op := pruning("d", "b os=ios", phones[0])
		op.DryRun = dry
		x.wantNames(x.do(s, op).Slots, "1b 2c 1b 3d")
	}
	x.wantInventory("0a 1b* 3d*")
	x.wantNames(x.do(s, fromPool(0, 2)).GetSlots(), "1b* 3d*")
	x.wantPool("[1 3], 0 draining, 0 waiting")
	x.want(x.do(s, disable("p", 2, "")), dlmv1.Reason_REASON_NOT_FOUND)
	x.want(x.do(s, setSize("p", 2)), dlmv1.Reason_REASON_INVALID)
}

func TestHeldSlotIsNotEdited(t *testing.T) {
	for name, hold := range map[string]func(x *table, s uint64){
		"held":      func(x *table, s uint64) { x.do(s, selecting("name=a", 1)) },
		"exclusive": func(x *table, s uint64) { x.do(s, exclusive("p")) },
		"kept":      func(x *table, s uint64) { x.end(s, x.do(s, selecting("name=a", 1)), &dlmv1.Ending{KeepNanos: second}) },
		"revoked": func(x *table, s uint64) {
			x.do(s, selecting("name=a", 1))
			x.do(s, &dlmv1.Revoke{Lock: "p"})
		},
	} {
		t.Run(name, func(t *testing.T) {
			x, s := newLab(t)
			hold(x, s)
			x.want(x.do(s, pruning(phones[1:]...)), inUse)
			if name != "exclusive" { // see TestAttributesChangeUnderAnExclusiveHold
				x.want(x.do(s, inventoryOf("a os=ios", phones[1], phones[2])), inUse)
			}
			x.want(x.do(s, inventoryOf(append([]string{"d"}, phones...)...)), ok)
		})
	}
}

func TestPlainPoolGetsNamesUnderJobs(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	x.do(s, setSize("p", 3))
	x.do(s, disable("p", 2, "fan"))
	grant := x.do(s, fromPool(2, 2))
	x.do(s, fromPool(0, 1))
	x.want(x.do(s, selecting("os!=ios", 1)), otherPermits)
	x.want(x.do(s, inventoryOf(phones...)), inUse)
	tooFew, all := pruning("a"), inventoryOf(phones...)
	tooFew.NameHeld, all.NameHeld = true, true
	x.want(x.do(s, tooFew), inUse)
	x.want(x.do(s, all), ok)
	x.wantPool("[0 1], 0 draining, 1 waiting")
	x.want(x.do(s, &dlmv1.Acquire{Lock: "p", Replaces: grant.Token}), dlmv1.Reason_REASON_INVALID)
	x.end(s, grant, &dlmv1.Ending{ExitStatus: new(uint32)})
	found := x.c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{Find: "B"}}})
	x.wantNames(found.History[0].Slots, "0a* 1b*")
}

func TestSeveralSlotsAreDisabledAtOnce(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	x.do(s, setSize("p", 3))
	for _, weight := range []uint64{1, 3, 1} {
		x.do(s, fromPool(0, weight))
	}
	x.do(s, &dlmv1.ChangePool{Pool: "p", Kind: dlmv1.ChangePool_KIND_DISABLE, Slots: []uint64{1, 2}})
	x.wantPool("[0], 0 draining, 1 waiting")
}

func TestRestoredSlotsAreDirty(t *testing.T) {
	x, s := newLab(t)
	x.end(s, x.do(s, fromPool(0, 3)), &dlmv1.Ending{Clean: true})
	x.do(s, disableNames("a"))
	x.do(s, fromPool(0, 3))
	for _, data := range [][]byte{x.c.Backup(), x.c.Snapshot()} {
		y := newTable(t)
		var err error
		if y.c, err = Reborn(data, Rebirth{ClusterID: [16]byte{9}}); err != nil {
			t.Fatal(err)
		}
		y.index = y.c.Index()
		y.wantNames(y.do(y.open(1), selecting("os=android", 1)).GetSlots(), "1b*")
	}
	x.wantInventory("0a 1b 2c")
}

func TestOnlyMatchingHoldsAreContended(t *testing.T) {
	x, s := newLab(t)
	a, c := x.do(s, selecting("name=a", 1)), x.do(s, selecting("name=c", 1))
	try := selecting("name=a", 1)
	try.WaitNanos = new(uint64)
	x.entry(2*second, x.req(s, try))
	if h, _ := x.c.blockingHold(x.c.locks.byName["p"]); h == nil || h.token != a.Token {
		t.Errorf("the failed try has marked %+v", h)
	}
	for _, step := range []struct {
		selector string
		told     []uint64
	}{{"name=a", []uint64{a.Token}}, {"name=a", nil}, {"name!=b", []uint64{c.Token}}} {
		var told []uint64
		for _, n := range x.entry(1, x.req(s, selecting(step.selector, 1))).Notices {
			if n.Kind == dlmv1.Notice_KIND_CONTENDED {
				told = append(told, n.Token)
			}
		}
		if !slices.Equal(told, step.told) {
			t.Errorf("%s: the holds %v are told, want %v", step.selector, told, step.told)
		}
	}
}

func TestLimitsOfNamedSlots(t *testing.T) {
	for attributes, fitting := range map[string]int{"": 10, "k=" + strings.Repeat("v", 250): 8} {
		x := newTable(t)
		s := x.open(1)
		for pool := range fitting + 1 {
			op := &dlmv1.ChangePool{Pool: fmt.Sprint("p", pool), Kind: dlmv1.ChangePool_KIND_APPLY}
			for n := range dlmv1.MaxPoolSlots {
				op.Inventory = append(op.Inventory, &dlmv1.ChangePool_Slot{Name: fmt.Sprint("s", n), Attributes: attributes})
			}
			x.want(x.do(s, op), map[bool]dlmv1.Reason{true: dlmv1.Reason_REASON_LIMIT}[pool == fitting])
		}
		all := fromPool(0, dlmv1.MaxPoolSlots)
		all.Lock = "p0"
		for pool := 1; pool < fitting; pool++ {
			all.Also = append(all.Also, fmt.Sprint("p", pool))
		}
		if a := x.do(s, all); len(a.GetHolds()) != fitting || a.SizeVT() > responseBytes {
			t.Errorf("the largest grant has %d holds and %d bytes", len(a.GetHolds()), a.SizeVT())
		}
	}
}

func TestLimitOfWaiterGroups(t *testing.T) {
	x, s := newLab(t)
	x.do(s, exclusive("p"))
	var requests []*dlmv1.Request
	for n := range dlmv1.MaxWaiterGroups {
		if n%100 == 0 {
			s = x.open(byte(2 + n/100))
		}
		requests = append(requests, x.req(s, selecting(fmt.Sprint("name!=x", n), 1)))
	}
	x.entry(1, requests...)
	x.want(x.do(s, selecting("os=ios", 1)), dlmv1.Reason_REASON_LIMIT)
	x.do(s, selecting("name!=x0", 1))
	x.wantPool("[], 0 draining, 1025 waiting")
}
