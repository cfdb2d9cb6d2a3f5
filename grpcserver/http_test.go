package grpcserver

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/web"
)

// httpUser speaks HTTP to a server under test.
type httpUser struct {
	t *testing.T
	c *http.Client
}

func (r *running) httpUser() httpUser {
	c := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return r.dial(ctx, "") }}}
	r.t.Cleanup(c.CloseIdleConnections)
	return httpUser{r.t, c}
}

// said is what the answers to a few requests have in common.
type said struct {
	Status                          int
	Token, Offset, Length, Sequence uint64
	Session, Reason, Message, File  string
	HeldMS                          int64 `json:"held_ms"`
	Current                         bool
	SessionClosed                   bool `json:"session_closed"`
	MayIdle                         bool `json:"may_idle"`
	Lost                            []struct{ Lock, Reason, Why string }
	Locks                           []struct{ Lock string }
	Next                            string
	until                           time.Time // the lock is ours until then
	body                            string
}

func (u httpUser) ask(ctx context.Context, method, path string, body any) (s said, err error) {
	b, err := json.Marshal(body)
	if err != nil {
		u.t.Fatal(err)
	}
	if text, ok := body.(string); ok {
		b = []byte(text)
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://127.0.0.1"+path, bytes.NewReader(b))
	if err != nil {
		u.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	sent := time.Now()
	resp, err := u.c.Do(req)
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	all, err := io.ReadAll(resp.Body)
	if err != nil {
		return s, err
	}
	s.Status, s.body = resp.StatusCode, string(all)
	if resp.Header.Get("Content-Type") == "application/json" {
		if err := json.Unmarshal(all, &s); err != nil {
			u.t.Fatalf("%s %s: %v in %s", method, path, err, all)
		}
	}
	s.until = sent.Add(time.Duration(s.HeldMS) * time.Millisecond)
	return s, nil
}

type fields = map[string]any

func (u httpUser) post(path string, body any) said {
	u.t.Helper()
	s, err := u.ask(u.t.Context(), http.MethodPost, path, body)
	if err != nil {
		u.t.Fatalf("%s: %v", path, err)
	}
	return s
}

func (u httpUser) must(path string, body any) said {
	u.t.Helper()
	s := u.post(path, body)
	if s.Status != http.StatusOK {
		u.t.Fatalf("%s %v: %d %s", path, body, s.Status, s.body)
	}
	return s
}

func (u httpUser) get(path string) said {
	u.t.Helper()
	s, err := u.ask(u.t.Context(), http.MethodGet, path, "")
	if err != nil {
		u.t.Fatalf("%s: %v", path, err)
	}
	return s
}

// of names a lock that was acquired.
func (s said) of() fields { return fields{"session": s.Session, "token": s.Token} }

// inHTTPWorld runs a test in virtual time.
func inHTTPWorld(t *testing.T, f func(t *testing.T, s *running, u httpUser)) {
	synctest.Test(t, func(t *testing.T) {
		l := pipes{make(chan net.Conn), make(chan struct{})}
		s := startOn(t, Options{Dir: t.TempDir()}, l, l.dial)
		defer s.stop()
		u := s.httpUser()
		defer u.c.CloseIdleConnections()
		f(t, s, u)
	})
}

// pipes are connections within the process whose deadlines keep to what net.Conn promises: net/http lives by that. bufconn's do not, a deadline that
// was taken back may still strike.
type pipes struct {
	dialled chan net.Conn
	closed  chan struct{}
}

func (p pipes) dial(ctx context.Context, _ string) (net.Conn, error) {
	near, far := net.Pipe()
	select {
	case p.dialled <- localPipe{far}:
		return near, nil
	case <-p.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// localPipe comes from the server's own machine, so it may carry access tokens without TLS.
type localPipe struct{ net.Conn }

func (localPipe) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)} }

func (p pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.dialled:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p pipes) Close() error {
	close(p.closed)
	return nil
}

func (p pipes) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "pipe"} }

