package web

import (
	"encoding/json"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func TestADenialSaysWhetherTheTokenHasExpired(t *testing.T) {
	for _, c := range []struct {
		reason dlmv1.Reason
		limit  uint64
		want   any
	}{
		{dlmv1.Reason_REASON_DENIED, 1_800_000_000, true},
		{dlmv1.Reason_REASON_DENIED, 0, false},
		{dlmv1.Reason_REASON_LIMIT, 100, nil},
	} {
		for where, response := range map[string]any{
			"alone":      failureOf(told(c.reason, "", 0, c.limit)),
			"in a batch": outcomeOf("acquire", &dlmv1.Answer{Reason: c.reason, Limit: c.limit}, 0),
		} {
			text, _ := json.Marshal(response)
			var body map[string]any
			if err := json.Unmarshal(text, &body); err != nil || body["expired"] != c.want {
				t.Errorf("%v with the limit %d, %s: got %s, %v; want expired %v", c.reason, c.limit, where, text, err, c.want)
			}
		}
	}
}
