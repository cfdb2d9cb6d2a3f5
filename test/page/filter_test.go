package page

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
)

// The history links to a pool as to a lock, and the first key changes that address.
func TestTypingInAPoolOpenedAsALock(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	c.run("nightly", "phones", fields{"selector": "os=ios"})
	b := open(t, c.url+"#history")
	b.press("#rows", "phones")
	b.hasRows(200)
	b.ClickOn("#slot-select")
	for _, key := range "os=ios" {
		b.Key(string(key))
	}
	b.hasRows(84)
	b.expect(`document.activeElement.value === "os=ios"`)
}

func TestNearMissesOfFilters(t *testing.T) {
	t.Parallel()
	b := open(t, startLargeLab(t, 200).url+"#pool/phones")
	b.hasRows(200)
	for text, hints := range map[string][]string{
		"os=android version>=13":  {`"android version>=13"`, "Use os=android,version>=13"},
		"os=android ":             {`"android "`, "Use os=android"},
		"os=Android":              {"android, ios", "Use os=android"},
		"os!=Android":             {"Use os!=android"},
		"OS=ios":                  {"must begin with a-z", "Use os=ios"},
		"os=android, version>=13": {`space before "version"`, "Use os=android,version>=13"},
		"sim=yes":                 {`No slot has the attribute "sim"`},
	} {
		b.fill("#slot-select", text)
		b.sees("#selector-problem", hints...)
	}
	b.fill("#slot-select", "os=Android version>=13")
	b.review("near-miss")
	b.press("#selector-problem", "Use")
	b.hasRows(58)
	b.lacks("#selector-problem", "notice")

	b.visit("pool/phones?find=android+13")
	b.sees(".inventory", "Use os=android,version=13", "pixel-6-001")
	b.lacks(".inventory tbody", "galaxy-s21-135")
	b.press("#selector-problem", "Use os=android,version>=13")
	b.hasRows(58)
}

func TestReturnToAHiddenTab(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	var hang atomic.Bool
	resume := make(chan struct{})
	b := open(t, intercepting(t, c, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if hang.Load() && strings.HasPrefix(r.URL.Path, "/v1/") {
			select {
			case <-resume:
			case <-r.Context().Done():
			}
		}
		server.ServeHTTP(w, r)
	}))
	b.sees("#attention", "All is well")
	hang.Store(true)
	// Responses that are still on their way must count as old too, so the clock jumps at each reading.
	b.Eval(`let clock = Date.now(); Date.now = () => (clock += 60000); document.dispatchEvent(new Event("visibilitychange"))`, nil)
	b.sees("#state", "Stale data", "Refreshing") // a request that is merely slow says "Retrying"
	b.sees("#attention", "The current state is unknown")
	close(resume)
	b.sees("#attention", "All is well")
}
