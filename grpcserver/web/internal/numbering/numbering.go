// Package numbering assigns the sequence numbers of HTTP sessions: it sends the server's own requests
// under new numbers, and offers callers numbers for the requests that they may repeat.
//
// Its state is a cache, which may be forgotten at any time: the lock table says which number comes next.
// It must be forgotten when another member leads, because that member gives out numbers too. Otherwise a
// renewal could get the number and the answer of an earlier one, and would renew nothing.
//
// The server's own requests have odd numbers, and callers are offered even ones. So no leader uses up a
// number that an earlier leader has offered, and a number in a lock's queue shows who can repeat it. The
// one exception is a keep-alive that only moves the session's window forward (see advance in send.go).
package numbering

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
)

// Session identifies a session to the lock table.
type Session struct {
	ID, Instance uint64
	Key          [16]byte
}

// Options are the dependencies of [Numbers]. All are required.
type Options struct {
	// Call sends a request to the lock table. An answer that is not OK is an error.
	Call  func(context.Context, *dlmv1.Request) (*dlmv1.Answer, error)
	Clock func() time.Duration
	// AnswerOf returns the answer that a call has failed with, or nil.
	AnswerOf func(error) *dlmv1.Answer
	// Undecided reports whether an error tells the caller to repeat its request under the same number.
	Undecided func(error) bool
	// NotLeader is the error for work that a change of leader has interrupted. It must be Undecided.
	NotLeader error
}

// Numbers numbers the requests of sessions. It is safe for concurrent use.
type Numbers struct {
	Options
	mu      sync.Mutex
	epoch   uint64              // counts the calls of Forget
	of      map[uint64]*counter // by session
	sweepAt int                 // size of the map at which old entries are removed
}

// New returns Numbers that know no session yet.
func New(o Options) *Numbers {
	return &Numbers{Options: o, of: map[uint64]*counter{}, sweepAt: fewNumbered}
}

// Forget discards all cached numbers. Call it when this server loses leadership, before it can lead again.
func (t *Numbers) Forget() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.epoch++
	clear(t.of)
}

// Opened starts a session's numbering from the answer to its Open. epoch is the result of Epoch from
// before the Open was sent.
func (t *Numbers) Opened(s Session, a *dlmv1.Answer, epoch uint64, now time.Duration) {
	t.record(s, a, 0, epoch, now)
}

// because reports whether a call has failed for one of these reasons.
func (t *Numbers) because(err error, reasons ...dlmv1.Reason) bool {
	return err != nil && slices.Contains(reasons, t.AnswerOf(err).GetReason())
}

// Epoch returns a number that changes whenever this server loses leadership.
func (t *Numbers) Epoch() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.epoch
}

// counter is the numbering of one session.
type counter struct {
	last    uint64
	logged  uint64 // the highest number that the lock table is known to have seen
	settled uint64 // the highest number that is known to have its final result, or 0
	unsent  uint64 // the number offered last, until a caller uses it
	window  uint64 // the size of the session's window
	started bool   // an Open or an Attach has told where the numbers continue
	used    time.Duration

	logging chan struct{} // holds a value while the request of logPast is in flight
}

const (
	numberingAge = 10 * time.Minute
	fewNumbered  = 1024
)

// IsInternal reports whether n is a number for the server's own requests.
func IsInternal(n uint64) bool { return n%2 == 1 }

// next returns a new sequence number for the session. keptAnswers is how many answers the lock table keeps
// for the session.
func (t *Numbers) next(ctx context.Context, s Session) (n, keptAnswers uint64, err error) {
	return t.draw(ctx, s, true)
}

// Offer returns a sequence number for a later request of the caller. A later leader must not offer the
// same number again, so if necessary Offer first logs a request with a higher one. If that request is
// refused, as on a full disk, Offer returns the number anyway. The caller's current request has already
// taken effect, and after any error but 503 the caller would repeat it under a new number.
func (t *Numbers) Offer(ctx context.Context, s Session) (uint64, error) {
	epoch := t.Epoch()
	n, _, err := t.draw(ctx, s, false)
	if err != nil || !t.needsLogging(s, n) {
		return n, err
	}
	err = t.logPast(ctx, s, n)
	switch {
	case t.Undecided(err):
		return 0, err
	case t.Epoch() != epoch: // logPast may have used a number below n
		return 0, t.NotLeader
	}
	return n, nil
}

// logPast logs a request without effect under a new number, so that a later leader starts above n. A
// session has one such request in flight at a time. Calls that have waited for it send nothing if it has
// also covered their numbers.
func (t *Numbers) logPast(ctx context.Context, s Session, n uint64) error {
	t.mu.Lock()
	x := t.of[s.ID]
	t.mu.Unlock()
	if x == nil {
		return t.NotLeader
	}
	select {
	case x.logging <- struct{}{}:
		defer func() { <-x.logging }()
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
	if !t.needsLogging(s, n) {
		return nil
	}
	// Use sendNext, because Send would retry after TOO_OLD, which already shows that the lock table is
	// past the number.
	_, _, err := t.sendNext(ctx, s, t.emptyRequest(x))
	if t.because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED) { // the other request may never reach the log
		_, _, err = t.Renew(ctx, s)
	}
	return err
}

