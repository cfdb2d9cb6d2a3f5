package web

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"runtime"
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

func TestUnmeasuredBodiesAreWithinEveryLimit(t *testing.T) {
	for _, limit := range append([]listLimit{otherList, anObject}, listLimits...) {
		if fewValues > limit.most || fewValues*copies*limit.bytes > budget.SmallLists+batchLists {
			t.Errorf("%d values are too many for %+v", fewValues, limit)
		}
	}
	for _, text := range []string{
		`{"also":[` + strings.Repeat("0,", fewValues) + "0]}",
		strings.Repeat("[", fewValues+1),
		strings.Repeat(`{"":`, fewValues+1),
		`{"` + strings.Repeat("a", maxFieldName+1) + `":0}`,
	} {
		if _, err := measureLists([]byte(text)); err == nil {
			t.Errorf("%.20q passes", text)
		}
	}
}

// The count stops at a syntax error, so nothing that decode accepts may be one.
func TestWhateverIsDecodedIsMeasured(t *testing.T) {
	list := `"requests":[` + strings.Repeat("{},", maxBatch) + "{}]}"
	for _, before := range []string{"{", "\xef\xbb\xbf{", `{"client":"a","client":"b",`, `{"client":"\ud800",`} {
		body := []byte(before + list)
		if err := decode(body, new(batchIn)); err != nil {
			t.Errorf("after %q: %v", before, err)
		}
		if _, err := measureLists(body); err == nil {
			t.Errorf("after %q, a list that is too long passes", before)
		}
	}
}

func TestMeasuringCopiesNothing(t *testing.T) {
	long := strings.Repeat("a", 1<<20)
	for _, text := range []string{
		`{"data":"` + long + `"}`, `{"data":"` + long, `{"` + long + `":0}`, `{"` + long, `{{"` + long + `":}}`,
		strings.Repeat("[", 1<<20), `{"a":` + strings.Repeat("1", 1<<20) + "}",
	} {
		body := []byte(text)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _ = measureLists(body)
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; n > uint64(len(body)/2) {
			t.Errorf("%.20q takes %d bytes", text, n)
		}
	}
}
