package grpcserver

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/wire"
)

// bearer adds an access token to every request.
type bearer struct {
	http.RoundTripper
	token string
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+b.token)
	return b.RoundTripper.RoundTrip(r)
}

// withRights installs permissions for the principals ci and other, and returns a user for each.
func withRights(t *testing.T, s *running, u httpUser, lines string) (ci, other httpUser) {
	t.Helper()
	tokens := ""
	for _, who := range []string{"root", "ci", "other"} {
		tokens += fmt.Sprintf("%s token %s\n", who, core.TokenHash(wire.TokenPrefix+who))
	}
	c, conn := s.connect()
	defer conn.Close()
	session := must(t, c, open("r", time.Minute))
	must(t, c, &dlmv1.Request{
		Session: session.GetSession(), Instance: session.GetInstance(), Sequence: 1,
		Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: &dlmv1.Rights{Text: tokens + "root operate\n" + lines}}},
	})
	as := func(who string) httpUser {
		return httpUser{t, &http.Client{Transport: bearer{u.c.Transport, wire.TokenPrefix + who}}}
	}
	return as("ci"), as("other")
}

// With a quota of one request a second, every HTTP request fits, and renewing and releasing are free.
func TestHTTPChargesOnce(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci acquire ci/*\nci quota requests=1 sessions=1\nother acquire *\n")
		for i := range 3 {
			other.must(fmt.Sprintf("/v1/locks/lost/%d/acquire", i), fields{"ttl": 1})
		}
		time.Sleep(2 * time.Second)
		if got := ci.get("/v1/losses"); got.Status != http.StatusOK || strings.Contains(got.body, "lost/") {
			t.Errorf("the losses: %d %s", got.Status, got.body)
		}
		for range 3 { // the quota of sessions allows this only if a release closes the session
			time.Sleep(time.Minute)
			lock := ci.must("/v1/locks/ci/a/acquire", fields{"ttl": 10})
			if got := ci.get("/v1/locks/ci/a"); got.Reason != "overloaded" {
				t.Errorf("a second request within a second: %d %s", got.Status, got.body)
			}
			for range 5 {
				ci.must("/v1/locks/ci/a/renew", lock.of())
				ci.must("/v1/sessions/renew", fields{"session": lock.Session})
			}
			if got := ci.must("/v1/locks/ci/a/release", lock.of()); !got.SessionClosed {
				t.Fatalf("the release left the session open: %s", got.body)
			}
		}
	})
}

// The reads that need no permission tell nothing about the session of another principal.
func TestHTTPBookkeepingLeaksNothing(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci acquire ci/*\nother acquire other/*\n")
		lock := other.must("/v1/locks/other/a/acquire", fields{"ttl": 10})
		for path, body := range map[string]fields{
			"/v1/locks/other/a/renew": lock.of(), "/v1/locks/other/a/release": lock.of(),
			"/v1/locks/other/a/acquire": {"session": lock.Session}, "/v1/sessions/renew": {"session": lock.Session},
		} {
			if got := ci.post(path, body); got.Status != http.StatusForbidden {
				t.Errorf("%s: %d %s", path, got.Status, got.body)
			}
		}
		for _, path := range []string{"/v1/locks/other/a", "/v1/sessions"} {
			if got := ci.get(path); got.Status != http.StatusForbidden {
				t.Errorf("%s: %d %s", path, got.Status, got.body)
			}
		}
		other.must("/v1/locks/other/a/renew", lock.of())
	})
}
