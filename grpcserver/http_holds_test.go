package grpcserver

import (
	"net/http"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func TestBatchReportsHoldLimitsInClusterTime(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		b := u.batcher("b")
		held := b.send(nil, op(1, "acquire", "lock", "a"), op(2, "acquire", "lock", "b", "hold_limit", 100))
		time.Sleep(40 * time.Second)
		renewed := b.expect(op(3, "renew"), 200, "")
		left := held[1].DeadlineMS - renewed.StampMS
		if left < 59_000 || left > 60_000 || renewed.DriftPPM != 10_000 || held[0].DeadlineMS != 0 {
			t.Errorf("got %+v, and then %+v", held, renewed)
		}

		extended := b.expect(op(4, "extend", "lock", "b", "token", held[1].Token), 200, "")
		for after, want := range map[uint64]int{0: 2, held[0].Token: 1} {
			var out struct{ Holds []batchResult }
			u.must("/v1/sessions/holds", fields{"session": b.handle, "after": after}).decode(t, &out)
			if len(out.Holds) != want || out.Holds[want-1].DeadlineMS != extended.DeadlineMS {
				t.Errorf("after token %d: got %+v, want %d holds that end with %+v", after, out, want, extended)
			}
		}
	})
}

func TestHTTPListsOnlyOwnHolds(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci acquire ci/*\nother acquire other/*\n")
		in := fields{"session": other.must("/v1/locks/other/a/acquire", fields{}).Session}
		other.must("/v1/sessions/holds", in)
		ci.post("/v1/sessions/holds", in).want(t, http.StatusForbidden, "denied")
	})
}

func TestHTTPAppliesARaisedDriftBoundAtOnce(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		held := u.must("/v1/locks/a/acquire", fields{"ttl": 30})
		c, conn := s.connect()
		defer conn.Close()
		must(t, c, &dlmv1.Request{
			Session: must(t, c, open("r", time.Minute)).GetSession(), Instance: 1, Sequence: 1,
			Op: &dlmv1.Request_SetLimits{SetLimits: &dlmv1.SetLimits{Limits: &dlmv1.Limits{DriftPpm: 500_000}}},
		})
		if got := u.must("/v1/locks/a/renew", held.of()).HeldMS; got != 20_000 {
			t.Errorf("held_ms is %d, want 20000", got)
		}
	})
}
