package main

import (
	dlmv1 "dlm/api/dlm/v1"
)

// namedPool adds a pool with named slots in each state, which needs log entries of version 9.
func (t *teller) namedPool(holder, waiter uint64) {
	const pool = "phones"
	change := func(op *dlmv1.ChangePool) {
		op.Pool = pool
		t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: op}})
	}
	selecting := func(selector string) *dlmv1.Request {
		r := acquire(pool, shared)
		r.GetAcquire().Pool, r.GetAcquire().Selector = true, selector
		return r
	}
	use := func(name string, ending *dlmv1.Ending) {
		token := t.ask(holder, selecting("name="+name)).GetToken()
		release := &dlmv1.Release{Lock: pool, Token: token, Ending: ending}
		t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: release}})
	}
	edited := &dlmv1.ChangePool_Slot{Name: "edited", Attributes: "os=android,version=12"}
	inventory := []*dlmv1.ChangePool_Slot{
		{Name: "clean", Attributes: "os=android,version=13"},
		{Name: "dirty", Attributes: "os=android,version=14"},
		{Name: "broken", Attributes: "os=ios"},
		{Name: "drained", Attributes: "os=ios"},
		{Name: "enabled", Attributes: "os=android"},
		{Name: "held", Attributes: "note=a<b,os=android"},
		edited,
	}
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: inventory})
	for _, name := range []string{"clean", "dirty", "drained", "enabled", "held", "edited"} {
		use(name, &dlmv1.Ending{Clean: true})
	}
	use("dirty", nil)
	use("broken", &dlmv1.Ending{Disable: true, Why: "swollen battery"})
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_DISABLE, Names: []string{"drained", "enabled"}, Why: "new hub"})

	// These two changes make their slots dirty, except in entries of version 9.
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_ENABLE, Names: []string{"enabled"}})
	edited.Attributes = "os=android,version=13"
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: inventory})

	t.ask(holder, selecting("note=a<b"))
	t.queue(waiter, selecting("os!=android"))
}

// comparisons adds what needs log entries of version 10: selectors that compare, and attributes that
// change under an exclusive hold. One waiter has a shortage.
func (t *teller) comparisons(holder, waiter uint64) {
	const pool = "tablets"
	change := func(op *dlmv1.ChangePool) {
		op.Pool = pool
		t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: op}})
	}
	selecting := func(selector string) *dlmv1.Request {
		r := acquire(pool, shared)
		r.GetAcquire().Pool, r.GetAcquire().Selector = true, selector
		return r
	}
	flashed := &dlmv1.ChangePool_Slot{Name: "flashed", Attributes: "version=17.4"}
	inventory := []*dlmv1.ChangePool_Slot{
		{Name: "oldest", Attributes: "version=9"},
		{Name: "middle", Attributes: "version=17.5"},
		flashed,
	}
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: inventory})

	token := t.ask(holder, acquire(pool, exclusive)).GetToken()
	flashed.Attributes = "version=17.10"
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: inventory})
	t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: pool, Token: token}}})

	t.ask(holder, selecting("version>=17.6"))
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_DISABLE, Names: []string{"oldest"}, Why: "cracked"})
	t.queue(waiter, selecting("version<10"))
}

// reasons adds what needs log entries of version 11: slots with several reasons, changes by selector,
// grants that spread over the free slots, and an acquire that refuses a named pool.
func (t *teller) reasons(holder uint64) {
	const pool = "watches"
	change := func(op *dlmv1.ChangePool) {
		op.Pool = pool
		t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: op}})
	}
	take := func(selector string) uint64 {
		r := acquire(pool, shared)
		r.GetAcquire().Pool, r.GetAcquire().Selector = true, selector
		return t.ask(holder, r).GetToken()
	}
	release := func(token uint64, ending *dlmv1.Ending) {
		op := &dlmv1.Release{Lock: pool, Token: token, Ending: ending}
		t.ask(holder, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: op}})
	}
	change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: []*dlmv1.ChangePool_Slot{
		{Name: "broken", Attributes: "rack=1"},
		{Name: "drained", Attributes: "rack=1"},
		{Name: "first", Attributes: "rack=2"},
		{Name: "second", Attributes: "rack=2"},
		{Name: "third", Attributes: "rack=2"},
	}})

	broken := take("name=broken")
	for _, why := range []string{"new hub", "power", "cabling"} {
		change(&dlmv1.ChangePool{Kind: dlmv1.ChangePool_KIND_DISABLE, Selector: "rack=1", Why: why})
	}
	release(broken, &dlmv1.Ending{Disable: true, Clean: true})
	change(&dlmv1.ChangePool{
		Kind: dlmv1.ChangePool_KIND_ENABLE, WholePool: true, Removes: dlmv1.ChangePool_REMOVES_WHY, Why: "power",
	})

	for range 4 {
		release(take("rack=2"), &dlmv1.Ending{Clean: true})
	}
	take("rack=2")

	whole := acquire(pool, exclusive)
	whole.GetAcquire().RefuseNamedPool = true
	t.refused(holder, whole)
}
