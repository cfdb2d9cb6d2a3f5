package conformance

import "dlm/test/conformance/protocol"

// changePool changes the pool "gpus" with one of the protocol's commands for a fake.
func (r *run) changePool(op string, number uint64) { r.changePoolOf("gpus", op, number) }

func (r *run) changePoolOf(pool, op string, number uint64) {
	name, admin := r.prefix+pool, r.cluster.admin
	if r.inFake() {
		r.join(r.library).send(protocol.Command{Op: op, Number: number, Request: request{Lock: name}}).ok()
		return
	}
	ctx, cancel := r.bounded(harness)
	defer cancel()
	var err error
	switch op {
	case "resize":
		_, err = admin.SetPoolSize(ctx, name, number)
	case "disable":
		_, err = admin.DisableSlot(ctx, name, number, "")
	case "enable":
		_, err = admin.EnableSlot(ctx, name, number)
	case "remove":
		err = admin.RemovePool(ctx, name)
	}
	r.must(harness, err)
}

// changedPool follows a pool from before its definition to after its removal. No refusal may cost
// another lock of the same session.
func changedPool(r *run) {
	a := r.join(r.library).actors(3)
	take := func(weight uint64) request { return request{Lock: "gpus", Pool: true, Weight: weight} }
	bystander := a[0].acquire(theLock)
	a[0].ask(take(1)).expect(protocol.NotFound)

	r.changePool("resize", 0)
	r.changePool("disable", 0)
	a[1].requireBusy(request{Lock: "gpus", Pool: true, Wait: try})
	paused := a[1].enqueue(take(2))
	r.changePool("resize", 3)
	first := paused.granted().requireSlots(1, 2)
	a[0].ask(take(3)).expect(protocol.Invalid)
	a[0].ask(request{Lock: "gpus", Shared: true}).expect(protocol.Invalid)

	heavy, light := a[0].enqueue(take(2)), a[2].enqueue(take(1))
	r.changePool("resize", 2)
	heavy.expect(protocol.Invalid)
	r.changePool("enable", 0)
	light.granted().requireSlots(0).release()
	first.requireSlots(1, 2).requireHeld()
	first.release()

	r.untilUnused("gpus")
	r.changePool("remove", 0)
	a[0].ask(take(1)).expect(protocol.NotFound)
	bystander.finish()
}

// untilUnused waits for releases that a slow machine has moved to the background.
func (r *run) untilUnused(lock string) {
	r.until(noOrphans, func() string {
		holders, _ := r.labels(lock)
		return unless(len(holders) == 0, "%q is held by %q", lock, holders)
	})
}

// semaphoreInPool defines a pool under clients that take it for a semaphore.
func semaphoreInPool(r *run) {
	a := r.join(r.library).actors(3)
	take := func(weight uint64) request { return request{Lock: "gpus", Permits: 2, Weight: weight} }
	bystander, first := a[0].acquire(theLock), a[1].acquire(take(1))
	heavy, light := a[0].enqueue(take(2)), a[2].enqueue(take(1))
	r.changePool("resize", 8)
	r.changePool("disable", 0)
	heavy.expect(protocol.Invalid)
	second := light.granted()
	first.requireHeld()
	first.release()
	next := a[0].enqueue(take(1)) // the free slots are disabled, or beyond its permits
	second.release()
	next.granted().release()
	bystander.finish()
}
