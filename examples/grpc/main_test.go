package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/client"
	"dlm/dlmtest"
)

// The example waits behind another holder, keeps its place through a crash, and releases the lock.
func TestWaitsThroughACrash(t *testing.T) {
	ctx, server := t.Context(), dlmtest.Start(t)
	other := server.Client(client.WithSession(client.WithTTL(time.Hour)))
	first, err := other.Lock(ctx, "reports")
	if err != nil {
		t.Fatal(err)
	}
	var token uint64
	ended := make(chan error, 1)
	go func() {
		ended <- withLock(ctx, "dns:///"+server.Addr(), "reports", func(granted uint64, held func() bool) error {
			token = granted
			return work(granted, held)
		})
	}()
	for waiters := 0; waiters == 0; time.Sleep(time.Millisecond) {
		info, err := other.GetLock(ctx, "reports")
		if err != nil || len(ended) > 0 {
			t.Fatalf("the example does not wait: %v", err)
		}
		waiters = len(info.Waiters)
	}

	server.Crash()
	server.Restart()
	if err := first.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if token <= first.Token() {
		t.Errorf("token %d follows %d", token, first.Token())
	}
	if _, err := other.TryLock(ctx, "reports"); err != nil {
		t.Errorf("the lock is not free: %v", err)
	}
}

// slowLocks grants a lease of 30 s with every answer. Its second answer comes after an outage.
type slowLocks struct {
	dlmv1grpc.LocksClient
	calls int
}

func (l *slowLocks) Call(context.Context, *dlmv1.Request, ...grpc.CallOption) (*dlmv1.Answer, error) {
	l.calls++
	if l.calls == 2 {
		time.Sleep(time.Minute)
	}
	return &dlmv1.Answer{TtlNanos: 30e9, SessionDeadline: 30e9}, nil
}

func TestRenewsAtOnceAfterAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := openSession(t.Context(), &slowLocks{})
		if err != nil {
			t.Fatal(err)
		}
		defer s.close()
		time.Sleep(69 * time.Second)
		if s.isAlive() {
			t.Error("the lease outlasts the outage")
		}
		for range 100 {
			time.Sleep(2 * time.Second)
			if !s.isAlive() {
				t.Fatal("the session is not renewed")
			}
		}
	})
}

func TestLeaseCountsFromTheFirstAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, firstSent := &session{}, time.Now()
		time.Sleep(6 * time.Second)
		s.extendLease(firstSent, &dlmv1.Answer{Stamp: 1e9, SessionDeadline: 9e9})
		if !s.isAlive() {
			t.Error("a lease of 8 s has ended after 6 s")
		}
		time.Sleep(time.Second)
		if s.isAlive() {
			t.Error("a lease of 8 s has no margin")
		}
	})
}
