package main

import (
	"context"
	cryptorand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
)

// callTimeout is well below a third of the default TTL, which leaves time for retries.
const callTimeout = 3 * time.Second

// session numbers its requests, and keeps its lease.
type session struct {
	locks        dlmv1grpc.LocksClient
	id, instance uint64
	sequence     atomic.Uint64
	stopRenewing context.CancelFunc

	mu       sync.Mutex
	leaseEnd time.Time
}

func openSession(ctx context.Context, locks dlmv1grpc.LocksClient) (*session, error) {
	key := make([]byte, 16)
	cryptorand.Read(key)
	s := &session{locks: locks}
	opened, err := s.send(ctx, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}})
	if err != nil {
		return nil, err
	}
	s.id, s.instance = opened.GetSession(), opened.GetInstance()

	// An interrupted program still works under its lock for a while, so only close ends the renewals.
	renewing, stop := context.WithCancel(context.Background())
	s.stopRenewing = stop
	go s.renew(renewing, time.Duration(opened.GetTtlNanos())/3)
	return s, nil
}

// renew counts each interval from the previous first attempt, as the lease does.
func (s *session) renew(ctx context.Context, interval time.Duration) {
	next := time.Now().Add(interval)
	for sleep(ctx, time.Until(next)) {
		next = time.Now().Add(interval)
		_, err := s.call(ctx, &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
		if err != nil {
			return // the session has ended, and its lease runs out
		}
	}
}

// close ends the session. If no server answers, the session expires instead.
func (s *session) close() {
	s.stopRenewing()
	ctx, cancel := context.WithTimeout(context.Background(), 3*callTimeout)
	defer cancel()
	_, _ = s.call(ctx, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
}

// call sends a new request of the session.
func (s *session) call(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	r.Session, r.Instance, r.Sequence = s.id, s.instance, s.sequence.Add(1)
	return s.send(ctx, r)
}

// send repeats a request, unchanged, until it is decided. It takes effect only once.
func (s *session) send(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	firstSent := time.Now()
	backoff := 20 * time.Millisecond
	answer, err := s.attempt(ctx, r)
	for !isDecided(answer) {
		if !sleep(ctx, rand.N(backoff)) {
			return nil, fmt.Errorf("%w; the last attempt: %v", ctx.Err(), err)
		}
		backoff = min(2*backoff, time.Second)
		answer, err = s.attempt(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	s.extendLease(firstSent, answer)
	return answer, nil
}

// attempt returns no answer if the outcome is unknown. A server's refusal is a detail of the error.
func (s *session) attempt(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := s.locks.Call(ctx, r)
	for _, detail := range status.Convert(err).Details() {
		if refusal, ok := detail.(*dlmv1.Answer); ok {
			return refusal, err
		}
	}
	return answer, err
}

func isDecided(answer *dlmv1.Answer) bool {
	switch answer.GetReason() {
	case dlmv1.Reason_REASON_NOT_LEADER, dlmv1.Reason_REASON_UNAVAILABLE, dlmv1.Reason_REASON_OVERLOADED:
		return false
	}
	return answer != nil
}

// extendLease counts from the first attempt, which may be the one that took effect. It leaves out an
// eighth, which covers NTP's corrections and the default drift-ppm.
func (s *session) extendLease(firstSent time.Time, answer *dlmv1.Answer) {
	if answer.GetSessionDeadline() <= answer.GetStamp() {
		return
	}
	lease := time.Duration(answer.GetSessionDeadline() - answer.GetStamp())
	end := firstSent.Add(lease - lease/8)
	s.mu.Lock()
	defer s.mu.Unlock()
	if end.After(s.leaseEnd) {
		s.leaseEnd = end
	}
}

// isAlive reports whether the lease lasts. Go's clock stops while the machine is suspended, so a
// client for laptops needs CLOCK_BOOTTIME.
func (s *session) isAlive() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.leaseEnd)
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
