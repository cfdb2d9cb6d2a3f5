package web

import (
	"context"
	"net/http"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// refusingTable fails every numbered request with one status, and optionally every attach too.
type refusingTable struct {
	deaf
	status   int
	attaches bool
}

func (n *refusingTable) Call(_ context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	if r.GetAttach() == nil || n.attaches {
		return nil, &failure{status: n.status}
	}
	return &dlmv1.Answer{NextSequence: 1, Limit: 1024}, nil
}

// After any error but 503, a caller would send the request again under a new number.
func TestRequestWithEffectFailsOnlyWith503(t *testing.T) {
	for _, status := range []int{http.StatusGone, http.StatusInsufficientStorage, http.StatusServiceUnavailable} {
		for _, attaches := range []bool{false, true} {
			table := &refusingTable{status: status, attaches: attaches}
			h := New(Options{Calls: table, Clock: func() time.Duration { return 0 }})
			n, err := h.following(t.Context(), session{id: 1}, 2)
			if status == http.StatusServiceUnavailable {
				if err == nil || failureOf(err).status != status {
					t.Errorf("%+v gives %v, want that status", table, err)
				}
			} else if err != nil || (n == 0) != attaches { // only an attach can tell the next number
				t.Errorf("%+v gives the number %d and the error %v", table, n, err)
			}
		}
	}
}
