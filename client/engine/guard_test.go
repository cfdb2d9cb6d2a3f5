package engine

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A session has drawn guards on several holds, and ends among them. The server keeps each lock for
// as long as it has a guard, and frees all after the last one (R5).
func TestEveryGuardKeepsItsLock(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { endAmongGuards(newWorld(t, seed)) })
	}
}

func endAmongGuards(w *world) {
	c, rival := w.client(Config{}, 1), w.client(Config{}, 1)
	session, rivalSession := c.session(time.Minute), rival.session(time.Minute)
	operate := func(r *dlmv1.Request) { rival.wait(rival.e.Do(rival.clock(), 0, rivalSession, r)) }
	steps := []func(){func() {
		if w.rng.IntN(2) == 0 {
			c.e.CloseSession(c.clock(), 0, session)
		} else {
			operate(&dlmv1.Request{Op: &dlmv1.Request_RevokeSession{RevokeSession: &dlmv1.RevokeSession{Session: session}}})
		}
	}}
	locks := []string{"a", "b", "c"}
	guards, waiters := map[string]int{}, map[string]Call{}
	for _, lock := range locks {
		token := c.lock(session, acquire(lock))
		waiters[lock] = rival.e.Lock(rival.clock(), 0, rivalSession, acquire(lock))
		guards[lock] = w.rng.IntN(3)
		unlockIfIdle := func() {
			if guards[lock] == 0 {
				c.e.Unlock(c.clock(), 0, session, lock, token)
			}
		}
		if guards[lock] == 0 {
			steps = append(steps, unlockIfIdle)
		}
		for range guards[lock] {
			end := c.e.Guard(session, token)
			steps = append(steps, func() {
				guards[lock]--
				end(c.clock())
				unlockIfIdle()
			})
		}
		if w.rng.IntN(3) == 0 {
			revoke := &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: lock, Token: token}}
			steps = append(steps, func() { operate(&dlmv1.Request{Op: revoke}) })
		}
	}
	rival.flush()
	granted := func(lock string) bool { return rival.done[waiters[lock]].Answer.GetToken() != 0 }
	for _, i := range w.rng.Perm(len(steps)) {
		steps[i]()
		c.flush()
		w.run(time.Second)
		for _, lock := range locks {
			if guards[lock] > 0 && granted(lock) {
				w.t.Fatalf("lock %q has passed on while it is guarded", lock)
			}
		}
	}
	for _, lock := range locks {
		if !granted(lock) {
			w.t.Errorf("lock %q has not passed on after the last guard", lock)
		}
	}
}
