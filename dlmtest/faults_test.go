package dlmtest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

func holding(t *testing.T, server *dlmtest.Server, opts ...client.LockOption) (*client.Session, *client.Lock) {
	t.Helper()
	s, err := server.Client().OpenSession(t.Context(), client.WithTTL(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Lock(t.Context(), "x", opts...)
	if err != nil {
		t.Fatal(err)
	}
	return s, l
}

func reaches(t *testing.T, c *client.Client) bool {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := c.Status(ctx)
	return err == nil
}

func TestHoldersKnowWhenRevokeReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		for round := range 10 {
			_, a := holding(t, server, client.Shared())
			_, b := holding(t, server, client.Shared())
			if round == 0 {
				server.Restart() // the holders have yet to reconnect
			}
			server.Revoke("x", "test")
			for _, l := range []*client.Lock{a, b} {
				if l.Held() || !errors.Is(l.Err(), client.ErrRevoked) || l.Context().Err() == nil {
					t.Fatalf("round %d: held %v, error %v", round, l.Held(), l.Err())
				}
			}
		}
		s, l := holding(t, server)
		server.Cut(s.Client())
		if server.Revoke("x", "test"); !l.Held() {
			t.Errorf("Revoke waited for a partitioned holder: %v", l.Err())
		}
	})
}

func TestCutOfAllLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		s, _ := holding(t, server)
		server.Cut()
		late := server.Client()
		if reaches(t, late) {
			t.Error("a new client reaches the server")
		}
		if server.Expire(s); reaches(t, s.Client()) {
			t.Error("Expire healed the partition")
		}
		if server.Mend(); !reaches(t, late) || !reaches(t, s.Client()) || !reaches(t, server.Client()) {
			t.Error("a client is still partitioned after Mend")
		}
	})
}

func TestExpireWhileDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		s, l := holding(t, server)
		server.Crash()
		if server.Expire(s); !errors.Is(l.Err(), client.ErrExpired) {
			t.Errorf("the lock's error is %v", l.Err())
		}
		server.Restart()
		holding(t, server)
	})
}

func TestObserverIsToldWhenCutOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 9 * time.Second
		server := dlmtest.Start(t)
		_, l := holding(t, server)
		c, ended := server.Client(), make(chan error, 1)
		var seen []uint64
		go func() {
			for leader, err := range c.ObserveWithin(t.Context(), "x", limit) {
				if err != nil {
					ended <- err
					return
				}
				seen = append(seen, leader.Token)
			}
		}()
		time.Sleep(10 * limit)
		server.Restart()
		time.Sleep(10 * limit)
		if len(ended) > 0 {
			t.Fatalf("a quiet election and a restart ended it: %v", <-ended)
		}
		server.Cut(c)
		cut := time.Now()
		if err := <-ended; !errors.Is(err, client.ErrUnavailable) || time.Since(cut) > limit {
			t.Errorf("%v after the partition: %v", time.Since(cut), err)
		}
		if len(seen) != 1 || seen[0] != l.Token() {
			t.Errorf("it saw the tokens %v, want only %d", seen, l.Token())
		}
		server.Mend(c)
		for _, invalid := range []bool{false, true} {
			within := limit
			if invalid {
				within = 0
			}
			for leader, err := range c.ObserveWithin(t.Context(), "x", within) {
				if invalid != errors.Is(err, client.ErrInvalid) || invalid == (leader.Token == l.Token()) {
					t.Errorf("observing again with the limit %v: %+v, %v", within, leader, err)
				}
				break
			}
		}
	})
}
