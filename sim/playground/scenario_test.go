package playground

import (
	"encoding/json"
	"strings"
	"testing"

	"dlm/test/kit/testsize"
)

// Each fault is injected and violates no guarantee, on each kind of machine and in each cluster size.
func TestScenarios(t *testing.T) {
	testsize.Slow(t)
	for _, servers := range []int{1, 3, 5} {
		for kind, k := range Kinds {
			for _, client := range []bool{false, true} {
				if client && k.client.Kind == "" {
					continue
				}
				b, err := json.Marshal(Scenario{Seed: 7, Servers: servers, Clients: 3, Loss: 2, Faults: []Fault{{Kind: kind, Client: client, At: 2, For: 3}}})
				if err != nil {
					t.Fatal(err)
				}
				a := Run(b)
				if a.Error != "" || a.Broken != "" || a.Checks["G1"]+a.Checks["G2"] == 0 {
					t.Errorf("%s: error %q, %s is broken: %s; checked: %v", b, a.Error, a.Broken, a.Why, a.Checks)
				}
				if !strings.Contains(a.Page, `"k":"fault"`) {
					t.Errorf("%s: the timeline has no fault", b)
				}
			}
		}
	}
}

func TestInvalidScenarios(t *testing.T) {
	for _, text := range []string{
		``, `{"Servers": 2, "Clients": 1}`, `{"Servers": 1, "Clients": 9}`,
		`{"Servers": 1, "Clients": 1, "Faults": [{"Kind": "flood"}]}`, `{"Servers": 1, "Clients": 1, "Faults": [{"Kind": "crash", "Machine": 3}]}`,
		`{"Servers": 1, "Clients": 1, "Faults": [{"Kind": "power", "Client": true}]}`, `{"Servers": 1, "Clients": 1, "Faults": [{"Kind": "crash", "At": -1}]}`,
	} {
		if a := Run([]byte(text)); a.Error == "" || a.Page != "" {
			t.Errorf("%s is run", text)
		}
	}
}