// TestHTTPLease: a caller that counts held_ms from when it sent has stopped to believe in its lock when the next one gets it (G2), and not
// long before that, whether it waited for the lock, renewed it, or had it revoked. A lock that is waited for longer than its TTL is not lost.
func TestHTTPLease(t *testing.T) {
	const ttl = 3 * time.Second
	for name, renew := range map[string]func(httpUser, said) said{
		"acquired": func(_ httpUser, s said) said { return s },
		"renewed": func(u httpUser, s said) said {
			time.Sleep(2 * time.Second)
			return u.must("/v1/locks/l/renew", s.of())
		},
		"revoked": func(u httpUser, s said) said {
			u.must("/v1/locks/l/revoke", fields{"why": "enough"})
			lost := u.post("/v1/locks/l/renew", s.of())
			if lost.Status != http.StatusGone || lost.Reason != "lock_revoked" || !strings.Contains(lost.Message, "enough") {
				u.t.Errorf("the holder hears %d %s", lost.Status, lost.body)
			}
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
				first := u.must("/v1/locks/l/acquire", fields{"ttl": "1h"})
				time.AfterFunc(5*ttl, func() { u.must("/v1/locks/l/release", first.of()) })
				sent := time.Now()
				second := u.must("/v1/locks/l/acquire", fields{"ttl": 3})
				if waited := time.Since(sent); waited < 5*ttl || second.Token <= first.Token {
					t.Fatalf("after %v the lock is granted with token %d, before %d", waited, second.Token, first.Token)
				}
				second = renew(u, second)
				third := u.must("/v1/locks/l/acquire", fields{"ttl": "3s"})
				if early := time.Until(second.until); early > 0 || early < -ttl/10 {
					t.Errorf("the next one has the lock %v after the former holder has stopped to believe in it", -early)
				}
				if third.Token <= second.Token {
					t.Errorf("token %d comes after %d", third.Token, second.Token)
				}
			})
		})
	}
}

// TestHTTPHoldLimit: the lock is told to end when the limit does, and the reason is told after that.
func TestHTTPHoldLimit(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		s := u.must("/v1/locks/l/acquire", fields{"hold_limit": "10s"})
		ends := time.Now().Add(10 * time.Second)
		numbered := s.numbered(fields{"token": s.Token})
		for _, renewal := range []fields{s.of(), numbered, numbered} {
			time.Sleep(3 * time.Second)
			s = u.must("/v1/locks/l/renew", renewal)
		}
		if early := ends.Sub(s.until); early < 0 || early > 50*time.Millisecond {
			t.Errorf("the hold is told to end %v before its limit", early)
		}
		time.Sleep(2 * time.Second)
		if s = u.post("/v1/locks/l/renew", s.of()); s.Status != http.StatusGone || s.Reason != "hold_limit" {
			t.Errorf("after the limit: %d %s", s.Status, s.body)
		}
	})
}

// TestHTTPDisconnectedWaiter: a caller that goes away takes its place in the queue along.
func TestHTTPDisconnectedWaiter(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		holder := u.must("/v1/locks/l/acquire", fields{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := u.ask(ctx, http.MethodPost, "/v1/locks/l/acquire", fields{}); err == nil {
			t.Fatal("the lock is granted twice")
		}
		time.Sleep(10 * time.Millisecond)
		if s := u.must("/v1/locks/l/release", holder.of()); !s.SessionClosed {
			t.Error("the session that was opened for the lock stays open")
		}
		if s := u.post("/v1/locks/l/acquire", fields{"wait": 0}); s.Status != http.StatusOK {
			t.Errorf("whoever comes next is answered %d %s", s.Status, s.body)
		}
		if s := u.post("/v1/locks/l/acquire", fields{"wait": 0}); s.Status != http.StatusLocked || s.Reason != "not_acquired" {
			t.Errorf("whoever comes after that is answered %d %s", s.Status, s.body)
		}
		if s := u.get("/v1/sessions"); strings.Count(s.body, `"ttl_seconds"`) != 1 {
			t.Errorf("of one holder there are the sessions %s", s.body)
		}
	})
}