// emptyRequest returns a request whose only purpose is to get its sequence number into the log. It
// prefers to cancel a request that already has its result, which has no effect and joins the next batch.
// A keep-alive is slower, because the leader delays it so that many sessions share an entry. Neither is
// refused because of quotas, overload or a nearly full disk.
func (t *Numbers) emptyRequest(x *counter) *dlmv1.Request {
	t.mu.Lock()
	defer t.mu.Unlock()
	if x.settled == 0 { // any other number may belong to an acquire that waits
		return keepAliveRequest()
	}
	return &dlmv1.Request{Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: x.settled}}}
}

// minGuardedWindow is the smallest session window for which Offer guards against a later leader's
// offering the same number. In a smaller window, a new leader skips too few numbers (skipOf), so every
// offer would need a logged request. Those requests would soon push out the results that callers may
// still ask for again.
const minGuardedWindow = 32

// needsLogging reports whether n is beyond the numbers that a later leader is certain to skip.
func (t *Numbers) needsLogging(s Session, n uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.of[s.ID]
	return x == nil || !x.started || x.window >= minGuardedWindow && n > x.logged+skipOf(x.window)
}

// noteSettled records that the lock table has given the request with the number n its final result.
func (t *Numbers) noteSettled(s Session, n uint64, now time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.counterOf(s, now)
	x.settled, x.logged, x.last = max(x.settled, n), max(x.logged, n), max(x.last, n)
}

// counterOf returns a session's counter, and adds it if there is none. The caller holds t.mu.
func (t *Numbers) counterOf(s Session, now time.Duration) *counter {
	x := t.of[s.ID]
	if x == nil {
		t.sweep(now)
		x = &counter{used: now, logging: make(chan struct{}, 1)}
		t.of[s.ID] = x
	}
	return x
}

// draw returns a new number: an odd one if internal is set, and otherwise an even one. It asks the lock
// table first if the session is not cached.
func (t *Numbers) draw(ctx context.Context, s Session, internal bool) (n, keptAnswers uint64, err error) {
	for {
		if n, keptAnswers, ok := t.take(s, t.Clock(), internal); ok {
			return n, keptAnswers, nil
		}
		if _, err := t.ask(ctx, s); err != nil {
			return 0, 0, err
		}
	}
}

func (t *Numbers) take(s Session, now time.Duration, internal bool) (n, keptAnswers uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.of[s.ID]
	if x == nil || !x.started {
		return 0, 0, false
	}
	if x.last++; IsInternal(x.last) != internal {
		x.last++
	}
	if !internal {
		x.unsent = x.last
	}
	x.used = now
	return x.last, x.window / 2, true
}

// Redeem notes that a caller has sent n. It returns true only if no request had that number before.
func (t *Numbers) Redeem(s Session, n uint64) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.of[s.ID]
	if x == nil || x.unsent != n {
		return false
	}
	x.unsent = 0
	return true
}

// ask fetches a session's next number from the lock table, by attaching with its current key.
func (t *Numbers) ask(ctx context.Context, s Session) (next uint64, err error) {
	epoch := t.Epoch()
	attach := &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: s.Key[:]}}
	a, err := t.Call(ctx, &dlmv1.Request{Session: s.ID, Op: attach})
	if err != nil {
		// A revoked session refuses the attach, but still needs a number to be closed with.
		if a = t.AnswerOf(err); a.GetNextSequence() == 0 {
			return 0, err
		}
	}
	// An earlier leader or process may have offered numbers that the lock table has not seen yet.
	recorded := t.record(s, a, skipOf(a.GetLimit()), epoch, t.Clock())
	if !recorded {
		return 0, t.NotLeader
	}
	return a.GetNextSequence(), nil
}

// maxSkipped bounds the numbers that ask skips.
const maxSkipped = 32

// skipOf returns how many numbers a new leader skips, in case an earlier leader has offered them.
func skipOf(window uint64) uint64 { return min(maxSkipped, window/16) }

// record caches a session's numbering from the answer to an Open or an Attach. Numbering continues at
// the answer's next sequence number plus skip. It never goes back, because a number that this server
// gave out may not have reached the lock table yet.
//
// epoch is the result of Epoch from before the request was sent. If it has changed, another leader may
// have given out numbers since the answer, so record caches nothing and returns false.
//
// The answer belongs to the lock table, and must not be modified.
func (t *Numbers) record(s Session, a *dlmv1.Answer, skip, epoch uint64, now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch != t.epoch {
		return false
	}
	x := t.counterOf(s, now)
	x.started = true
	x.last = max(x.last, a.GetNextSequence()-1+skip)
	x.logged = max(x.logged, a.GetNextSequence()-1)
	x.window, x.used = a.GetLimit(), now
	return true
}

func (t *Numbers) sweep(now time.Duration) {
	if len(t.of) < t.sweepAt {
		return
	}
	for id, x := range t.of {
		if now-x.used > numberingAge {
			delete(t.of, id)
		}
	}
	t.sweepAt = max(fewNumbered, 2*len(t.of))
}

// Window returns the size of a session's window, or 0 if it is not known.
func (t *Numbers) Window(s Session) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if x := t.of[s.ID]; x != nil {
		return x.window
	}
	return 0
}
