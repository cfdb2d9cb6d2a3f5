package dlmtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"dlm/client"
)

func TestEnableRemovesOneReason(t *testing.T) {
	withPhones(t, func(t *testing.T, c *client.Client, s *client.Session) {
		ctx := t.Context()
		phone := takePhone(t, s, "os=ios", dirtyPhone)
		drained, err := c.DisableMatches(ctx, "phones", "name!=", "hub")
		must(t, err)
		must(t, phone.MarkDisabled("battery"))
		must(t, phone.Unlock(ctx))

		for _, e := range []client.Enabling{
			{Why: new("hub")},
			{WholePool: true},
			{Selector: "os=ios"},
			{WholePool: true, All: true, Why: new("hub")},
			{WholePool: true, Slots: []string{"pixel"}, All: true},
			{Slots: []string{"pixel", "iphone"}},
		} {
			_, err := c.Enable(ctx, "phones", e)
			wantFailure(t, err, client.ErrInvalid)
		}
		changed, err := c.Enable(ctx, "phones", client.Enabling{WholePool: true, Why: new("hub")})
		must(t, err)
		pool, err := c.GetPool(ctx, "phones")
		must(t, err)
		got := fmt.Sprint(drained, changed, len(pool.Reasons(0)), len(pool.Reasons(1)), pool.Reasons(1)[0].GetWhy() == "battery")
		if want := "[0 1] [0 1] 0 1 true"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}

		_, err = s.Lock(ctx, "phones", client.Select("os=ios"), client.Wait(time.Second))
		wantFailure(t, err, client.ErrWaitTimeout)
		if !strings.Contains(err.Error(), `disabled for "battery"`) {
			t.Errorf("the waiter is not told why: %v", err)
		}
	})
}