// TestHTTPRestart: a handle is good for a server that knows nothing of it, and an append is repeated without happening twice.
func TestHTTPRestart(t *testing.T) {
	dir := t.TempDir()
	s := start(t, Options{Dir: dir})
	u := s.httpUser()
	lock := u.must("/v1/locks/a/b/acquire", fields{"ttl": "10m"})
	entry := lock.of()
	entry["lock"], entry["text"], entry["sequence"] = "a/b", "one\n", lock.Sequence
	first := u.must("/v1/files/journal/append", entry)
	s.kill()

	s = start(t, Options{Dir: dir})
	defer s.stop()
	u = s.httpUser()
	if again := u.must("/v1/files/journal/append", entry); again.Length != 4 || again.Offset != first.Offset {
		t.Errorf("repeated, the append is answered %s", again.body)
	}
	if renewed := u.must("/v1/locks/a/b/renew", lock.of()); renewed.Token != lock.Token || renewed.HeldMS < 60_000 {
		t.Errorf("renewed after the restart: %s", renewed.body)
	}
	entry["text"] = "two\n"
	delete(entry, "sequence")
	u.must("/v1/files/journal/append", entry)
	if got := u.get("/v1/files/journal?offset=2"); got.body != "e\ntwo\n" {
		t.Errorf("the file ends in %q", got.body)
	}
	u.must("/v1/locks/a/b/release", lock.of())
	if s := u.must("/v1/locks/a/b/release", lock.of()); !s.SessionClosed { // the first answer may have been lost
		t.Errorf("released once more: %s", s.body)
	}
	if s := u.post("/v1/locks/a/b/renew", lock.of()); s.Status != http.StatusGone || s.Reason != "session_closed" {
		t.Errorf("renewed after the release: %s", s.body)
	}
}

// TestHTTPSessions: several locks of one session, of which one is revoked.
func TestHTTPSessions(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		in := fields{"session": u.must("/v1/sessions", fields{"ttl": 5, "label": "Ann"}).Session}
		var locks []said
		for i := range 3 {
			locks = append(locks, u.must(fmt.Sprintf("/v1/locks/l%d/acquire", i), in))
		}
		if s := u.post("/v1/locks/l0/acquire", in); s.Status != http.StatusConflict || s.Token != locks[0].Token {
			t.Errorf("a lock that the session has: %d %s", s.Status, s.body)
		}
		u.must("/v1/locks/l1/revoke", fields{"why": "enough"})
		s := u.post("/v1/sessions/renew", in)
		if s.Status != http.StatusConflict || s.Reason != "locks_lost" || s.Session != in["session"] {
			t.Errorf("a renewal with a lost lock: %d %s", s.Status, s.body)
		}
		if len(s.Lost) != 1 || s.Lost[0].Lock != "l1" || s.Lost[0].Reason != "lock_revoked" || s.Lost[0].Why != "enough" || s.HeldMS < 4900 {
			t.Errorf("the session hears %s", s.body)
		}
		if s := u.must("/v1/locks/l2/renew", locks[2].of()); s.HeldMS < 4900 {
			t.Errorf("another lock than the revoked one is held for %d ms", s.HeldMS)
		}
		if s := u.get("/v1/locks?limit=2"); len(s.Locks) != 2 || s.Next != "l1" {
			t.Errorf("the first page is %s", s.body)
		}
		if s := u.get("/v1/locks?after=l1"); len(s.Locks) != 1 || s.Next != "" {
			t.Errorf("the second page is %s", s.body)
		}
		for search, n := range map[string]int{"find=L2": 1, "find=ann": 3, "find=nobody": 0, "waiters=1": 0, "find=l&limit=1": 1} {
			if s := u.get("/v1/locks?" + search); len(s.Locks) != n || (s.Next != "") != (search == "find=l&limit=1") {
				t.Errorf("%s finds %s", search, s.body)
			}
		}
		if s := u.get("/v1/losses"); !strings.Contains(s.body, `"lock":"l1"`) || !strings.Contains(s.body, `"label":"Ann","reason":"lock_revoked","why":"enough"`) {
			t.Errorf("the losses are %s", s.body)
		}
		if s := u.must("/v1/locks/l0/check", fields{"token": fmt.Sprint(locks[0].Token)}); !s.Current {
			t.Errorf("the token is not current: %s", s.body)
		}
		u.must("/v1/sessions/close", in)
		if s := u.must("/v1/locks/l0/check", fields{"token": locks[0].Token}); s.Current {
			t.Errorf("the token of a closed session is current: %s", s.body)
		}
	})
}

