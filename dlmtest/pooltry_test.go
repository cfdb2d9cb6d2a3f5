package dlmtest_test

import (
	"context"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

// withRigs runs a test with the named slots a, which is disabled, b and c.
func withRigs(t *testing.T, test func(*testing.T, *client.Client, *client.Session)) {
	withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
		_, err := c.ApplyInventory(t.Context(), "rigs", []client.SlotSpec{{Name: "a"}, {Name: "b"}, {Name: "c"}})
		must(t, err)
		_, err = c.DisableSlot(t.Context(), "rigs", 0, "broken")
		must(t, err)
		test(t, c, s)
	})
}

func loseRigB(t *testing.T, c *client.Client, s *client.Session, opts ...client.RevokeOption) {
	l := mustLock(t, s, "rigs", client.Select("name=b"))
	_, err := c.Revoke(t.Context(), "rigs", opts...)
	must(t, err)
	<-l.Context().Done()
}

func awaitRigA(t *testing.T, s *client.Session, waiters int) {
	for range waiters {
		go func() { _, _ = s.Lock(t.Context(), "rigs", client.Select("name=a")) }()
	}
	synctest.Wait()
}

func TestFreeSlotIsGrantedWhateverElseTheSessionDoes(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *client.Client, *client.Session){
		"more waiters than the window": func(t *testing.T, _ *client.Client, s *client.Session) { awaitRigA(t, s, 2000) },
		"revoked slot":                 func(t *testing.T, c *client.Client, s *client.Session) { loseRigB(t, c, s) },
		"revoked slot and waiters": func(t *testing.T, c *client.Client, s *client.Session) {
			loseRigB(t, c, s)
			awaitRigA(t, s, 20)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRigs(t, func(t *testing.T, c *client.Client, s *client.Session) {
				prepare(t, c, s)
				l := mustLock(t, s, "rigs", client.Select("name=c"), client.Wait(0))
				_, err := s.TryLock(t.Context(), "rigs", client.Select("name=c"))
				wantError(t, err, client.ErrNotAcquired)
				must(t, l.Unlock(t.Context()))
				_, err = s.LockAll(t.Context(), []string{"gpus", "rigs"}, client.Pool(), client.Wait(0))
				must(t, err)
				mustLock(t, s, "unrelated", client.Wait(time.Second))
			})
		})
	}
}

func TestWaiterGetsAFreeSlotBesideARevokedOne(t *testing.T) {
	withRigs(t, func(t *testing.T, c *client.Client, s *client.Session) {
		loseRigB(t, c, s)
		wantSlots(t, mustLock(t, s, "rigs", client.Pool(), client.Wait(time.Second)), 2)
	})
}

// The cluster has freed slot b, but a goroutine of this session may still be using it.
func TestTrySkipsASlotThatItsSessionStillUses(t *testing.T) {
	withRigs(t, func(t *testing.T, c *client.Client, s *client.Session) {
		loseRigB(t, c, s, client.RevokeNow())
		wantSlots(t, mustLock(t, s, "rigs", client.Pool(), client.Wait(0)), 2)
		_, err := s.TryLock(t.Context(), "rigs", client.Pool())
		wantError(t, err, client.ErrNotAcquired)
		l, err := c.Lock(t.Context(), "rigs", client.Pool(), client.Wait(time.Second))
		must(t, err)
		wantSlots(t, l, 1)
	})
}

func TestTryGetsPastAWindowFullOfWaiters(t *testing.T) {
	withRigs(t, func(t *testing.T, c *client.Client, s *client.Session) {
		for i := range 2200 { // also more than may be in flight
			name := strconv.Itoa(i)
			_, err := c.Lock(t.Context(), name)
			must(t, err)
			go func() { _, _ = s.Lock(t.Context(), name) }()
		}
		synctest.Wait()
		mustLock(t, s, "rigs", client.Pool(), client.Wait(0))
	})
}

// The exclusive try waits for the answer to a release, and a try for a slot overtakes it.
func TestOvertakenTryFailsAndBlocksNobody(t *testing.T) {
	inCluster(t, func(t *testing.T, server *dlmtest.Server) {
		resizePool(t, server.Client(), "gpus", 4)
		s := openSession(t, server)
		l := mustLock(t, s, "gpus", client.Pool())
		server.Cut(s.Client())
		go func() { _ = l.Unlock(t.Context()) }()
		synctest.Wait()
		whole, slot := make(chan error, 1), make(chan error, 1)
		go func() { _, err := s.TryLock(t.Context(), "gpus"); whole <- err }()
		synctest.Wait()
		go func() { _, err := s.TryLock(t.Context(), "gpus", client.Pool()); slot <- err }()
		synctest.Wait()
		server.Mend(s.Client())
		must(t, <-slot)
		mustLock(t, s, "gpus", client.Pool(), client.Wait(time.Second))
		wantError(t, <-whole, client.ErrNotAcquired)
	})
}

// Another caller's unanswered acquire does not show that the lock is busy.
func TestSecondCallerIsNotToldBusyInAnOutage(t *testing.T) {
	for _, wait := range []time.Duration{0, time.Second} {
		inCluster(t, func(t *testing.T, server *dlmtest.Server) {
			s := openSession(t, server)
			server.Crash()
			time.Sleep(time.Second)
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			go func() { _, _ = s.Lock(ctx, "l", client.Wait(wait)) }()
			synctest.Wait()
			_, err := s.Lock(ctx, "l", client.Wait(wait))
			wantError(t, err, client.ErrUnavailable)
		})
	}
}
