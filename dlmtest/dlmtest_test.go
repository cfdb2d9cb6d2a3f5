package dlmtest_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

func session(t *testing.T, c *client.Client, opts ...client.SessionOption) *client.Session {
	t.Helper()
	s, err := c.OpenSession(t.Context(), opts...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func lock(t *testing.T, s *client.Session, name string) *client.Lock {
	t.Helper()
	l, err := s.Lock(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestExpire: only the session that is to end does, and the next in line gets its lock.
func TestExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := dlmtest.Start(t)
		first, second := session(t, s.Client(), client.WithTTL(time.Hour)), session(t, s.Client())
		held, other := lock(t, first, "l"), lock(t, second, "other")
		began := time.Now()
		s.Expire(first)
		if took := time.Since(began); took < 59*time.Minute || took > 62*time.Minute {
			t.Errorf("it took %v", took)
		}
		if held.Held() || !errors.Is(held.Err(), client.ErrExpired) {
			t.Errorf("held: %v, and the lock's error is %v", held.Held(), held.Err())
		}
		if next := lock(t, second, "l"); next.Token() <= held.Token() || !other.Held() {
			t.Errorf("token %d comes after %d, the other session holds its lock: %v", next.Token(), held.Token(), other.Held())
		}
		lock(t, session(t, first.Client()), "again") // its client can go on
	})
}

func TestRevoke(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := dlmtest.Start(t)
		l := lock(t, session(t, s.Client()), "l")
		s.Revoke("l", "call Ann")
		<-l.Context().Done()
		if err := l.Err(); !errors.Is(err, client.ErrRevoked) || !strings.Contains(err.Error(), "call Ann") {
			t.Errorf("the lock's error is %v", err)
		}
	})
}

// TestCut: a short cut costs nothing, and calls wait for its end.
func TestCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := dlmtest.Start(t)
		near, far := s.Client(), s.Client()
		l := lock(t, session(t, far), "l")
		s.Cut(far)
		if _, err := near.Status(t.Context()); err != nil {
			t.Errorf("the other client: %v", err)
		}
		began := time.Now()
		time.AfterFunc(10*time.Second, func() { s.Mend(far) })
		if _, err := far.Status(t.Context()); err != nil || time.Since(began) < 10*time.Second {
			t.Errorf("answered after %v: %v", time.Since(began), err)
		}
		if !l.Held() {
			t.Errorf("after ten seconds without a network the lock is lost: %v", l.Err())
		}
		s.Cut()
		<-l.Context().Done()
		if !errors.Is(l.Err(), client.ErrExpired) {
			t.Errorf("cut off for good, the lock's error is %v", l.Err())
		}
	})
}

// TestCrash: a lock outlives its server, however long that is down.
func TestCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := dlmtest.Start(t)
		c := s.Client()
		l := lock(t, session(t, c), "l")
		if _, err := l.Append(t.Context(), "journal", []byte("before\n")); err != nil {
			t.Fatal(err)
		}
		s.Crash()
		time.Sleep(5 * time.Second)
		s.Restart()
		if _, err := l.Append(t.Context(), "journal", []byte("after\n")); err != nil {
			t.Fatal(err)
		}
		s.Restart()
		if text, err := c.ReadFile(t.Context(), "journal"); err != nil || string(text) != "before\nafter\n" {
			t.Errorf("the file is %q, %v", text, err)
		}
		if !l.Held() {
			t.Errorf("the lock is lost: %v", l.Err())
		}
		s.Crash() // and the test ends so
	})
}

// TestAddr is in real time, with a program that knows nothing but an address.
func TestAddr(t *testing.T) {
	s := dlmtest.Start(t)
	c, err := client.Dial(s.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l := lock(t, session(t, c, client.WithTTL(time.Hour)), "l")
	s.Crash()
	s.Restart()
	if ok, _, err := c.CheckToken(t.Context(), "l", l.Token()); err != nil || !ok {
		t.Errorf("after the restart the token is current: %v, %v", ok, err)
	}
	l = shortLease(t, c)
	s.Expire(l.Session())
	if !errors.Is(l.Err(), client.ErrExpired) {
		t.Errorf("the lock's error is %v", l.Err())
	}
	r, err := http.Get("http://" + s.Addr() + "/v1/status")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if r.StatusCode != http.StatusOK {
		t.Errorf("over HTTP: %v", r.Status)
	}
}

// shortLease returns a lock with a short TTL. The TTL doubles if the session expires before the grant.
func shortLease(t *testing.T, c *client.Client) *client.Lock {
	t.Helper()
	for ttl := time.Second; ; ttl *= 2 {
		var l *client.Lock
		s, err := c.OpenSession(t.Context(), client.WithTTL(ttl))
		if err == nil {
			l, err = s.Lock(t.Context(), "short")
		}
		if err == nil {
			return l
		}
		if !errors.Is(err, client.ErrExpired) || ttl > time.Minute {
			t.Fatal(err)
		}
	}
}

func TestDatesOfAHoldIncludeAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		_, err := session(t, server.Client(), client.WithTTL(time.Hour)).Lock(t.Context(), "job")
		must(t, err)
		began := time.Now()
		server.Crash()
		time.Sleep(70 * time.Second)
		server.Restart()
		l, err := server.Client().GetLock(t.Context(), "job")
		must(t, err)
		got := time.Duration(l.UnixMillis-l.GetHolders()[0].GetBeganUnixMillis()) * time.Millisecond
		if (got - time.Since(began)).Abs() > time.Second {
			t.Errorf("the hold began %v before the read, want %v", got, time.Since(began))
		}
	})
}