// TestHTTPNewerAcquireReplacesWaiter: the session's newer acquire takes the place of one whose caller nobody has heard to be gone.
func TestHTTPNewerAcquireReplacesWaiter(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, _ *running, u httpUser) {
		holder := u.must("/v1/locks/l/acquire", fields{"ttl": "1h"})
		in := fields{"session": u.must("/v1/sessions", fields{}).Session}
		older := make(chan said)
		go func() { older <- u.post("/v1/locks/l/acquire", in) }()
		time.Sleep(time.Second)
		time.AfterFunc(time.Second, func() { u.must("/v1/locks/l/release", holder.of()) })
		if s := u.must("/v1/locks/l/acquire", in); s.Token <= holder.Token {
			t.Errorf("the newer one gets %s", s.body)
		}
		if s := <-older; s.Status != http.StatusConflict || s.Reason != "cancelled" {
			t.Errorf("the older one gets %d %s", s.Status, s.body)
		}
	})
}

// TestHTTPStop: a server that stops does not wait for connections on which nothing happens, and tells who waits.
func TestHTTPStop(t *testing.T) {
	checkLeaks(t)
	s := start(t, Options{Dir: t.TempDir()})
	u := s.httpUser()
	u.must("/v1/locks/l/acquire", fields{})
	waits := make(chan said)
	go func() { waits <- u.post("/v1/locks/l/acquire", fields{}) }()
	for !strings.Contains(u.get("/v1/locks/l").body, `"waiters":[{`) {
		time.Sleep(time.Millisecond)
	}
	s.stop()
	if s := <-waits; s.Status != http.StatusServiceUnavailable {
		t.Errorf("who waits hears %d %s", s.Status, s.body)
	}
	u.c.CloseIdleConnections()
}

// TestHTTPMany keeps what is shared between calls under the race detector. The callers draw
// more numbers at once than the window has room for, and every request must succeed.
func TestHTTPMany(t *testing.T) {
	s := start(t, Options{Dir: t.TempDir(), Limits: &dlmv1.Limits{Window: 8}})
	defer s.stop()
	u := s.httpUser()
	in := fields{"session": u.must("/v1/sessions", fields{}).Session}
	done := make(chan said)
	const callers, rounds = 8, 10
	for i := range callers {
		go func() {
			var last said
			for range rounds {
				last = u.post(fmt.Sprintf("/v1/locks/l%d/acquire", i), in)
				if last.Status == http.StatusOK {
					last = u.post(fmt.Sprintf("/v1/locks/l%d/release", i), last.of())
				}
				if last.Status != http.StatusOK {
					break
				}
			}
			done <- last
		}()
	}
	for range callers {
		if s := <-done; s.Status != http.StatusOK {
			t.Errorf("%d %s", s.Status, s.body)
		}
	}
}

