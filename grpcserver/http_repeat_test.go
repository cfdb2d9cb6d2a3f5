package grpcserver

import (
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// with returns a request in the session of a response, with additional fields.
func (s said) with(more fields) fields {
	in := fields{"session": s.Session}
	maps.Copy(in, more)
	return in
}

// numbered returns a request that uses the sequence number of a response.
func (s said) numbered(more fields) fields {
	in := s.with(more)
	in["sequence"] = s.Sequence
	return in
}

func (s said) decode(t *testing.T, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(s.body), into); err != nil {
		t.Fatalf("%v: %s", err, s.body)
	}
}

// result returns the fields that must be the same for every copy of a request.
func (s said) result(t *testing.T) string {
	var all fields
	s.decode(t, &all)
	delete(all, "held_ms")
	delete(all, "sequence")
	b, _ := json.Marshal(all)
	return string(b)
}

func (s said) want(t *testing.T, status int, reason string) said {
	t.Helper()
	if s.Status != status || s.Reason != reason {
		t.Fatalf("got %d %s, want %d %s", s.Status, s.body, status, reason)
	}
	return s
}

// waitingCall is a request in the background. Its status is 0 if it got no response.
type waitingCall struct {
	hangUp   func()
	response chan said
}

// begin sends a request and gives the server time to queue it.
func (u httpUser) begin(path string, body any) waitingCall {
	ctx, cancel := context.WithCancel(u.t.Context())
	w := waitingCall{cancel, make(chan said, 1)}
	go func() {
		s, _ := u.ask(ctx, http.MethodPost, path, body)
		w.response <- s
	}()
	time.Sleep(10 * time.Millisecond)
	return w
}

type lockParty struct {
	Session, Token     uint64
	Label, Value, Mode string
}

func (u httpUser) parties(lock string) (l struct{ Holders, Waiters []lockParty }) {
	u.get("/v1/locks/"+lock).decode(u.t, &l)
	return l
}

// wantLock compares the labels of a lock's holders and waiters with a text such as "a | b c".
func (u httpUser) wantLock(lock, want string) {
	u.t.Helper()
	l := u.parties(lock)
	var labels []string
	for _, p := range slices.Concat(l.Holders, []lockParty{{Label: "|"}}, l.Waiters) {
		labels = append(labels, p.Label)
	}
	if got := strings.Join(labels, " "); got != want {
		u.t.Fatalf("holders and waiters of %s are %q, want %q", lock, got, want)
	}
}

func (u httpUser) session(label string) said {
	return u.must("/v1/sessions", fields{"ttl": 30, "label": label})
}

func (u httpUser) holder(lock string) said {
	return u.must("/v1/locks/"+lock+"/acquire", fields{"ttl": "1h", "label": "holder"})
}

// failOver does to the HTTP layer what a change of leader does: it ends all connections and discards
// what the layer remembers.
func (r *running) failOver(u httpUser) {
	r.closeClients()
	time.Sleep(10 * time.Millisecond)
	u.c.CloseIdleConnections()
}

// Every kind of request takes effect once and gets the same result, on the same leader or the next.
func TestHTTPRepeatedRequests(t *testing.T) {
	for name, between := range map[string]func(*running, httpUser){
		"same leader": func(*running, httpUser) {},
		"new leader":  (*running).failOver,
	} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
				me := u.session("me")
				twice := func(path string, more fields) said {
					t.Helper()
					in := me.numbered(more)
					between(s, u)
					u.must("/v1/sessions/renew", me.with(nil)) // must not use up the offered number
					first := u.must(path, in)
					between(s, u)
					again := u.must(path, in)
					if first.result(t) != again.result(t) {
						t.Fatalf("%s: first %s, then %s", path, first.body, again.body)
					}
					me.Sequence = again.Sequence
					return again
				}
				a := twice("/v1/locks/a/acquire", fields{"also": []string{"b", "c"}, "mode": "shared"})
				if a.HeldMS < 29_000 || strings.Count(a.body, `"token"`) != 3 {
					t.Errorf("the repeated acquire got %s", a.body)
				}
				a = twice("/v1/locks/a/acquire", fields{"replaces": a.Token})
				twice("/v1/locks/a/renew", fields{"token": a.Token, "value": "ready"})
				twice("/v1/files/f/append", fields{"lock": "a", "token": a.Token, "text": "x"})
				if f := u.get("/v1/files/f"); f.body != "x" {
					t.Errorf("the file is %q", f.body)
				}
				twice("/v1/files/f/delete", fields{"lock": "a", "token": a.Token})
				twice("/v1/locks/a/release", fields{"token": a.Token})
				twice("/v1/sessions/close", nil)
				u.wantLock("b", "|")
				u.post("/v1/sessions/close", me.with(nil)).want(t, http.StatusGone, "session_closed")
			})
		})
	}
}

