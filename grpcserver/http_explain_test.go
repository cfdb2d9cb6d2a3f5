package grpcserver

import (
	"strings"
	"testing"
	"time"
)

func TestHTTPExplainsAWait(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci read ci/*\nother acquire,read *\n")
		other.must("/v1/locks/secret/acquire", fields{"ttl": 600, "label": "secret job"})
		done := make(chan struct{})
		go func() {
			defer close(done)
			other.post("/v1/locks/ci/a/acquire", fields{"also": []string{"secret"}, "wait": 5})
		}()
		time.Sleep(time.Second)
		for _, path := range []string{"/v1/locks/ci/a", "/v1/locks?readable=true&prefix=ci/", "/v1/overview?prefix=ci/"} {
			if got := other.get(path).body; !strings.Contains(got, `"blocked_by":{"obstacles":[{"lock":"secret","holders":[{`) {
				t.Errorf("%s: %s", path, got)
			}
			got := ci.get(path).body
			if !strings.Contains(got, `"blocked_by":{"obstacles":[],"hidden":true}`) || strings.Contains(got, "secret") {
				t.Errorf("%s, for a team: %s", path, got)
			}
		}
		<-done
	})
}
