package grpcserver

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// A team gets its own part of each list, for one request of its quota. Without readable it is refused.
func TestHTTPReadable(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci read ci/*\nci quota requests=1\nother acquire,revoke *\n")
		for _, name := range []string{"a/secret", "ci//a", "z/secret"} {
			other.must("/v1/locks/acquire?name="+name, fields{"ttl": 600, "label": name})
			other.must("/v1/locks/revoke?name="+name, fields{})
		}
		for _, c := range []struct {
			path   string
			status int
			has    string
		}{
			{"/v1/locks?readable=true&limit=1", http.StatusOK, `"lock":"ci//a"`},
			{"/v1/locks?readable=true&find=secret", http.StatusOK, `"locks":[]`},
			{"/v1/sessions?readable=true&limit=1", http.StatusOK, `"label":"ci//a"`},
			{"/v1/history?readable=true&losses=true&limit=1", http.StatusOK, `"lock":"ci//a"`},
			{"/v1/overview", http.StatusOK, `"may":{"read":["ci/*"],"revoke":[],"pools":[]},"counts":{"locks":1,`},
			{"/v1/locks", http.StatusForbidden, "denied"},
			{"/v1/sessions?readable=false", http.StatusForbidden, "denied"},
			{"/v1/history", http.StatusForbidden, "denied"},
			{"/v1/locks?readable=maybe", http.StatusBadRequest, "neither true nor false"},
			{"/v1/locks?parties=1", http.StatusBadRequest, "needs readable"},
			{"/v1/sessions/x/locks", http.StatusBadRequest, "session ID"},
		} {
			time.Sleep(2 * time.Second)
			got := ci.get(c.path)
			reveals := strings.Contains(got.body, "secret") || strings.Contains(got.body, `"next"`)
			if got.Status != c.status || !strings.Contains(got.body, c.has) || reveals {
				t.Errorf("%s: %d %s", c.path, got.Status, got.body)
			}
		}
	})
}

// A search finds a team's own past holds and idle pools, and no others.
func TestHTTPSearch(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci read ci/*\nother acquire,revoke,pools *\n")
		for _, name := range []string{"ci/first", "ci/second", "secret"} {
			other.must("/v1/locks/acquire?name="+name, fields{"ttl": 600, "label": "Build of " + name})
			other.must("/v1/locks/revoke?name="+name, fields{})
			other.must("/v1/pools/set?name="+name+"/gpus", fields{"size": 1})
		}
		time.Sleep(time.Minute)
		for _, c := range []struct{ path, has, lacks string }{
			{"/v1/history?readable=true&find=bUILD", "ci/first", "secret"},
			{"/v1/history?readable=true&find=of+ci/f&limit=1", "ci/first", "next"},
			{"/v1/history?readable=true&find=other", "ci/first", "secret"},
			{"/v1/history?readable=true&session=999999", `"history":[]`, "next"},
			{"/v1/history?readable=true&find=%ff", "UTF-8", "ci/"},
			{"/v1/pools?find=GPUS", "ci/second/gpus", "secret"},
			{"/v1/pools?find=gpus&limit=1", `"next":"ci/first/gpus"`, "second"},
			{"/v1/pools?find=sec&limit=1", "ci/second/gpus", "next"},
			{"/v1/sessions?readable=true&find=first", `"age_seconds":0,`, "second\""},
		} {
			if got := ci.get(c.path).body; !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
				t.Errorf("%s: %s", c.path, got)
			}
		}
	})
}
