package core

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

func (x *table) wantShortages(want ...*dlmv1.Shortage) {
	x.t.Helper()
	equal := func(a, b *dlmv1.Shortage) bool { return proto.Equal(a, b) }
	inLock := x.c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "p"}}}).Lock.Pool
	for _, p := range []*dlmv1.PoolInfo{x.c.Pools()[0], inLock} {
		if !slices.EqualFunc(p.Shortages, want, equal) || p.Blocked() != (len(want) > 0) || p.MissingSlots != 0 {
			x.t.Fatalf("got %v, want the shortages %v", p, want)
		}
	}
}

func TestShortagesInFreeFullAndPausedPools(t *testing.T) {
	x, s := newLab(t)
	x.do(s, disableNames("c"))
	x.wantShortages()
	x.do(s, selecting("os=ios", 1))
	x.do(s, selecting("os=ios", 1))
	ios := &dlmv1.Shortage{Selector: "os=ios", Needed: 1, Waiters: 2, Disabled: []uint64{2}, DisabledNames: []string{"c"}}
	x.wantShortages(ios)

	x.want(x.do(s, selecting("os=android", 2)), ok)
	x.do(s, fromPool(2, 2)) // it waits only for the holder
	x.do(x.open(2), exclusive("p"))
	x.wantShortages(ios)

	x.do(s, disableNames("a"))
	x.wantShortages(ios, &dlmv1.Shortage{
		SlotsBelow: 2, Needed: 2, InService: 1, Waiters: 1, Disabled: []uint64{0}, DisabledNames: []string{"a"},
	})
	x.do(s, disableNames("b"))
	x.wantShortages(ios, &dlmv1.Shortage{
		SlotsBelow: 2, Needed: 2, Waiters: 1, Disabled: []uint64{0, 1}, DisabledNames: []string{"a", "b"},
	})
	x.do(s, enableNames("a", "b", "c"))
	x.wantShortages()
}

func TestShortagesAreBounded(t *testing.T) {
	var slots, names []string
	for n := range dlmv1.MaxPoolSlots {
		names = append(names, fmt.Sprintf("s%0127d", n))
		slots = append(slots, fmt.Sprint(names[n], " version=", n))
	}
	x := newTable(t)
	s := x.open(1)
	x.want(x.do(s, inventoryOf(slots...)), ok)
	x.want(x.do(s, disableNames(names...)), ok)
	var requests []*dlmv1.Request
	for n := range 2 * dlmv1.MaxWaiterGroups {
		if n%100 == 0 {
			s = x.open(byte(2 + n/100))
		}
		requests = append(requests, x.req(s, selecting(fmt.Sprintf("version<1%01000d", n/2), 1)))
	}
	x.entry(1, requests...)

	p := x.c.Pools()[0]
	if len(p.Shortages) != 8 || p.UnlistedShortages != dlmv1.MaxWaiterGroups-8 || p.ShortWaiters != uint64(len(requests)) {
		t.Fatalf("got %d shortages and %d more, with %d waiters", len(p.Shortages), p.UnlistedShortages, p.ShortWaiters)
	}
	first := p.Shortages[0]
	if len(first.Disabled) != len(names) || !slices.Equal(first.DisabledNames, names[:10]) || first.SizeVT() > 5<<10 {
		t.Errorf("a shortage has %d bytes, %d slots and the names %v", first.SizeVT(), len(first.Disabled), first.DisabledNames)
	}
	explained := x.c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "p", Explain: true}}})
	if got := explained.Lock.Explanations[0].Obstacles[0].Shortage; !proto.Equal(got, first) {
		t.Errorf("the first waiter's explanation has %v", got)
	}
	if size := explained.SizeVT(); size > responseBytes {
		t.Errorf("the lock's description has %d bytes", size)
	}
}

// One operation describes a pool of 1,000 disabled slots, whose 10,000 waiters have 20 selectors.
func BenchmarkShortages(b *testing.B) {
	p := newBusyPool(b, true, 10_000)
	all := &dlmv1.ChangePool{Pool: "p", Kind: dlmv1.ChangePool_KIND_DISABLE}
	for n := range uint64(dlmv1.MaxPoolSlots) {
		all.Slots = append(all.Slots, n)
	}
	p.want(p.do(p.waiting[0], all), ok)
	for b.Loop() {
		info := &dlmv1.PoolInfo{}
		if p.c.pools.find("p").addShortages(info); info.ShortWaiters != 10_000 {
			b.Fatalf("got %v", info)
		}
	}
}
