package grpcserver

import (
	"fmt"
	"strings"
	"testing"
)

func TestFleetsAreMeasuredUpToALimit(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		take := func(lock, value string) {
			u.must("/v1/locks/acquire?name="+lock, fields{"ttl": 3600, "mode": "shared", "permits": 4, "value": value})
		}
		take("a/members", "seen=9007199254740991 work=failing")
		take("a/partitions", "")
		take("a/partitions", "failing")
		for i := range 502 {
			u.must(fmt.Sprintf("/v1/pools/b%03d/partitions/set", i), fields{"size": 2})
		}
		got := gathered(t, s.Server)
		for name, want := range map[string]float64{
			"dlm_fleet_partitions{a}{}":                   4,
			"dlm_fleet_unowned_partitions{a}":             2,
			"dlm_fleet_unhealthy_partitions{a}":           3,
			"dlm_fleet_sick{a}":                           1,
			"dlm_fleet_workers{a}{failing}":               1,
			"dlm_fleet_workers{a}{silent}":                0,
			"dlm_fleet_partitions{b498}{b498/partitions}": 2,
			"dlm_fleets_omitted":                          3,
		} {
			if value, exported := got[name]; !exported || value != want {
				t.Errorf("%s is %v (exported: %v), want %v", name, value, exported, want)
			}
		}
		if page := u.get("/v1/fleets?after=b498&limit=2"); !strings.Contains(page.body, `"next":"b500"`) {
			t.Errorf("a page of fleets: %s", page.body)
		}
	})
}
