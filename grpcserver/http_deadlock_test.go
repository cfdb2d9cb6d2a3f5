package grpcserver

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// holdAndAwait has each of two sessions hold one of the locks, and wait for the other.
func holdAndAwait(u httpUser, locks ...string) {
	var sessions []string
	for i, lock := range locks {
		s := u.must("/v1/sessions", fields{"ttl": 600, "label": fmt.Sprint(lock, " host pid ", i)}).Session
		u.must("/v1/locks/acquire?name="+lock, fields{"session": s})
		sessions = append(sessions, s)
	}
	for i, s := range sessions {
		joinQueues(u, s, locks[1-i])
	}
}

// joinQueues leaves an acquire of all the locks waiting.
func joinQueues(u httpUser, session string, locks ...string) {
	sequence := u.must("/v1/sessions/renew", fields{"session": session}).Sequence
	u.post("/v1/locks/acquire?name="+locks[0],
		fields{"session": session, "sequence": sequence, "also": locks[1:], "poll": "10ms"})
}

// contend creates 250 locks with so many waiters each.
func contend(u httpUser, prefix string, waiters int) {
	var locks []string
	for i := range 250 {
		locks = append(locks, fmt.Sprint(prefix, i))
	}
	for i := range 1 + waiters {
		s := u.must("/v1/sessions", fields{"ttl": 600, "label": fmt.Sprint("p h pid ", i)})
		joinQueues(u, s.Session, locks...)
	}
}

func wantSearch(t *testing.T, u httpUser, parts ...string) {
	t.Helper()
	_, got, _ := strings.Cut(u.get("/v1/overview?deadlock=true&limit=1").body, `"deadlock":`)
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("the search lacks %s: %s", part, got)
		}
	}
}

const noCycle = `{"cycle":[]}`

func TestHTTPDeadlockOfReadableLocks(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci read ci/*\nother acquire,read,revoke *\n")
		holdAndAwait(other, "ci/x", "secret")
		time.Sleep(2 * time.Second)
		wantSearch(t, other, noCycle)
		time.Sleep(time.Second)
		wantSearch(t, other, `"lock":"secret"`, `"lock":"ci/x"`)
		wantSearch(t, ci, noCycle)

		holdAndAwait(other, "ci/a", "ci/b")
		time.Sleep(3 * time.Second)
		wantSearch(t, ci, `"lock":"ci/a"`, `"lock":"ci/b"`, `"holder":`)
		wantSearch(t, other, `"lock":"secret"`)

		other.must("/v1/locks/ci/a/revoke", fields{})
		time.Sleep(3 * time.Second)
		wantSearch(t, ci, noCycle)
		if got := ci.get("/v1/overview?deadlock=true&prefix=ci/").body; !strings.Contains(got, "cannot be combined") {
			t.Errorf("with a prefix: %s", got)
		}
	})
}

// Other teams' locks do not count against the bound.
func TestHTTPDeadlockSearchIsCutShort(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		ci, other := withRights(t, s, u, "ci read ci/*\nother acquire,read *\n")
		for i := range 4 {
			contend(other, fmt.Sprint(i, "/"), 1)
		}
		contend(other, "ci/", 1)
		time.Sleep(3 * time.Second)
		wantSearch(t, other, `{"cycle":[],"partial":true}`)
		wantSearch(t, ci, noCycle)
	})
}

func TestHTTPDeadlockBehindLongQueues(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		contend(u, "busy/", 40)
		holdAndAwait(u, "a", "b")
		time.Sleep(3 * time.Second)
		wantSearch(t, u, `"lock":"a"`, `"partial":true`)
	})
}
