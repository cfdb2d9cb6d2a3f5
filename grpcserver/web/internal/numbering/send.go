package numbering

import (
	"context"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Send sends a new request in a session. It also returns the clock reading from just before it sent it.
func (t *Numbers) Send(ctx context.Context, s Session, r *dlmv1.Request) (*dlmv1.Answer, time.Duration, error) {
	for tries := 8; ; {
		a, sent, err := t.sendNext(ctx, s, r)
		// The sequence number was new. If it is refused, another request has used it, and this one was
		// not executed.
		if !t.because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_TOO_OLD) {
			return a, sent, err
		}
		// TOO_OLD usually means that later requests have overtaken this one. That does not count as a
		// try, because they have made progress. It does count for a cancel, which also gets TOO_OLD if
		// the request that it names is too old.
		if r.GetCancel() != nil || t.because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED) {
			tries--
		}
		if tries == 0 {
			return a, sent, err
		}
		if _, err := t.ask(ctx, s); err != nil {
			return nil, 0, err
		}
	}
}

// sendNext sends a request with the session's next sequence number. If that number is beyond the
// session's window, it waits for earlier requests or moves the window forward. The numbering must not go
// back instead: two equal requests could get the same number, and the second would get the first one's
// answer and have no effect.
func (t *Numbers) sendNext(ctx context.Context, s Session, r *dlmv1.Request) (*dlmv1.Answer, time.Duration, error) {
	epoch := t.Epoch()
	n, keptAnswers, err := t.next(ctx, s)
	if err != nil {
		return nil, 0, err
	}
	if r.GetKeepAlive() != nil { // acknowledge all but the latest answers; Renew says why
		r.Watermark = n - min(n-1, keptAnswers)
	}
	var known, advancedFrom uint64 // the lock table's next sequence at the last query and the last advance
	for {
		a, sent, refusal := t.SendAs(ctx, s, r, n)
		if !t.because(refusal, dlmv1.Reason_REASON_WINDOW_FULL) {
			return a, sent, refusal
		}
		next, err := t.ask(ctx, s)
		if err != nil {
			return nil, 0, err
		}
		window := max(t.Window(s), 2)
		switch {
		case t.Epoch() != epoch: // another leader may have used n
			return nil, 0, refusal
		case next != known: // earlier requests are still arriving
			known = next
		case n < next+window || next == advancedFrom: // the window is really full
			return nil, 0, refusal
		case r.GetClose() != nil: // nothing follows a close, and a revoked session cannot advance
			return t.SendAs(ctx, s, r, next)
		default:
			advancedFrom = next
			if err := t.advance(ctx, s, next-1+window); err != nil {
				return nil, 0, err
			}
		}
	}
}

// advance moves the session's window up to n, past numbers whose requests were refused before they were
// logged. It sends a keep-alive under an even number. All other keep-alives have odd ones, so no
// renewal can get this one's answer.
func (t *Numbers) advance(ctx context.Context, s Session, n uint64) error {
	_, _, err := t.SendAs(ctx, s, keepAliveRequest(), n-n%2)
	if t.because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_TOO_OLD) {
		return nil // another request has moved it
	}
	return err
}

// SendAs sends a request with sequence number n. It also returns the clock reading from just before it
// sent it.
func (t *Numbers) SendAs(ctx context.Context, s Session, r *dlmv1.Request, n uint64) (*dlmv1.Answer, time.Duration, error) {
	r.Session, r.Instance, r.Sequence = s.ID, s.Instance, n
	began := t.Clock()
	a, err := t.Call(ctx, r)
	if err == nil || t.because(err, dlmv1.Reason_REASON_TOO_OLD) {
		t.noteSettled(s, n, began)
	}
	return a, began, err
}

// SendOnce makes a request under the caller's sequence number, or under a new one if that is 0. The
// answer may be a replay, so it must not be used to compute a lease.
func (t *Numbers) SendOnce(ctx context.Context, s Session, r *dlmv1.Request, n uint64) (a *dlmv1.Answer, err error) {
	if n == 0 {
		a, _, err = t.Send(ctx, s, r)
		return a, err
	}
	t.Redeem(s, n) // the number now counts as used
	a, _, err = t.SendAs(ctx, s, r, n)
	return a, err
}

// Renew sends a keep-alive, and returns when it was sent. The answer has the session's deadline and its
// lost locks.
//
// After a revocation, an answer has the session's real deadline only if the keep-alive has a watermark,
// and its sender must then act on the losses first (see Answer in the .proto file). HTTP callers can: the
// response to a lock's renewal says whether that lock is lost, and that to a session's renewal lists all
// lost locks. So the request has a watermark.
func (t *Numbers) Renew(ctx context.Context, s Session) (time.Duration, *dlmv1.Answer, error) {
	a, sent, err := t.Send(ctx, s, keepAliveRequest())
	return sent, a, err
}

func keepAliveRequest() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
}
