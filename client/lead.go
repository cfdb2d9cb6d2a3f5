package client

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"sync/atomic"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/internal/slew"
)

// ErrLeadEnds is the cause of the context that Lead gives to its function, when the lease is about to end: the lead is not lost yet.
var ErrLeadEnds = fmt.Errorf("client: no renewal gets through, the lead is about to end")

// mostNotice is the longest that Lead keeps of a lease for its function to stop in.
const mostNotice = 10 * time.Second

// Lead campaigns for name, and runs f once this session leads. The context of f ends while there is still time to stop: when a quarter of the
// TTL (or of HoldLimit, if that is shorter; at most 10 s) is left of the lease, because no renewal got through; at once when an operator revokes the lead; and when ctx ends. Return from f to resign.
// Lead returns f's error. If f went on for longer than it led, the error wraps ErrLost too.
//
// Value says what observers see of this leader, Lock.SetValue changes it, and Lock.HandOver resigns in favour of another campaigner. To
// campaign again after a loss, call Lead again, with a new session if the old one is gone.
func (s *Session) Lead(ctx context.Context, name string, f func(ctx context.Context, l *Lock) error, opts ...LockOption) error {
	a, _, err := newAcquire(name, opts)
	if err != nil {
		return err
	}
	lease := s.TTL()
	if limit := time.Duration(a.GetHoldLimitNanos()); limit > 0 {
		lease = min(lease, limit)
	}
	return s.Do(ctx, name, func(ctx context.Context, l *Lock) error {
		unguard := l.guard()
		if unguard == nil {
			return nil // lost before f could start; Do reports why
		}
		defer unguard()
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		go l.giveNotice(ctx, min(lease/4, mostNotice), cancel)
		return f(ctx, l)
	}, opts...)
}

// guard keeps the library from acknowledging a revocation of the lock until end is called. It
// returns nil if the lock is already lost.
func (lk *Lock) guard() (end func()) {
	var unguard func(now time.Duration)
	lk.s.c.ask(func(l *loop, _ time.Duration) {
		if !lk.over.Load() {
			unguard = l.engine.Guard(lk.s.id, lk.Token())
		}
	})
	if unguard == nil {
		lk.s.c.ask(func(*loop, time.Duration) {}) // the turn that found the loss has recorded its cause by now
		return nil
	}
	return func() { lk.s.c.ask(func(_ *loop, now time.Duration) { unguard(now) }) }
}

// giveNotice ends a context so long before the lock is lost.
func (lk *Lock) giveNotice(ctx context.Context, notice time.Duration, end context.CancelCauseFunc) {
	for {
		left := time.Duration(0)
		lk.s.c.ask(func(l *loop, now time.Duration) {
			if until, held := l.engine.LeaseEnd(lk.s.id, lk.name, lk.Token()); held && !lk.s.over {
				left = until - now
			}
		})
		if left <= notice {
			end(cmp.Or(lk.Err(), ErrLeadEnds)) // the lock may be over, and ctx not know it yet
			return
		}
		timer := time.NewTimer(min(slew.Nap(left-notice), lookAgain)) // timers stand still while the machine sleeps
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-timer.C:
		}
	}
}

// SetValue changes what whoever asks for the lock or watches it is shown of this hold.
func (lk *Lock) SetValue(ctx context.Context, value []byte) error {
	value = append([]byte(nil), value...)
	_, err := lk.fenced(ctx, func(token uint64) string { return fmt.Sprintf("set the value of %q (token %d)", lk.name, token) }, func(token uint64) *dlmv1.Request {
		return &dlmv1.Request{Op: &dlmv1.Request_SetValue{SetValue: &dlmv1.SetValue{Lock: lk.name, Token: token, Value: value}}}
	})
	return err
}

// HandOver is Unlock in favour of a session that waits for the lock: it gets it before those that wait longer, and its token is returned. 0: it
// does not wait, or could not have the lock, which went to whose turn it was. GetLock tells who waits.
//
// While others have the same hold by Reentrant it fails with ErrAlreadyHeld, and they keep it: they have not let go. Unlock, and leave it to the last one.
func (lk *Lock) HandOver(ctx context.Context, to uint64) (token uint64, err error) {
	var before error
	var granted atomic.Uint64
	what := said(fmt.Sprintf("hand %q over to session %d (token %d)", lk.name, to, lk.Token()))
	k, err := lk.s.c.start(&request{what: what, start: func(l *loop, now, _ time.Duration) engine.Call {
		before = lk.ended()
		if lk.s.over {
			return l.refuse(now, lk.s)
		}
		token := lk.yields(l)
		if before != nil || l.engine.Users(lk.s.id, token) <= 1 {
			l.drop(lk, ErrReleased)
			lk.left = true
		}
		return l.engine.HandOver(now, 0, lk.s.id, lk.name, token, to)
	}, then: func(_ *loop, d engine.Completion) {
		if d.Err == nil {
			granted.Store(d.Answer.GetToken())
		}
	}}, time.Time{})
	if err != nil {
		lk.end(ErrReleased)
		return 0, err
	}
	err = lk.s.c.await(ctx, k)
	if ctx.Err() != nil {
		lk.s.c.ask(func(*loop, time.Duration) {}) // now it has begun
	}
	if before != nil {
		return 0, fmt.Errorf("client: %s: %w", what(), before)
	}
	return granted.Load(), err
}

// Leader is who holds a lock.
type Leader struct {
	// Token of the hold. 0 = nobody leads.
	Token uint64
	// Value is what it shows: Value of its acquire, or what it set since.
	Value []byte
	// Session and its Label.
	Session uint64
	Label   string
}

// Observe yields who leads, at once and then whenever that or the leader's value changes; a Leader without a Token when the lead is vacant. It does not poll. Who is
// slow misses leaders on the way, and never the last one. The error that ends it comes last: that of ctx, or ErrUnsupported from a server that is too old.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[Leader, error] {
	return func(yield func(Leader, error) bool) {
		last, first := Leader{}, true
		watch := &dlmv1.WatchLocks{Lock: name, Holders: true}
		for {
			a, err := c.watch(ctx, fmt.Sprintf("observe %q", name), watch)
			if err != nil {
				yield(Leader{}, err)
				return
			}
			for _, l := range a.GetLocks() {
				if now := leaderOf(l); first || now.Token != last.Token || string(now.Value) != string(last.Value) {
					last, first = now, false
					if !yield(now, nil) {
						return
					}
				}
			}
		}
	}
}

// leaderOf is the first of its holders whose token is valid.
func leaderOf(l *dlmv1.LockInfo) Leader {
	for _, h := range l.GetHolders() {
		if !h.GetRevoked() {
			return Leader{Token: h.GetToken(), Value: h.GetValue(), Session: h.GetSession(), Label: h.GetLabel()}
		}
	}
	return Leader{}
}
