package dlmtest_test

import (
	"slices"
	"testing"
	"testing/synctest"

	"dlm/client"
	"dlm/dlmtest"
)

func TestSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		s, ctx, four := openSession(t, server), t.Context(), client.Permits(4)
		expect := func(what string, l *client.Lock, want ...uint64) {
			t.Helper()
			if got := l.Slots(); !slices.Equal(got, want) {
				t.Errorf("%s: got the slots %v, want %v", what, got, want)
			}
		}
		expect("a plain lock", mustLock(t, s, "plain", client.Shared()))
		first, second := mustLock(t, s, "gpus", four), mustLock(t, s, "gpus", four)
		expect("the first holder", first, 0)
		expect("the second holder", second, 1)
		must(t, first.Unlock(ctx))

		both, err := s.LockAll(ctx, []string{"disks", "gpus"}, four, client.Weight(2))
		must(t, err)
		expect("one of several locks", both[0], 0, 1)
		expect("around a taken slot", both[1], 0, 2)
		must(t, both[1].Unlock(ctx))
		expect("a reentrant caller", mustLock(t, s, "disks", four, client.Reentrant()), 0, 1)

		must(t, second.Upgrade(ctx))
		expect("after an upgrade", second)
		must(t, second.Downgrade(ctx, four, client.Weight(3)))
		expect("after a downgrade", second, 0, 1, 2)

		expect("a huge weight", mustLock(t, s, "bytes", client.Permits(1<<31), client.Weight(1<<30)))

		server.Restart()
		attached, err := server.Client().AttachSession(ctx, s.ID())
		must(t, err)
		locks := attached.Locks()
		expect("after a takeover", locks[slices.IndexFunc(locks, func(l *client.Lock) bool { return l.Name() == "gpus" })], 0, 1, 2)
	})
}
