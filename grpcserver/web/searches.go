package web

import (
	"context"
	"fmt"
	"sync"
	"time"
)

const (
	// searchInterval is how long the result of a deadlock search is reused.
	searchInterval = 3 * time.Second
	// searchPatience is how long a request waits to start its own search. After that it takes an earlier
	// result that is at most searchLifetime old, or none.
	searchPatience = time.Second
	searchLifetime = 15 * time.Second
	// After a search, the next one waits restFactor times as long as it took, so searches use at most a
	// tenth of the time. maxRest caps that pause, for a search that was slow because the cluster did not
	// answer.
	restFactor = 9
	maxRest    = 2 * time.Second
)

// sharedSearches bounds the work of deadlock searches, however many browsers show the web page. A result
// is a function of the readable locks, so callers share it if they may read exactly the same names. One
// search runs at a time, and only within a request.
type sharedSearches struct {
	turn    chan struct{} // a semaphore, held during a search and the pause after it
	results sync.Map      // of *datedSearch, by the readable names
}

type datedSearch struct {
	found *deadlockSearch
	at    time.Time
}

func newSharedSearches() *sharedSearches { return &sharedSearches{turn: make(chan struct{}, 1)} }

// get returns a result that the caller must not change, or nil. search returns nil if it fails.
func (s *sharedSearches) get(ctx context.Context, readable []string, search func() *deadlockSearch) *deadlockSearch {
	key := fmt.Sprintf("%q", readable)
	if found := s.within(searchInterval, key); found != nil {
		return found
	}
	select {
	case s.turn <- struct{}{}:
		s.useTurn(key, search)
	case <-time.After(searchPatience):
	case <-ctx.Done():
	}
	return s.within(searchLifetime, key)
}

func (s *sharedSearches) useTurn(key string, search func() *deadlockSearch) {
	began := time.Now()
	defer func() {
		rest := min(restFactor*time.Since(began), maxRest)
		time.AfterFunc(rest, func() { <-s.turn })
	}()
	if s.within(searchInterval, key) != nil {
		return // another caller has searched meanwhile
	}
	if found := search(); found != nil {
		result := &datedSearch{found, time.Now()}
		s.results.Store(key, result)
		time.AfterFunc(searchLifetime, func() { s.results.CompareAndDelete(key, result) })
	}
}

// within returns the result for a key if it is younger than age, or else nil.
func (s *sharedSearches) within(age time.Duration, key string) *deadlockSearch {
	stored, _ := s.results.Load(key)
	if result, ok := stored.(*datedSearch); ok && time.Since(result.at) < age {
		return result.found
	}
	return nil
}
