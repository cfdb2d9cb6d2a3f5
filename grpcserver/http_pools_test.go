package grpcserver

import (
	"fmt"
	"strings"
	"testing"
)

// wantParts requires a status, and some pieces of text in the body.
func (s said) wantParts(t *testing.T, status int, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if s.Status != status || !strings.Contains(s.body, part) {
			t.Errorf("got %d %s, want %d with %s", s.Status, s.body, status, part)
		}
	}
}

func TestHTTPPoolIsChangedUnderItsUsers(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		const lock, pool = "/v1/locks/ml/gpus", "/v1/pools/ml/gpus"
		take := fields{"mode": "shared", "pool": true, "weight": 2}
		u.post(lock+"/acquire", take).wantParts(t, 404, "there is no pool")
		u.get("/v1/sessions").wantParts(t, 200, `"sessions":[]`)
		u.must(pool+"/set", fields{"size": 3})
		u.must(pool+"/disable", fields{"slot": 0, "why": "fan", "by": "on call"})
		held := u.must(lock+"/acquire", take)
		held.wantParts(t, 200, `"slots":[1,2]`)
		u.post(lock+"/acquire", held.with(take)).wantParts(t, 409, "already_held", `"slots":[1,2]`)

		b := u.batcher("batch")
		b.expect(op(1, "acquire", "lock", "ml/gpus", "mode", "shared", "permits", 3, "weight", 2), 202, "")
		b.expect(op(2, "acquire", "lock", "ml/gpus", "mode", "shared", "pool", true), 202, "")
		u.get(lock).wantParts(t, 200, `"size":3`, `"disabled":[{"slot":0}]`, `"slots_below":3`)
		u.post(pool+"/set", fields{"size": 2}).wantParts(t, 200, `"rejected_waiters":1`)
		u.post(pool+"/set", fields{"size": 2}).wantParts(t, 200, `"rejected_waiters":0`)
		if got := b.poll(0).Results[0].Result; got.Status != 409 || got.Reason != "other_permits" {
			t.Errorf("the heavy waiter got %+v", got)
		}
		u.get(pool).wantParts(t, 200,
			`"size":2`, `"in_service":1`, `"taken":2`, `"held":[1,2]`, `"draining":1`, `"waiters":1`,
			`"why":"fan"`, `"by":"on call"`, `"since":"2`)
		u.must(pool+"/enable", fields{"slot": 0})
		if got := b.poll(1).Results[0].Result; fmt.Sprint(got.Slots) != "[0]" {
			t.Errorf("the light waiter got %+v", got)
		}

		u.post(pool+"/remove", fields{}).wantParts(t, 409, "in_use")
		u.releaseHold("ml/gpus", held)
		b.expect(op(3, "close"), 200, "")
		for range 2 {
			u.must(pool+"/remove", fields{})
		}
		u.get(pool).wantParts(t, 404, "there is no pool")
		u.get("/v1/sessions").wantParts(t, 200, `"sessions":[]`)
	})
}

func TestHTTPPoolMistakesChangeNothing(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		u.must("/v1/pools/a/set", fields{"size": 2})
		before := u.get("/v1/pools").body
		for _, c := range []struct{ path, body, want string }{
			{"pools/a/set", `{}`, "size is required"},
			{"pools/a/set", `{"size":null}`, "size is required"},
			{"pools/a/set", `{"size":-1}`, "non-negative"},
			{"pools/a/set", `{"size":1001}`, "at most 1000"},
			{"pools/a/disable", `{"why":"fan"}`, "slot is required"},
			{"pools/a/enable", ``, "slot is required"},
			{"pools/a/remove", `{"slot":1}`, "unknown field"},
			{"pools//set", `{"size":1}`, "lacks a name"},
			{"locks/a/acquire", `{"pool":true}`, "only a shared acquire"},
			{"locks/a/acquire", `{"pool":"a","mode":"shared"}`, "true or false"},
			{"locks/a/acquire", `{"pool":true,"mode":"shared","permits":2}`, "not both"},
		} {
			u.post("/v1/"+c.path, c.body).wantParts(t, 400, c.want)
		}
		u.get("/v1/pools").wantParts(t, 200, before)
	})
}

func TestHTTPPoolsNeedOnlyTheirPermission(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci pools ci/*\nother pools other/*\nother acquire ci/*\n")
		other.must("/v1/pools/other/rigs/set", fields{"size": 1})
		ci.get("/v1/pools").wantParts(t, 200, `{"pools":[]}`)
		ci.get("/v1/pools/other/rigs").wantParts(t, 403, "denied")
		change := func(verb string, body fields) {
			other.post("/v1/pools/ci/rigs/"+verb, body).wantParts(t, 403, "denied")
			ci.must("/v1/pools/ci/rigs/"+verb, body)
		}
		change("set", fields{"size": 2})
		change("disable", fields{"slot": 1})
		ci.get("/v1/pools").wantParts(t, 200, `"by_client":"ci"`, `"by":"Go-http-client`)
		change("enable", fields{"slot": 1})
		change("remove", fields{})
	})
}

func TestHTTPPoolsComeInPages(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		for name := 'a'; name <= 'q'; name++ {
			u.must("/v1/pools/"+string(name)+"/set", fields{"size": 1000})
			u.must("/v1/locks/"+string(name)+"/acquire", fields{"mode": "shared", "pool": true, "weight": 1000})
		}
		for query, want := range map[string]string{"": "16p", "limit=2": "2b", "after=a": "16", "prefix=c": "1"} {
			got := u.get("/v1/pools?" + query)
			if page := fmt.Sprint(strings.Count(got.body, `"size"`), got.Next); page != want {
				t.Errorf("%q: the count and next are %s, want %s", query, page, want)
			}
		}
	})
}

func TestBlockedPoolIsListedAndMeasured(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		const pool = "/v1/pools/gpus"
		wantGauge := func(want float64) {
			t.Helper()
			if got, ok := gathered(t, s.Server)["dlm_pool_blocked{gpus}"]; !ok || got != want {
				t.Errorf("dlm_pool_blocked is %v (exported: %v), want %v", got, ok, want)
			}
		}
		u.must(pool+"/set", fields{"size": 2})
		u.must(pool+"/disable", fields{"slot": 0})
		u.must(pool+"/disable", fields{"slot": 1})
		u.batcher("batch").expect(op(1, "acquire", "lock", "gpus", "mode", "shared", "pool", true, "weight", 2), 202, "")
		wantGauge(0)
		u.must(pool+"/enable", fields{"slot": 0})
		wantGauge(1)
		u.get("/v1/overview").wantParts(t, 200, `"blocked_pools":1`, `"missing_slots":1,"blocked":true`, `"full_pools":0`)
		u.must(pool+"/enable", fields{"slot": 1})
		wantGauge(0)
	})
}
