package web

import (
	"context"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
)

// numbers numbers the requests of sessions. What it knows may be forgotten at any time, and is with the process: the lock table says which
// number comes next.
//
// It has to be forgotten when another member of the group leads, for that gives out numbers too. Otherwise a renewal could get the number of
// an earlier one, and the earlier one's answer, and would renew nothing although it says so.
//
// The server's own requests have odd numbers, and callers are offered even ones. So no leader uses up a
// number that an earlier leader has offered, and a number in a lock's queue shows who can repeat it.
// The one exception is a request that moves the window (see sendNext).
type numbers struct {
	mu      sync.Mutex
	epoch   uint64                // counts the calls of Forget
	of      map[uint64]*numbering // by session
	sweepAt int                   // how many make it worth to look for old ones
}

// Forget discards the cached sequence numbers and the mailboxes. Call it when this server loses
// leadership, before it can lead again.
func (h *Handler) Forget() {
	h.mailboxes.endAll()
	h.numbers.mu.Lock()
	defer h.numbers.mu.Unlock()
	h.numbers.epoch++
	clear(h.numbers.of)
}

// currentEpoch returns a number that changes whenever this server loses leadership.
func (t *numbers) currentEpoch() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.epoch
}

type numbering struct {
	last   uint64
	logged uint64 // the highest number that the lock table is known to have seen
	unsent uint64 // the number offered last, until a request brings it back
	window uint64 // of the session
	used   time.Duration

	logging chan struct{} // holds a value while a keep-alive for an offer is in flight
}

const (
	numberingAge = 10 * time.Minute
	fewNumbered  = 1024
)

func isInternal(n uint64) bool { return n%2 == 1 }

// next is a number that no request of the session had. books is how many answers the lock table keeps for it.
func (t *numbers) next(ctx context.Context, h *Handler, s session) (n, books uint64, err error) {
	return t.draw(ctx, h, s, true)
}

// offer returns a number for a later request of the caller. If a later leader could offer it again, a
// keep-alive first takes the lock table past it. If that is refused, as on a full disk, it is offered anyway:
// the request has taken effect, and after any error but 503 its caller would send it under a new number.
func (t *numbers) offer(ctx context.Context, h *Handler, s session) (uint64, error) {
	epoch := t.currentEpoch()
	n, _, err := t.draw(ctx, h, s, false)
	if err != nil || !t.needsKeepAlive(s, n) {
		return n, err
	}
	err = t.logPast(ctx, h, s, n)
	switch {
	case isUnavailable(err):
		return 0, err
	case t.currentEpoch() != epoch: // the keep-alive may have had a lower number
		return 0, leadershipLost()
	}
	return n, nil
}

// logPast takes the lock table far enough that a later leader skips n. A session has one such keep-alive
// in flight at a time. If the next one succeeds, it serves all offers that have waited for it.
func (t *numbers) logPast(ctx context.Context, h *Handler, s session, n uint64) error {
	t.mu.Lock()
	x := t.of[s.id]
	t.mu.Unlock()
	if x == nil {
		return leadershipLost()
	}
	select {
	case x.logging <- struct{}{}:
		defer func() { <-x.logging }()
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
	if !t.needsKeepAlive(s, n) {
		return nil
	}
	_, _, err := h.renew(ctx, s)
	return err
}

// isUnavailable reports whether err tells the caller to repeat its request under the same number.
func isUnavailable(err error) bool {
	return err != nil && failureOf(err).status == http.StatusServiceUnavailable
}

func leadershipLost() error {
	return &failure{status: http.StatusServiceUnavailable, Reason: "not_leader", Message: "this server is no longer the leader"}
}

// minGuardedWindow is the smallest window in which ask skips a caller's next number. In a smaller one,
// every offer would need a keep-alive, which would soon discard the results that callers may repeat.
const minGuardedWindow = 32

// needsKeepAlive reports whether n is beyond the numbers that a later leader is certain to skip.
func (t *numbers) needsKeepAlive(s session, n uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.of[s.id]
	return x == nil || x.window >= minGuardedWindow && n > x.logged+skipOf(x.window)
}

// noteLogged records that the lock table has seen a request with the number n.
func (t *numbers) noteLogged(s session, n uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if x := t.of[s.id]; x != nil {
		x.logged, x.last = max(x.logged, n), max(x.last, n)
	}
}

func (t *numbers) draw(ctx context.Context, h *Handler, s session, internal bool) (n, books uint64, err error) {
	for {
		if n, books, ok := t.take(s, h.Clock(), internal); ok {
			return n, books, nil
		}
		if _, err := t.ask(ctx, h, s); err != nil {
			return 0, 0, err
		}
	}
}

func (t *numbers) take(s session, now time.Duration, internal bool) (n, books uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.of[s.id]
	if x == nil {
		return 0, 0, false
	}
	if x.last++; isInternal(x.last) != internal {
		x.last++
	}
	if !internal {
		x.unsent = x.last
	}
	x.used = now
	return x.last, x.window / 2, true
}

// redeem notes that a caller has sent n. It returns true only if no request had that number before.
func (t *numbers) redeem(s session, n uint64) (first bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x := t.of[s.id]
	if x == nil || x.unsent != n {
		return false
	}
	x.unsent = 0
	return true
}

// ask fetches a session's next number from the lock table, by attaching with its current key.
func (t *numbers) ask(ctx context.Context, h *Handler, s session) (next uint64, err error) {
	epoch := t.currentEpoch()
	attach := &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: s.key[:]}}
	a, err := h.Calls.Call(ctx, &dlmv1.Request{Session: s.id, Op: attach})
	if err != nil {
		// A revoked session refuses the attach, but still needs a number to be closed with.
		if a = answerOf(err); a.GetNextSequence() == 0 {
			return 0, err
		}
	}
	// An earlier leader or process may have offered numbers that the lock table has not seen yet.
	recorded := t.record(s, a, skipOf(a.GetLimit()), epoch, h.Clock())
	if !recorded {
		return 0, leadershipLost()
	}
	return a.GetNextSequence(), nil
}

// maxSkipped bounds the numbers that ask skips.
const maxSkipped = 32

func skipOf(window uint64) uint64 { return min(maxSkipped, window/16) }

// record caches a session's numbering from the answer to an Open or an Attach. Numbering continues
// skip numbers after the answer's next sequence number. It never goes back, because a number that
// this server gave out may not have reached the lock table yet.
//
// epoch is currentEpoch from before the request was sent. If it has changed, another leader may have
// given out numbers since the answer, so record caches nothing and returns false.
//
// The answer belongs to the lock table, and must not be modified.
func (t *numbers) record(s session, a *dlmv1.Answer, skip, epoch uint64, now time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if epoch != t.epoch {
		return false
	}
	if t.of == nil {
		t.of, t.sweepAt = map[uint64]*numbering{}, fewNumbered
	}
	x := t.of[s.id]
	if x == nil {
		t.sweep(now)
		x = &numbering{logging: make(chan struct{}, 1)}
		t.of[s.id] = x
	}
	x.last = max(x.last, a.GetNextSequence()-1+skip)
	x.logged = max(x.logged, a.GetNextSequence()-1)
	x.window, x.used = a.GetLimit(), now
	return true
}

func (t *numbers) sweep(now time.Duration) {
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

// window returns the size of a session's window, or 0 if it is not known.
func (t *numbers) window(s session) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if x := t.of[s.id]; x != nil {
		return x.window
	}
	return 0
}
