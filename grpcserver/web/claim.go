package web

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/web/internal/numbering"
)

// An acquire without a sequence number may be a repeat, or may come from a second task that shares the
// session. The server cannot tell which. So the newer request takes over from the older one: it resends
// the older one's acquire under the same sequence number, which keeps the place in the queue, and the
// older request fails. At most one of them is told that it holds the lock.
//
// Every request reaches the leader, so the leader's memory is enough to order them. A new leader finds
// the sequence number in the lock's queue.
//
// Nothing here releases a lock. A caller can find its grant by a lookup, and any renewal of the session
// then guarantees that hold for the time in its held_ms. So only the caller may end the hold sooner.

const (
	// repeatTime is how long an acquire keeps its place in the queue after its connection closes.
	repeatTime = 2 * time.Second
	// withdrawTries bounds the attempts to withdraw an acquire from an overloaded server.
	withdrawTries = 5
)

// A claim is one HTTP request's exclusive right to handle the session's acquire of a lock. The time for
// which it has that right is its turn. The next request for the same lock ends the turn.
type claim struct {
	session   session // includes the key, so a made-up handle disturbs nobody
	target    target
	lead      uint64 // Numbers.Epoch at its start, which changes when this server loses leadership
	supersede context.CancelFunc
	done      chan struct{} // closed when the turn is over

	// pending is an acquire that may be queued or granted, and whose result no caller has been told.
	// It belongs to the claim's request until done is closed, and then to the next one.
	pending *attempt
}

// target is what an acquire asks for: a lock, and for a change of mode the token of the hold to replace.
type target struct {
	lock     string
	replaces uint64
}

// attempt is an acquire that was sent, with its sequence number.
type attempt struct {
	op       *dlmv1.Acquire
	sequence uint64
}

// claims holds the latest claim for each session and target, while it runs or has an acquire pending.
type claims struct {
	mu sync.Mutex
	of map[session]map[target]*claim
}

// enter makes k the latest claim, ends the previous one's turn and inherits its pending acquire. If the
// parameter only is not nil, and that claim is no longer the latest, enter does nothing and returns
// false.
func (t *claims) enter(k, only *claim) bool {
	t.mu.Lock()
	previous := t.of[k.session][k.target]
	if only != nil && previous != only {
		t.mu.Unlock()
		return false
	}
	if t.of == nil {
		t.of = map[session]map[target]*claim{}
	}
	if t.of[k.session] == nil {
		t.of[k.session] = map[target]*claim{}
	}
	t.of[k.session][k.target] = k
	k.done = make(chan struct{})
	t.mu.Unlock()
	if previous != nil {
		previous.supersede()
		<-previous.done
		if previous.lead == k.lead { // otherwise another leader may have reported the result
			k.pending = previous.pending
		}
	}
	return true
}

// leave ends k's turn.
func (t *claims) leave(k *claim) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if all := t.of[k.session]; k.pending == nil && all[k.target] == k {
		if delete(all, k.target); len(all) == 0 {
			delete(t.of, k.session)
		}
	}
	close(k.done)
}

// acquireClaimed serves an acquire that has a session but no sequence number.
func (h *Handler) acquireClaimed(c *call, s session, op *dlmv1.Acquire) (out *heldOut, err error) {
	ctx, supersede := context.WithCancel(c)
	defer supersede()
	k := &claim{session: s, target: target{op.GetLock(), op.GetReplaces()}, lead: h.numbers.Epoch(), supersede: supersede}
	h.claims.enter(k, nil)
	defer h.endTurn(context.WithoutCancel(c), k, withdrawTries)

	stop := h.renewing(ctx, s)
	g, err := h.contend(ctx, k, op)
	stop()
	if err == nil {
		out, err = h.held(c, s, op, g)
	}
	if err = cmp.Or(err, c.Err()); err == nil {
		k.pending = nil
	} else if ctx.Err() != nil && c.Err() == nil {
		err = told(dlmv1.Reason_REASON_CANCELLED, "", 0, 0)
	}
	return out, err
}

// endTurn ends k's turn. A pending acquire leaves the queue unless a repeat comes in time.
func (h *Handler) endTurn(ctx context.Context, k *claim, tries int) {
	if tries == 0 {
		k.pending = nil // it ends with its session
	}
	if k.pending != nil {
		time.AfterFunc(repeatTime, func() {
			next := &claim{session: k.session, target: k.target, lead: h.numbers.Epoch(), supersede: func() {}}
			if h.claims.enter(next, k) {
				_, _ = h.withdraw(ctx, next) // on failure, the acquire stays pending
				h.endTurn(ctx, next, tries-1)
			}
		})
	}
	h.claims.leave(k)
}

