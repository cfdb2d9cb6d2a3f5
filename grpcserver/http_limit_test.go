package grpcserver

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// A session renewal promises no more than the earliest hold limit, and reports every hold that has
// reached its limit until the caller releases it.
func TestHTTPSessionRenewalCoversHoldLimits(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		session := fields{"session": u.must("/v1/sessions", fields{"ttl": 30}).Session}
		acquire := func(name string, limit int) said {
			return u.must("/v1/locks/"+name+"/acquire", fields{"session": session["session"], "hold_limit": limit})
		}
		wantRenewal := func(lost int, heldMS int64) {
			t.Helper()
			s := u.post("/v1/sessions/renew", session)
			if want := map[bool]int{true: http.StatusOK, false: http.StatusConflict}[lost == 0]; s.Status != want || s.Sequence == 0 {
				t.Fatalf("renewal answered %d %s, want %d", s.Status, s.body, want)
			}
			if len(s.Lost) != lost || lost > 0 && s.Lost[0].Reason != "hold_limit" || s.HeldMS > heldMS || s.HeldMS < heldMS-1000 {
				t.Fatalf("renewal answered %s, want %d lost holds and held_ms just below %d", s.body, lost, heldMS)
			}
		}
		acquire("unlimited", 0)
		long := acquire("long", 20)
		var short []said
		for i := range 40 { // more than a session's replicated history of losses
			short = append(short, acquire(fmt.Sprint("short", i), 2))
		}
		wantRenewal(0, 2000)
		time.Sleep(3 * time.Second)
		wantRenewal(40, 17_000)
		for i, s := range short[1:] {
			u.post(fmt.Sprint("/v1/locks/short", i+1, "/release"), s.of())
		}
		u.must("/v1/locks/long/release", long.of())
		wantRenewal(1, 30_000)
		u.post("/v1/locks/short0/release", short[0].of())
		wantRenewal(0, 30_000)
	})
}
