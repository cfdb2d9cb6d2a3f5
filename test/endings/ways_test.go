package endings

import (
	"context"
	"errors"
	"time"

	"dlm/client"
)

// A way is one way to hold a lock.
type way struct {
	name string
	hold func(r *run) // acquires the lock, calls r.work, and releases the lock
	// like are the options with which another goroutine of the session waits for the lock.
	like []client.LockOption

	guarded bool // the work runs under Do or Lead
	leads   bool

	// A step is a second caller of a reentrant hold.
	byStep      [2]bool // which of the outcomes it declares
	stepRemains bool    // it unlocks only just before the job does
}

var ways = []way{
	{name: "plain", hold: locking()},
	{name: "shared", hold: locking(client.Shared())},
	{name: "semaphore", hold: locking(client.Permits(2), client.Weight(2)), like: []client.LockOption{client.Permits(2)}},
	{name: "several locks", hold: lockingAll},
	{name: "reentrant, step first", hold: locking(client.Reentrant()), byStep: [2]bool{true, false}},
	{name: "reentrant, step second", hold: locking(client.Reentrant()), byStep: [2]bool{false, true}},
	{name: "reentrant, step remains", hold: locking(client.Reentrant()), byStep: [2]bool{true, false}, stepRemains: true},
	{name: "upgraded", hold: changingMode((*client.Lock).Upgrade, client.Shared())},
	{name: "downgraded", hold: changingMode((*client.Lock).Downgrade)},
	{name: "attached", hold: attaching},
	{name: "attached and downgraded", hold: func(r *run) {
		r.midway = func(l *client.Lock) { r.ok("downgrade", l.Downgrade(r.ctx)) }
		attaching(r)
	}},
	{name: "handed over", hold: succeeding},
	{name: "pool", like: []client.LockOption{client.Pool()}, hold: func(r *run) {
		_, err := r.session.Client().SetPoolSize(r.ctx, r.lock, 2)
		r.ok("define the pool", err)
		locking(client.Pool(), client.Weight(2))(r)
	}},
	{name: "Do", hold: guarding((*client.Session).Do), guarded: true},
	{name: "Lead", hold: guarding((*client.Session).Lead), guarded: true, leads: true},
	{name: "named slot", like: []client.LockOption{client.Select("name=b")}, hold: func(r *run) {
		_, err := r.session.Client().ApplyInventory(r.ctx, r.lock, []client.SlotSpec{{Name: "a"}, {Name: "b"}})
		r.ok("apply the inventory", err)
		locking(client.Select("name=b"))(r)
	}},
}

func locking(extra ...client.LockOption) func(*run) {
	return func(r *run) {
		l, err := r.session.Lock(r.ctx, r.lock, r.options.list(extra...)...)
		if r.ok("lock", err) {
			r.workAndUnlock(l)
		}
	}
}

func lockingAll(r *run) {
	all, err := r.session.LockAll(r.ctx, []string{"other/" + r.lock, r.lock}, r.options.list()...)
	if r.ok("lock all", err) {
		r.workAndUnlock(all[1])
		_ = all[0].Unlock(r.ctx) // it may be lost
	}
}

// changingMode changes the mode between the two outcomes.
func changingMode(change func(*client.Lock, context.Context, ...client.LockOption) error, mode ...client.LockOption) func(*run) {
	return func(r *run) {
		r.midway = func(l *client.Lock) {
			err := change(l, r.ctx)
			refused := r.options.minimum == longMinimum && errors.Is(err, client.ErrInvalid)
			if !refused {
				r.ok("change the mode", err)
			}
		}
		locking(mode...)(r)
	}
}

// attaching restarts the process gracefully.
func attaching(r *run) {
	first, err := r.predecessor.OpenSession(r.ctx, client.WithTTL(ttl))
	if !r.ok("open", err) {
		return
	}
	_, err = first.Lock(r.ctx, r.lock, r.options.list()...)
	r.ok("lock", err)
	r.sleepUntil(time.Second)
	r.predecessor.Leave()
	r.session, err = r.holder.AttachSession(r.ctx, first.ID())
	if r.ok("attach", err) {
		r.workAndUnlock(r.session.Locks()[0])
	}
}

// succeeding gets the lock from its previous holder.
func succeeding(r *run) {
	previous, err := r.predecessor.Lock(r.ctx, r.lock)
	if !r.ok("lock", err) {
		return
	}
	time.AfterFunc(10*time.Millisecond, func() {
		_, err := previous.HandOver(r.ctx, r.session.ID())
		r.ok("hand over", err)
	})
	locking()(r)
}

type guard = func(*client.Session, context.Context, string, func(context.Context, *client.Lock) error, ...client.LockOption) error

func guarding(under guard) func(*run) {
	return func(r *run) {
		err := under(r.session, r.ctx, r.lock, func(ctx context.Context, l *client.Lock) error {
			r.work(ctx, l)
			return nil
		}, r.options.list()...)
		if !errors.Is(err, client.ErrLost) {
			r.ok("the guarded call", err)
		}
	}
}