// contend waits for the lock, in the place of an identical earlier acquire if there is one.
func (h *Handler) contend(ctx context.Context, k *claim, op *dlmv1.Acquire) (grant, error) {
	if k.pending != nil && proto.Equal(k.pending.op, op) {
		if g, err := h.resume(ctx, k); !unrelated(err) {
			return g, err
		}
	}
	granted, err := h.withdraw(ctx, k)
	if err != nil {
		return grant{}, err
	}
	if granted != nil && sameHold(granted.op, op) {
		k.pending = granted
		if g, err := h.resume(ctx, k); !unrelated(err) {
			return g, err
		}
	}
	g, err := h.begin(ctx, k, op)
	if !because(err, dlmv1.Reason_REASON_ALREADY_WAITING) {
		return g, err
	}
	n, err := h.waiting(ctx, k.session, op.GetLock())
	if err != nil {
		return grant{}, err
	}
	if numbering.IsInternal(n) { // if a caller chose the number, only that caller may repeat it
		k.pending = &attempt{op, n}
		if g, err := h.resume(ctx, k); !unrelated(err) {
			return g, err
		}
	}
	if n != 0 {
		if _, _, err := h.send(ctx, k.session, cancelOf(n)); err != nil {
			return grant{}, err
		}
	}
	return h.begin(ctx, k, op) // already_held, if the earlier acquire was granted meanwhile
}

// sameHold reports whether two acquires differ at most in how long they wait.
func sameHold(a, b *dlmv1.Acquire) bool {
	a = proto.CloneOf(a)
	a.WaitNanos = b.WaitNanos
	return proto.Equal(a, b)
}

// unrelated reports whether resending an acquire has found no place or grant to take over.
func unrelated(err error) bool {
	return because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_TOO_OLD, dlmv1.Reason_REASON_ALREADY_WAITING)
}

// undecided reports whether a request that failed with err may have taken effect all the same.
func undecided(err error) bool {
	return err != nil && failureOf(err).status == http.StatusServiceUnavailable
}

// begin sends op as a new acquire.
func (h *Handler) begin(ctx context.Context, k *claim, op *dlmv1.Acquire) (grant, error) {
	if err := ctx.Err(); err != nil {
		return grant{}, err
	}
	r := acquireOf(op)
	a, m, err := h.send(ctx, k.session, r)
	if err == nil || ctx.Err() != nil && r.GetSequence() != 0 {
		k.pending = &attempt{op, r.GetSequence()}
	}
	return grant{a, &m}, err
}

// resume resends the pending acquire.
func (h *Handler) resume(ctx context.Context, k *claim) (grant, error) {
	a, _, err := h.numbers.SendAs(ctx, k.session.identity(), acquireOf(k.pending.op), k.pending.sequence)
	if err != nil && !undecided(err) {
		k.pending = nil
	}
	return grant{Answer: a}, err
}

// withdraw takes the pending acquire out of the queue. If the acquire has been granted already, the
// session keeps the lock, and withdraw returns the acquire.
func (h *Handler) withdraw(ctx context.Context, k *claim) (granted *attempt, err error) {
	p := k.pending
	if p == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), giveBackTime)
	defer cancel()
	a, _, err := h.send(ctx, k.session, cancelOf(p.sequence))
	if undecided(err) {
		return nil, err
	}
	k.pending = nil
	if err != nil || a.GetCancelled() != dlmv1.Reason_REASON_OK {
		return nil, nil
	}
	return p, nil
}

// waiting returns the sequence number of the session's acquire in a lock's queue, or 0.
func (h *Handler) waiting(ctx context.Context, s session, lock string) (uint64, error) {
	from := &dlmv1.GetLock{Lock: lock}
	for {
		a, err := h.Bookkeeping(ctx, &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: from}})
		if err != nil {
			return 0, err
		}
		l := a.GetLock()
		for _, w := range l.GetWaiters() {
			if w.GetSession() == s.id {
				return w.GetSequence(), nil
			}
		}
		if !l.GetMore() {
			return 0, nil
		}
		from = after(l)
	}
}
