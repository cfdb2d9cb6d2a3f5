package core

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// An acquire with behind_own waits from Version5 on, and only while half of each quota is left.
func TestBehindOwn(t *testing.T) {
	for _, c := range []struct {
		version uint64
		quota   string
		waiters int
	}{
		{Version4, "waiters=100", 0},
		{Version5, "waiters=1", 0},
		{Version5, "waiters=7", 3},
		{Version5, "locks=6", 2},
	} {
		table, err := New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		p := &people{T: t, c: table, sessions: map[string]uint64{}, version: c.version}
		p.open("ci")
		p.expect(p.ask("ci", "ci", setRightsTo(0, "ci quota "+c.quota)), dlmv1.Reason_REASON_OK)
		p.expect(p.ask("ci", "ci", acquireOf("a")), dlmv1.Reason_REASON_OK)
		behindOwn := func() *dlmv1.Answer {
			r := acquireOf("a")
			r.GetAcquire().BehindOwn = true
			return p.ask("ci", "ci", r)
		}
		for i := range c.waiters {
			if a := behindOwn(); a != nil {
				t.Fatalf("%+v: acquire %d does not wait: %v", c, i, a)
			}
		}
		p.expect(behindOwn(), dlmv1.Reason_REASON_ALREADY_HELD)
	}
}