// A replayed grant carries an old stamp, and its hold may have changed since.
func TestHTTPRepeatedAcquirePromisesOnlyTheTruth(t *testing.T) {
	for name, c := range map[string]struct {
		limit     int
		meanwhile func(u httpUser, held said)
		heldMS    int64
	}{
		"nothing":      {0, func(httpUser, said) {}, 30_000},
		"limit runs":   {25, func(httpUser, said) {}, 5_000},
		"limit passed": {15, func(httpUser, said) {}, 0},
		"limit is set": {0, func(u httpUser, s said) {
			u.must("/v1/locks/l/renew", s.with(fields{"token": s.Token, "hold_limit": 22}))
		}, 2_000},
		"released": {0, func(u httpUser, s said) { u.must("/v1/locks/l/release", s.of()) }, 0},
		"revoked":  {0, func(u httpUser, _ said) { u.must("/v1/locks/l/revoke", nil) }, 0},
		"acquired again": {0, func(u httpUser, s said) {
			u.must("/v1/locks/l/release", s.of())
			u.must("/v1/locks/l/acquire", s.with(nil))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
				in := u.session("me").numbered(fields{"hold_limit": c.limit})
				first := u.must("/v1/locks/l/acquire", in)
				c.meanwhile(u, first)
				time.Sleep(20 * time.Second)
				again := u.must("/v1/locks/l/acquire", in)
				if again.Token != first.Token || again.HeldMS > c.heldMS || again.HeldMS < c.heldMS-500 {
					t.Errorf("got %s, want token %d and held_ms just below %d", again.body, first.Token, c.heldMS)
				}
				if u.holder("l"); time.Now().Before(again.until) {
					t.Errorf("the next holder has the lock %v too early", time.Until(again.until))
				}
			})
		})
	}
}

func TestHTTPRepeatedAcquireKeepsItsPlace(t *testing.T) {
	interruptions := map[string]func(*running, httpUser, waitingCall){
		"still connected": func(*running, httpUser, waitingCall) {},
		"hung up":         func(_ *running, _ httpUser, w waitingCall) { w.hangUp() },
		"new leader":      func(s *running, u httpUser, _ waitingCall) { s.failOver(u) },
	}
	requests := map[string]func(said, fields) fields{"with sequence": said.numbered, "without": said.with}
	for name, interrupt := range interruptions {
		for kind, request := range requests {
			t.Run(name+"/"+kind, func(t *testing.T) {
				inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
					holder, in := u.holder("l"), request(u.session("me"), fields{"also": []string{"m"}})
					older := u.begin("/v1/locks/l/acquire", in)
					u.post("/v1/locks/l/acquire", u.must("/v1/sessions", fields{"ttl": "1h", "label": "later"}).numbered(fields{"poll": 1}))
					interrupt(s, u, older)
					time.Sleep(time.Second)
					newer := u.begin("/v1/locks/l/acquire", in)
					time.Sleep(time.Minute) // longer than the TTL, and than the older request's grace
					u.wantLock("l", "holder | me later")
					u.must("/v1/locks/l/release", holder.of())
					got, old := (<-newer.response).want(t, http.StatusOK, ""), <-older.response
					switch {
					case name != "still connected":
					case kind == "without":
						old.want(t, http.StatusConflict, "cancelled")
					case old.result(t) != got.result(t):
						t.Errorf("one copy got %s, the other %s", old.body, got.body)
					}
					time.Sleep(time.Until(got.until))
					u.wantLock("l", "me | later")
				})
			})
		}
	}
}

