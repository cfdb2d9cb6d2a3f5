package client_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/grpcserver"
)

// A duration without a unit means nanoseconds, and is rejected as a mistake.
func TestForgottenUnits(t *testing.T) {
	l := listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, l, grpcserver.Options{})
	c := dial(t, l.Addr().String())
	s, err := c.OpenSession(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	held, err := s.Lock(minute(t), "held")
	if err != nil {
		t.Fatal(err)
	}
	lock := func(o client.LockOption) error {
		l, err := s.Lock(minute(t), "free", o)
		if err == nil {
			_ = l.Unlock(minute(t))
		}
		return err
	}
	open := func(o client.SessionOption) error {
		s, err := c.OpenSession(minute(t), o)
		if err == nil {
			_ = s.Close(minute(t))
		}
		return err
	}
	connect := func(o client.Option) error {
		c, err := client.Dial(l.Addr().String(), o)
		if err == nil {
			c.Close()
		}
		return err
	}
	for name, with := range map[string]func(d time.Duration) error{
		"HoldLimit":             func(d time.Duration) error { return lock(client.HoldLimit(d)) },
		"LockDelay":             func(d time.Duration) error { return lock(client.LockDelay(d)) },
		"Wait":                  func(d time.Duration) error { return lock(client.Wait(d)) },
		"WithTTL":               func(d time.Duration) error { return open(client.WithTTL(d)) },
		"Renew":                 func(d time.Duration) error { return held.Renew(minute(t), d) },
		"WithAttemptTimeout":    func(d time.Duration) error { return connect(client.WithAttemptTimeout(d)) },
		"WithBackoff, shortest": func(d time.Duration) error { return connect(client.WithBackoff(d, time.Hour)) },
		"WithBackoff, longest":  func(d time.Duration) error { return connect(client.WithBackoff(time.Millisecond, d)) },
		"Backup":                func(d time.Duration) error { return c.Backup(minute(t), io.Discard, d) },
	} {
		for _, d := range []time.Duration{-1, 30, 60_000} {
			if name == "Wait" && d > 1000 {
				if err := with(d); err != nil { // what is left until a deadline
					t.Errorf("Wait(%d): %v", int64(d), err)
				}
				continue
			}
			if err := with(d); !errors.Is(err, client.ErrInvalid) || d > 0 && !strings.Contains(err.Error(), "*time.Second") {
				t.Errorf("%s(%d): %v, want an error that names the unit", name, int64(d), err)
			}
		}
		if err := with(time.Minute); err != nil {
			t.Errorf("%s(1m): %v", name, err)
		}
	}
}