// linesOf reads all the time, as the buffers of a network would.
func linesOf(r io.Reader) <-chan string {
	lines := make(chan string, 100)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(r); s.Scan(); {
			lines <- s.Text()
		}
	}()
	return lines
}

// TestHTTPWatch: a watch tells all that there is, then what changes, and ends with the server.
func TestHTTPWatch(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		first := u.must("/v1/locks/a/1/acquire", fields{"ttl": "1h"})
		u.must("/v1/locks/b/acquire", fields{"ttl": "1h"})
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://127.0.0.1/v1/watch?prefix=a/", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := u.c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		lines, last := linesOf(resp.Body), ""
		next := func() (e struct {
			Anew  bool
			Locks []struct {
				Lock    string
				Holders []struct{ Token uint64 }
			}
		},
		) {
			t.Helper()
			for line := range lines {
				if id, ok := strings.CutPrefix(line, "id: "); ok {
					last = id
				}
				if data, ok := strings.CutPrefix(line, "data: "); ok {
					if err := json.Unmarshal([]byte(data), &e); err != nil {
						t.Errorf("%v: %s", err, data)
					}
					return e
				}
			}
			t.Fatal("the watch has ended")
			return e
		}
		if e := next(); !e.Anew || len(e.Locks) != 1 || e.Locks[0].Holders[0].Token != first.Token {
			t.Errorf("first there is %+v", e)
		}
		time.Sleep(time.Minute) // without an event
		sent := time.Now()
		second := u.must("/v1/locks/a/2/acquire", fields{"ttl": "1h"})
		if e := next(); e.Anew || len(e.Locks) != 1 || e.Locks[0].Holders[0].Token != second.Token || time.Since(sent) > time.Second {
			t.Errorf("then, after %v, %+v", time.Since(sent), e)
		}
		u.must("/v1/locks/a/1/release", first.of())
		if e := next(); len(e.Locks) != 1 || e.Locks[0].Lock != "a/1" || len(e.Locks[0].Holders) != 0 {
			t.Errorf("at the end %+v", e)
		}
		req.Header.Set("Last-Event-ID", last)
		u.must("/v1/locks/a/3/acquire", fields{"ttl": "1h"})
		again, err := u.c.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer again.Body.Close()
		lines = linesOf(again.Body)
		if e := next(); e.Anew || len(e.Locks) != 1 || e.Locks[0].Lock != "a/3" {
			t.Errorf("after an interruption there is %+v", e)
		}
		s.Stop()
		if line := <-lines; line != "" {
			t.Errorf("after the stop there is %q", line)
		}
	})
}

// TestHTTPOtherLeader: a member that leads again after another one does not take the other's numbers for new ones, or a renewal would be
// answered as if it were an old one, and renew nothing.
func TestHTTPOtherLeader(t *testing.T) {
	inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
		lock := u.must("/v1/locks/l/acquire", fields{"ttl": 10})
		other := web.New(web.Options{
			Calls: service{Server: s.Server}, Clock: s.opts.Clock, Named: func(string) bool { return false }, Log: s.opts.Logger,
		})
		const renewals = 20 // more than the numbers that are left out between two leaders
		for range renewals {
			time.Sleep(time.Second)
			b, _ := json.Marshal(fields{"session": lock.Session})
			r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/sessions/renew", bytes.NewReader(b))
			r.Host = "localhost"
			r.Header.Set("Content-Type", "application/json")
			w := httptest.NewRecorder()
			if other.ServeHTTP(w, r); w.Code != http.StatusOK {
				t.Fatalf("renewed elsewhere: %d %s", w.Code, w.Body)
			}
		}
		s.closeClients()
		for range renewals {
			time.Sleep(time.Second)
			u.must("/v1/sessions/renew", fields{"session": lock.Session})
			if s := u.get("/v1/sessions"); !strings.Contains(s.body, `"lease_seconds":10,`) {
				t.Fatalf("renewed here again the session is %s", s.body)
			}
		}
	})
}