// Without a sequence, a caller that hangs up has a moment to come back. After that it leaves the
// queue. A lock that was granted meanwhile stays with the session, because held_ms may cover it.
func TestHTTPAcquireAfterHangUp(t *testing.T) {
	for name, c := range map[string]struct {
		renewals int // enough of them make the server discard the acquire's answer
		granted  bool
		next     func(t *testing.T, u httpUser, me said)
		want     string
	}{
		"queued": {want: "holder |"},
		"repeated": {granted: true, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			u.must("/v1/locks/l/acquire", me.with(nil))
		}},
		"repeated after a long wait": {granted: true, renewals: 270, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			u.must("/v1/locks/l/acquire", me.with(nil))
		}},
		"repeated late": {granted: true, want: "|", next: func(t *testing.T, u httpUser, me said) {
			time.Sleep(5 * time.Second)
			held := u.post("/v1/locks/l/acquire", me.with(nil)).want(t, http.StatusConflict, "already_held")
			u.must("/v1/locks/l/release", me.with(fields{"token": held.Token}))
		}},
		"never renewed": {granted: true, want: "|", next: func(*testing.T, httpUser, said) {
			time.Sleep(30 * time.Second)
		}},
		"lock renewed": {granted: true, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			u.must("/v1/locks/l/renew", me.with(fields{"token": u.parties("l").Holders[0].Token}))
		}},
		"session renewed": {granted: true, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			u.must("/v1/sessions/renew", me.with(nil))
		}},
		"replaced by a try": {granted: true, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			token := u.parties("l").Holders[0].Token
			if got := u.must("/v1/locks/l/acquire", me.with(fields{"wait": 0})); got.Token != token {
				t.Errorf("the hold with token %d was replaced: %s", token, got.body)
			}
		}},
		"replaced by other options": {granted: true, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			u.post("/v1/locks/l/acquire", me.with(fields{"mode": "shared"})).want(t, http.StatusConflict, "already_held")
		}},
		"token revealed": {granted: true, want: "me |", next: func(t *testing.T, u httpUser, me said) {
			u.post("/v1/locks/l/acquire", me.numbered(nil)).want(t, http.StatusConflict, "already_held")
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
				holder, me := u.holder("l"), u.session("me")
				w := u.begin("/v1/locks/l/acquire", me.with(nil))
				for range c.renewals {
					u.must("/v1/sessions/renew", me.with(nil))
				}
				w.hangUp()
				time.Sleep(time.Second)
				if c.granted {
					u.must("/v1/locks/l/release", holder.of())
				}
				if c.next != nil {
					c.next(t, u, me)
				}
				time.Sleep(5 * time.Second)
				u.wantLock("l", c.want)
			})
		})
	}
}

// Tasks that share a session must never both be told that they hold a lock.
func TestHTTPConcurrentAcquiresOfOneSession(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		me := u.session("me")
		for round := range 40 {
			const tasks = 4
			responses := make(chan said, tasks)
			for i := range tasks {
				go func() { responses <- u.post("/v1/locks/l/acquire", me.with(fields{"wait": 1 + i*(round%2)})) }()
			}
			var winners []said
			for range tasks {
				if s := <-responses; s.Status == http.StatusOK {
					winners = append(winners, s)
				} else if s.Status != http.StatusConflict {
					t.Fatalf("%d %s", s.Status, s.body)
				}
			}
			if len(winners) != 1 {
				t.Fatalf("%d tasks were told that they hold the lock", len(winners))
			}
			time.Sleep(3 * time.Second)
			u.must("/v1/locks/l/release", winners[0].of())
		}
	})
}

// Without a sequence, the repeat of a granted acquire is refused, but names every token.
func TestHTTPAlreadyHeldNamesTheTokens(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		me := u.session("me")
		in := me.with(fields{"also": []string{"b", "c"}, "mode": "shared"})
		first := u.must("/v1/locks/a/acquire", in)
		again := u.post("/v1/locks/a/acquire", in).want(t, http.StatusConflict, "already_held")
		var granted, named struct{ Also []lockParty }
		first.decode(t, &granted)
		again.decode(t, &named)
		if again.Token != first.Token || !slices.Equal(named.Also, granted.Also) {
			t.Errorf("first %s, then %s", first.body, again.body)
		}
		in = me.with(fields{"replaces": first.Token})
		first = u.must("/v1/locks/a/acquire", in)
		if again := u.post("/v1/locks/a/acquire", in).want(t, http.StatusConflict, "already_held"); again.Token != first.Token {
			t.Errorf("first %s, then %s", first.body, again.body)
		}
		u.must("/v1/locks/a/release", first.of())
		u.post("/v1/locks/a/acquire", in).want(t, http.StatusGone, "stale_token")
	})
}

// A poll keeps its place. A waiter that stops polling expires, even if a proxy keeps its connection.
func TestHTTPPoll(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		holder := u.holder("l")
		dead := u.begin("/v1/locks/l/acquire", u.session("dead").numbered(fields{"poll": "1h"}))
		me := u.session("me")
		in := me.numbered(fields{"poll": 10})
		for range 2 {
			if s := u.post("/v1/locks/l/acquire", in).want(t, http.StatusAccepted, ""); s.Sequence != me.Sequence {
				t.Fatalf("got %s, want sequence %d", s.body, me.Sequence)
			}
		}
		later := u.begin("/v1/locks/l/acquire", fields{"label": "later"})
		defer later.hangUp()
		u.wantLock("l", "holder | dead me later")
		for range 5 {
			u.post("/v1/locks/l/acquire", in).want(t, http.StatusAccepted, "")
		}
		(<-dead.response).want(t, http.StatusGone, "session_expired")
		u.must("/v1/locks/l/release", holder.of()) // between two polls
		time.Sleep(5 * time.Second)
		if s := u.must("/v1/locks/l/acquire", in); s.HeldMS < 29_000 {
			t.Errorf("the grant is %s", s.body)
		}
	})
}

