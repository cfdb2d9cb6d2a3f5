package oidc

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"dlm/grpcserver/internal/ratelog"
)

// This file keeps each issuer's keys current. A token (a JWT) with an unknown key may be forged, or its
// key may be newer than the last fetch. To tell which, the server records the token's issuer and key ID
// as a question, which the next fetch answers.

const (
	// refreshEvery bounds how long a retired key is trusted while its issuer can be reached.
	refreshEvery = 5 * time.Minute
	// fetchPause is the least time between the fetches that tokens can cause.
	fetchPause = 10 * time.Second
	// firstRetry doubles after each failed fetch, up to fetchPause.
	firstRetry = time.Second
	// maxQuestions bounds each list of questions, because any client can add to it with forged tokens.
	maxQuestions = 64
)

// keySet is the result of one fetch. It does not change once it is published.
type keySet struct {
	issuer   string // as in the claim iss
	keys     []key
	unusable []unusableKey
	// asked has the questions that were recorded before the fetch began, newest first. If the set lacks
	// a key that was asked for, the issuer does not publish that key. Anybody can add to this list, so
	// it decides only whether a refusal is temporary.
	asked []question
}

// question asks whether an issuer has a key. It holds a token's "iss" claim and key ID.
type question struct{ issuer, keyID string }

// keySource keeps one issuer's keys current.
type keySource struct {
	Issuer
	audiences []string
	transport http.RoundTripper

	set               atomic.Pointer[keySet] // nil until the first fetch has succeeded
	wake              chan struct{}
	fetches, failures atomic.Uint64

	mu    sync.Mutex
	asked []question // for the next keySet
}

func newKeySource(i Issuer, config Config) *keySource {
	s := &keySource{Issuer: i, audiences: config.audiencesOf(i), transport: config.Transport, wake: make(chan struct{}, 1)}
	if s.transport == nil {
		s.transport = i.newTransport()
	}
	return s
}

// mayHaveIssued reports whether a token with this "iss" claim can be the issuer's.
func (s *keySource) mayHaveIssued(set *keySet, issuer string) bool {
	if set != nil {
		return set.issuer == issuer
	}
	return s.isAPIServer() || sameURL(s.URL, issuer)
}

// acceptsAny reports whether one of a token's audiences is the issuer's.
func (s *keySource) acceptsAny(audiences []string) bool {
	return slices.ContainsFunc(audiences, func(a string) bool { return slices.Contains(s.audiences, a) })
}

// requestFetch asks run to fetch the keys soon. It does not block.
func (s *keySource) requestFetch() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

func (s *keySource) note(q question) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = remember(s.asked, q, maxQuestions)
}

// remember returns the list with the item added at the front, unless it is there already, and cut to
// limit items. It does not change the given list.
func remember[T comparable](list []T, item T, limit int) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append([]T{item}, list[:min(len(list), limit-1)]...)
}

// run fetches the keys until ctx ends. While fetches fail, the last keys stay in use.
func (s *keySource) run(ctx context.Context, v *Verifier) {
	warnings := ratelog.Limiter{Burst: 1, Every: time.Minute}
	for requested := false; ctx.Err() == nil; {
		for pause := firstRetry; ; pause = min(2*pause, fetchPause) {
			err := s.refresh(ctx, v)
			if err == nil || ctx.Err() != nil {
				break
			}
			s.failures.Add(1)
			warnings.Warn(v.config.Log, "cannot fetch an OIDC issuer's keys; sessions keep their locks, "+
				"but tokens with unknown keys cannot start new work", "issuer", s.Name, "error", err)
			sleep(ctx, pause, nil)
		}
		if requested {
			sleep(ctx, fetchPause, nil)
		}
		requested = sleep(ctx, refreshEvery-fetchPause, s.wake)
	}
}

func (s *keySource) refresh(ctx context.Context, v *Verifier) error {
	select {
	case <-s.wake: // this fetch satisfies the pending request
	default:
	}
	s.mu.Lock()
	asked := s.asked
	s.mu.Unlock()
	set, err := s.fetchKeys(ctx, s.transport)
	if err != nil {
		return err
	}
	set.asked = asked
	for _, k := range set.keys {
		s.note(question{set.issuer, k.KeyID})
	}
	before := s.set.Swap(set)
	v.generation.Add(1)
	s.fetches.Add(1)
	sameKey := func(a, b key) bool { return a.thumbprint == b.thumbprint }
	if before == nil || before.issuer != set.issuer || !slices.EqualFunc(before.keys, set.keys, sameKey) {
		v.config.Log.Info("fetched an OIDC issuer's keys", "issuer", s.Name, "iss", set.issuer, "usable_keys", len(set.keys))
	}
	for _, k := range set.unusable {
		if before == nil || !slices.Contains(before.unusable, k) {
			v.config.Log.Warn("cannot use a key of an OIDC issuer; the tokens that it signs are refused",
				"issuer", s.Name, "kid", k.id, "reason", k.reason)
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) (woken bool) {
	select {
	case <-wake:
		return true
	case <-time.After(d):
	case <-ctx.Done():
	}
	return false
}
