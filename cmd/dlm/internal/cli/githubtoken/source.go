package githubtoken

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
)

const (
	// tick is how often a Source looks at the clock and the enclosing job's file. It is also the least
	// time between two requests.
	tick = time.Second
	// The pause after a failed request doubles up to maxPause.
	maxPause = 16 * time.Second
)

// Source has the newest token for an audience. From the first call of Await, it renews that token in the
// background, with one request at a time. It is safe for concurrent use.
type Source struct {
	audience string
	jobFile  string // the File of the enclosing `dlm lock`, or ""
	issuer   issuer
	start    sync.Once
	stop     chan struct{} // only tests close it; renewals otherwise last as long as the process

	mu      sync.Mutex
	newest  token
	failure error         // of the last request; nil if it has succeeded
	changed chan struct{} // closed and replaced whenever newest or failure is set
}

// New returns a source for the job that the environment describes. jobFile is the path of the [File]
// that an enclosing `dlm lock` keeps for the same audience, or "".
func New(audience, jobFile string) *Source {
	return &Source{
		audience: audience, jobFile: jobFile, issuer: issuerFromEnv(),
		stop: make(chan struct{}), changed: make(chan struct{}),
	}
}

// Name is the same for two sources if they have the same audience, and belong to the same GitHub job.
func (s *Source) Name() string { return s.audience + " " + s.issuer.url }

// Newest returns the newest token even if it has expired, because it still works for the sessions that
// have used it. It returns "" if there is none yet. It never waits for the issuer.
func (s *Source) Newest() string {
	s.followJobFile()
	newest, _, _ := s.state()
	return newest.text
}

// Await returns once the source has a token that has not expired. It waits through the issuer's
// temporary failures until ctx ends.
func (s *Source) Await(ctx context.Context) error {
	s.followJobFile()
	s.start.Do(func() { go s.renew() })
	for {
		newest, changed, err := s.state()
		if newest.valid() {
			return nil
		}
		if err != nil && !isTemporary(err) {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			if err == nil {
				err = failure(exit.Unreachable, "its issuer did not answer in time")
			}
			return err
		}
	}
}

// Offer gives the source a token of an earlier command, which it uses only until it has one of its own.
func (s *Source) Offer(text string) {
	c, ok := claimsOf(text)
	s.mu.Lock()
	defer s.mu.Unlock()
	if ok && s.newest.text == "" {
		s.newest = token{text, c.expiry()}
		s.announce()
	}
}

func (s *Source) state() (newest token, changed <-chan struct{}, failure error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.newest, s.changed, s.failure
}

// announce wakes the callers that wait for a change. The caller holds mu.
func (s *Source) announce() {
	close(s.changed)
	s.changed = make(chan struct{})
}

// renew asks the issuer whenever a token is due, unless the enclosing `dlm lock` does that.
func (s *Source) renew() {
	var due time.Time
	pause := tick
	for {
		if !s.followJobFile() && hasPassed(due) {
			fetched, err := s.issuer.fetch(s.audience)
			s.record(fetched, err)
			if err == nil {
				due, pause = time.Now().Add(time.Until(fetched.expires)/2), tick
			} else {
				due = time.Now().Add(pause/2 + rand.N(pause/2)) // jobs that failed together spread out
				pause = min(2*pause, maxPause)
			}
		}
		select {
		case <-time.After(tick):
		case <-s.stop:
			return
		}
	}
}

// record stores the result of a request. After a failure, the previous token stays.
func (s *Source) record(fetched token, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
	if err == nil {
		s.newest = fetched
	}
	s.announce()
}

// followJobFile takes the token in the enclosing job's file, if that lasts longer than the source's own.
// It reports whether the file has a token that has not expired.
func (s *Source) followJobFile() bool {
	if s.jobFile == "" {
		return false
	}
	kept := readFile(s.jobFile)
	s.mu.Lock()
	defer s.mu.Unlock()
	if kept.text != s.newest.text && kept.expires.After(s.newest.expires) {
		s.newest = kept
		s.announce()
	}
	return kept.valid()
}