func TestHTTPGiveUpNumberedAcquire(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		u.holder("l")
		me := u.session("me")
		in := me.numbered(fields{"poll": 1})
		u.post("/v1/locks/l/acquire", in).want(t, http.StatusAccepted, "")
		u.post("/v1/locks/other/acquire", in).want(t, http.StatusConflict, "sequence_reused")
		u.post("/v1/locks/l/acquire", me.with(fields{"wait": 0})).want(t, http.StatusLocked, "not_acquired")
		u.post("/v1/locks/l/acquire", in).want(t, http.StatusConflict, "cancelled")
		u.wantLock("l", "holder |")
	})
}

// A delayed copy of a renewal does not bring back an old value.
func TestHTTPValue(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		held := u.must("/v1/locks/l/acquire", fields{"value": "starting"})
		renew := func(in fields, want string) {
			t.Helper()
			u.must("/v1/locks/l/renew", in)
			if got := u.parties("l").Holders[0].Value; got != want {
				t.Errorf("after %v the value is %q, want %q", in, got, want)
			}
		}
		ready := held.numbered(fields{"token": held.Token, "value": "ready"})
		renew(held.of(), "starting")
		renew(ready, "ready")
		renew(held.with(fields{"token": held.Token, "value": ""}), "")
		renew(ready, "")
	})
}

func TestHTTPHandOver(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		holder := u.holder("l")
		defer u.begin("/v1/locks/l/acquire", fields{"label": "first"}).hangUp()
		second := u.begin("/v1/locks/l/acquire", fields{"label": "second"})
		var released struct {
			NextToken uint64 `json:"next_token"`
		}
		u.must("/v1/locks/l/release", holder.with(fields{"token": holder.Token, "to": u.parties("l").Waiters[1].Session})).decode(t, &released)
		if s := <-second.response; s.Token == 0 || s.Token != released.NextToken {
			t.Errorf("next_token is %d, and the chosen waiter got %s", released.NextToken, s.body)
		}
		u.wantLock("l", "second | first")
	})
}

func TestHTTPUpgradeWaits(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		me := u.must("/v1/locks/l/acquire", fields{"mode": "shared", "label": "me", "ttl": 30, "hold_limit": 70})
		other := u.must("/v1/locks/l/acquire", fields{"mode": "shared", "label": "other", "ttl": "1h"})
		u.post("/v1/locks/l/acquire", me.with(fields{"replaces": me.Token})).want(t, http.StatusLocked, "not_acquired")
		in := me.with(fields{"replaces": me.Token, "wait": "5m"})
		u.begin("/v1/locks/l/acquire", in).hangUp()
		time.Sleep(5 * time.Second)
		u.wantLock("l", "me other |")

		ends := time.Now().Add(65 * time.Second)
		w := u.begin("/v1/locks/l/acquire", in)
		time.Sleep(time.Minute)
		u.must("/v1/locks/l/release", other.of())
		s := (<-w.response).want(t, http.StatusOK, "")
		if early := ends.Sub(s.until); early < 0 || early > time.Second {
			t.Errorf("the upgraded hold is told to end %v before its hold limit", early)
		}
		if l := u.parties("l"); len(l.Holders) != 1 || l.Holders[0].Mode != "exclusive" {
			t.Errorf("the holders are %+v", l.Holders)
		}
	})
}

func TestHTTPClusterAndFeatures(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		var status, opened struct {
			ClusterID string `json:"cluster_id"`
			Features  []string
		}
		r, err := u.c.Get("http://127.0.0.1/v1/status")
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if err := json.NewDecoder(r.Body).Decode(&status); err != nil {
			t.Fatal(err)
		}
		u.session("me").decode(t, &opened)
		if !slices.Contains(status.Features, "sequence") || !slices.Equal(status.Features, opened.Features) {
			t.Errorf("the status has the features %q, a new session %q", status.Features, opened.Features)
		}
		for _, path := range []string{"/", "/v1/locks", "/v1/watch", "/no/such/path"} {
			r, err := u.c.Get("http://127.0.0.1" + path)
			if err != nil {
				t.Fatal(err)
			}
			r.Body.Close()
			if got := r.Header.Get("Dlm-Cluster-Id"); got == "" || got != status.ClusterID {
				t.Errorf("%s names the cluster %q, want %q", path, got, status.ClusterID)
			}
		}
	})
}
