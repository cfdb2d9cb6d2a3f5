package grpcserver

import (
	"net/http"
	"testing"
)

// A revocation hits a holder that it does not name only if that is the only one, and only without now.
func TestHTTPRevokeNamesItsHolds(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		valid := func(name string, held said) bool {
			return u.must("/v1/locks/"+name+"/check", fields{"token": held.Token}).Current
		}
		sole := u.must("/v1/locks/sole/acquire", fields{})
		first := u.must("/v1/locks/both/acquire", fields{"mode": "shared"})
		second := u.must("/v1/locks/both/acquire", fields{"mode": "shared"})
		for _, refused := range []struct {
			name string
			body fields
		}{
			{"sole", fields{"now": true}},
			{"sole", fields{"now": true, "token": nil}},
			{"sole", fields{"all": true, "token": sole.Token}},
			{"both", fields{}},
			{"both", fields{"token": nil}},
			{"both", fields{"token": 0, "all": false}},
		} {
			if s := u.post("/v1/locks/"+refused.name+"/revoke", refused.body); s.Status != http.StatusBadRequest {
				t.Errorf("%v: %d %s", refused, s.Status, s.body)
			}
		}
		if !valid("sole", sole) || !valid("both", first) || !valid("both", second) {
			t.Fatal("a refused revocation has taken effect")
		}
		if s := u.post("/v1/locks/free/revoke", fields{}); s.Status != http.StatusNotFound {
			t.Errorf("a free lock: %d %s", s.Status, s.body)
		}
		u.must("/v1/locks/sole/revoke", fields{})
		u.must("/v1/locks/both/revoke", fields{"all": true, "now": true})
		if valid("sole", sole) || valid("both", first) || valid("both", second) {
			t.Error("a hold has survived its revocation")
		}
	})
}
