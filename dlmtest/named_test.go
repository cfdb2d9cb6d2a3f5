package dlmtest_test

import (
	"fmt"
	"strings"
	"testing"

	"dlm/client"
)

func withPhones(t *testing.T, test func(*testing.T, *client.Client, *client.Session)) {
	withPool(t, func(t *testing.T, c *client.Client, s *client.Session) {
		_, err := c.ApplyInventory(t.Context(), "phones", []client.SlotSpec{
			{Name: "pixel", Attributes: map[string]string{"os": "android", "serial": "0=1"}},
			{Name: "iphone", Attributes: map[string]string{"os": "ios"}},
		})
		must(t, err)
		test(t, c, s)
	})
}

func takePhone(t *testing.T, s *client.Session, selector, want string) *client.Lock {
	t.Helper()
	l, err := s.TryLock(t.Context(), "phones", client.Select(selector), client.Reentrant())
	must(t, err)
	if got := fmt.Sprint(l.NamedSlots()); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
	return l
}

const dirtyPhone, cleanPhone = "[{1 iphone map[os:ios] true}]", "[{1 iphone map[os:ios] false}]"

func TestSlotIsCleanOnlyIfEveryCallerSaysSo(t *testing.T) {
	withPhones(t, func(t *testing.T, _ *client.Client, s *client.Session) {
		for _, innerReports := range []bool{false, true} {
			outer, inner := takePhone(t, s, "os=ios", dirtyPhone), takePhone(t, s, "name=iphone", dirtyPhone)
			if innerReports {
				must(t, inner.MarkClean())
			}
			must(t, inner.Unlock(t.Context()))
			wantFailure(t, inner.MarkClean(), client.ErrReleased)
			must(t, outer.MarkClean())
			must(t, outer.MarkClean())
			must(t, outer.Unlock(t.Context()))
		}
		takePhone(t, s, "os=ios", cleanPhone)
	})
}

func TestReentryComparesSelectors(t *testing.T) {
	withPhones(t, func(t *testing.T, _ *client.Client, s *client.Session) {
		takePhone(t, s, "os!=ios", "[{0 pixel map[os:android serial:0=1] true}]")
		_, err := s.LockAll(t.Context(), []string{"phones"}, client.Select("os=ios"), client.Reentrant())
		wantFailure(t, err, client.ErrAlreadyHeld)
		_, err = s.Lock(t.Context(), "phones", client.Select("os=ios"))
		must(t, err)
		takePhone(t, s, "os=ios", dirtyPhone)
	})
}

func TestCloseCarriesTheMarks(t *testing.T) {
	withPhones(t, func(t *testing.T, c *client.Client, s *client.Session) {
		l := takePhone(t, s, "os=ios", dirtyPhone)
		must(t, l.MarkClean())
		must(t, s.Close(t.Context()))
		s, err := c.OpenSession(t.Context())
		must(t, err)
		l = takePhone(t, s, "os=ios", cleanPhone)
		must(t, l.MarkClean())
		must(t, l.MarkDisabled(strings.Repeat("€", 100)))
		must(t, s.Close(t.Context()))
		s, err = c.OpenSession(t.Context())
		must(t, err)
		_, err = s.TryLock(t.Context(), "phones", client.Select("os=ios"))
		wantFailure(t, err, client.ErrNotAcquired)
		pool, err := c.GetPool(t.Context(), "phones")
		must(t, err)
		if got := fmt.Sprint(client.NamedSlots(pool.GetInventory())[1:]); got != dirtyPhone { // a broken device is not clean
			t.Errorf("got %s, want %s", got, dirtyPhone)
		}
		must(t, c.EnableSlots(t.Context(), "phones", []string{"0", "iphone"}))
		takePhone(t, s, "os=ios", dirtyPhone)
	})
}

func TestMisuseOfNamedSlots(t *testing.T) {
	withPhones(t, func(t *testing.T, c *client.Client, s *client.Session) {
		ctx := t.Context()
		for selector, want := range map[string]error{"": client.ErrInvalid, "ios": client.ErrInvalid, "os=palm": client.ErrPermits} {
			_, err := s.Lock(ctx, "phones", client.Select(selector))
			wantFailure(t, err, want)
		}
		_, err := c.ApplyInventory(ctx, "new", []client.SlotSpec{{Name: "a", Attributes: map[string]string{"k": "v,os=ios"}}})
		wantFailure(t, err, client.ErrInvalid)
		_, err = c.DisableSlots(ctx, "phones", nil, "")
		wantFailure(t, err, client.ErrInvalid)
		_, err = c.DisableSlots(ctx, "phones", []string{"pixel"}, "", client.PoolDryRun())
		wantFailure(t, err, client.ErrInvalid)
		plain, err := s.Lock(ctx, "gpus", client.Pool())
		must(t, err)
		wantFailure(t, plain.MarkDisabled(""), client.ErrInvalid)
	})
}
