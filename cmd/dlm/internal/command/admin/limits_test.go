package admin

import "testing"

// Every limit has a description, and every description a limit.
func TestLimitsAreDescribed(t *testing.T) {
	t.Parallel()
	names := map[string]bool{}
	for _, l := range allLimits() {
		names[l.name] = true
		if limitDescriptions[l.name] == "" {
			t.Errorf("nothing says what the limit %s bounds", l.name)
		}
	}
	for name := range limitDescriptions {
		if !names[name] {
			t.Errorf("%s is described and no limit", name)
		}
	}
}
