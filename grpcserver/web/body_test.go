package web

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/budget"
)

func TestBodiesOfEverySize(t *testing.T) {
	for size, want := range map[int]int{
		budget.Small: http.StatusOK, budget.Small + 1: http.StatusOK, budget.Small + 2: http.StatusOK,
		maxBody: http.StatusOK, maxBody + 1: http.StatusRequestEntityTooLarge,
	} {
		for _, length := range []int{size, -1} {
			r := httptest.NewRequest(post, "http://localhost/v1/sessions", strings.NewReader("{"+strings.Repeat(" ", size-2)+"}"))
			r.Header.Set("Content-Type", "application/json")
			r.ContentLength = int64(length)
			if w := serve(&deaf{}, r); w.Code != want {
				t.Errorf("%d bytes with the length %d: %d %s", size, length, w.Code, w.Body)
			}
		}
	}
}

func TestLongestListsAreAccepted(t *testing.T) {
	for field, most := range map[string]int{
		"requests": maxBatch, "sequences": maxAwaited, "holds": dlmv1.MaxCloseHolds, "also": 255,
	} {
		for _, n := range []int{most, most + 1} {
			// Nothing in a string counts, wherever its escapes are.
			b, _ := json.Marshal(object{"a": `\`, "b": `"` + strings.Repeat("[,", 2000) + `\\`, field: make([]int, n)})
			if _, err := measureLists(b); (err == nil) != (n == most) {
				t.Errorf("%s with %d elements: %v", field, n, err)
			}
		}
	}
}
