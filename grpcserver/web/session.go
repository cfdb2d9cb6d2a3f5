package web

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// session is what a handle names. The handle has all that a server needs to go on with it, so it is good on every member of a group and
// after a restart, and nothing has to be remembered.
type session struct {
	id, instance uint64
	ttl          time.Duration
	key          [16]byte
	lone         bool // it was opened for one lock, and ends with it
}

const (
	handleShared = 1 // opened by itself
	handleLone   = 2 // opened by an acquire
)

func (s session) handle() string {
	b := []byte{handleShared}
	if s.lone {
		b[0] = handleLone
	}
	b = append(b, s.key[:]...)
	for _, n := range []uint64{s.id, s.instance, uint64(s.ttl)} {
		b = binary.AppendUvarint(b, n)
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

func parseHandle(text string) (s session, err error) {
	if text == "" {
		return s, invalid("session is required: pass the handle returned by acquire or by POST /v1/sessions")
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	bad := func() error { return invalid("invalid session handle: %.60q", text) }
	if err != nil || len(b) < 1+len(s.key) || b[0] != handleShared && b[0] != handleLone {
		return s, bad()
	}
	s.lone = b[0] == handleLone
	b = b[1+copy(s.key[:], b[1:]):]
	var ttl uint64
	for _, to := range []*uint64{&s.id, &s.instance, &ttl} {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			return s, bad()
		}
		*to, b = v, b[n:]
	}
	s.ttl = time.Duration(ttl)
	if len(b) != 0 || s.ttl <= 0 {
		return s, bad()
	}
	return s, nil
}

// purpose is what a session is opened for.
type purpose int

const (
	forCaller purpose = iota
	forOneLock
	forOperator // see dlmv1.OperatorKey
)

// open begins a session.
func (h *Handler) open(c *call, ttl *span, label string, p purpose) (session, lease, error) {
	s := session{lone: p == forOneLock}
	if ttl != nil && *ttl == 0 {
		return s, 0, invalid("ttl must be greater than 0; omit it to use the cluster's default")
	}
	_, _ = rand.Read(s.key[:]) // it never fails
	if p == forOperator {
		copy(s.key[:], dlmv1.OperatorKey)
	}
	epoch, began := h.numbers.currentEpoch(), h.Clock()
	a, err := h.sendOpen(c, s.key[:], ttl, label)
	if err != nil {
		return s, 0, err
	}
	s.id, s.instance, s.ttl = a.GetSession(), a.GetInstance(), time.Duration(a.GetTtlNanos())
	h.numbers.record(s, a, 0, epoch, began)
	return s, leaseOf(mark{began, a.GetStamp()}, a.GetSessionDeadline(), 0), nil
}

// sendOpen opens a session. A default label is cut to the cluster's limit, so that it never fails.
func (h *Handler) sendOpen(c *call, key []byte, ttl *span, label string) (*dlmv1.Answer, error) {
	send := func(label string) (*dlmv1.Answer, error) {
		op := &dlmv1.Open{Key: key, TtlNanos: ttl.nanos(), Label: label}
		return h.Calls.Call(c, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}})
	}
	if label != "" {
		return send(label)
	}
	label = h.labelOf(c)
	a, err := send(label)
	if !because(err, dlmv1.Reason_REASON_INVALID) {
		return a, err
	}
	if limit := failureOf(err).Limit; limit > 0 && limit < uint64(len(label)) {
		return send(label[:limit])
	}
	return a, err
}

// send makes a new request of a session, and says when.
func (h *Handler) send(ctx context.Context, s session, r *dlmv1.Request) (*dlmv1.Answer, mark, error) {
	for tries := 8; ; {
		a, m, err := h.sendNext(ctx, s, r)
		// The number is new here, so whatever else had it, this request was not carried out.
		if !because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_TOO_OLD) {
			return a, m, err
		}
		// Being overtaken costs no try, because other requests have made progress. Only a cancel
		// can have TOO_OLD as its own result.
		if r.GetCancel() != nil || because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED) {
			tries--
		}
		if tries == 0 {
			return a, m, err
		}
		if _, err := h.numbers.ask(ctx, h, s); err != nil {
			return nil, mark{}, err
		}
	}
}

// sendNext makes a request under the session's next number. If that is too far ahead of the lock
// table, it lets the table catch up. The numbering must not go back instead: two equal requests
// could get the same number, and the second would get the first one's answer and have no effect.
func (h *Handler) sendNext(ctx context.Context, s session, r *dlmv1.Request) (*dlmv1.Answer, mark, error) {
	epoch := h.numbers.currentEpoch()
	n, books, err := h.numbers.next(ctx, h, s)
	if err != nil {
		return nil, mark{}, err
	}
	if r.GetKeepAlive() != nil { // see renew
		r.Watermark = n - min(n-1, books)
	}
	var known, advancedFrom uint64 // the table's next number: when last asked, and last advanced
	for {
		a, m, refusal := h.sendAs(ctx, s, r, n)
		if !because(refusal, dlmv1.Reason_REASON_WINDOW_FULL) {
			return a, m, refusal
		}
		next, err := h.numbers.ask(ctx, h, s)
		if err != nil {
			return nil, mark{}, err
		}
		window := max(h.numbers.window(s), 2)
		switch {
		case h.numbers.currentEpoch() != epoch: // another leader may have used n
			return nil, mark{}, refusal
		case next != known: // earlier requests are still arriving
			known = next
		case n < next+window || next == advancedFrom: // the window is really full
			return nil, mark{}, refusal
		case r.GetClose() != nil: // any number will do, and a revoked session cannot advance
			return h.sendAs(ctx, s, r, next)
		default:
			advancedFrom = next
			if err := h.advance(ctx, s, next-1+window); err != nil {
				return nil, mark{}, err
			}
		}
	}
}

// advance moves the lock table's window up to n, past numbers whose requests were refused before
// the log. It sends a keep-alive under an even number, which no other keep-alive has.
func (h *Handler) advance(ctx context.Context, s session, n uint64) error {
	_, _, err := h.sendAs(ctx, s, keepAliveRequest(), n-n%2)
	if because(err, dlmv1.Reason_REASON_SEQUENCE_REUSED, dlmv1.Reason_REASON_TOO_OLD) {
		return nil // another request has moved it
	}
	return err
}

// sendAs makes a request under a number, and says when.
func (h *Handler) sendAs(ctx context.Context, s session, r *dlmv1.Request, n uint64) (*dlmv1.Answer, mark, error) {
	r.Session, r.Instance, r.Sequence = s.id, s.instance, n
	began := h.Clock()
	a, err := h.Calls.Call(ctx, r)
	if err == nil {
		h.numbers.noteLogged(s, n)
	}
	return a, mark{began, a.GetStamp()}, err
}

// sendOnce makes a request under the caller's sequence number, or under a new one if that is 0. The
// answer may be a replay, so it must not be used to compute a lease.
func (h *Handler) sendOnce(ctx context.Context, s session, r *dlmv1.Request, n number) (a *dlmv1.Answer, err error) {
	if n == 0 {
		a, _, err = h.send(ctx, s, r)
		return a, err
	}
	h.numbers.redeem(s, uint64(n))
	a, _, err = h.sendAs(ctx, s, r, uint64(n))
	return a, err
}

// following returns the sequence number for the response to a request that has taken effect.
func (h *Handler) following(ctx context.Context, s session, used number) (uint64, error) {
	n, err := h.numbers.offer(ctx, h, s)
	if used == 0 || !isUnavailable(err) {
		err = nil // an error would invite a repeat, which would take effect again
	}
	return n, err
}

// renew renews a session, and says until when it lasts and which of its locks are lost.
//
// Its request has a watermark, so that a lock that was revoked does not keep the deadline in the answer from moving on (see Answer in the
// .proto file). That is right here: each caller is told of one lock, or of all that are lost.
func (h *Handler) renew(ctx context.Context, s session) (mark, *dlmv1.Answer, error) {
	a, m, err := h.send(ctx, s, keepAliveRequest())
	return m, a, err
}

// renewAtMost is how often a session is renewed at most.
const renewAtMost = 100 * time.Millisecond

// renewing renews a session until it is stopped.
func (h *Handler) renewing(ctx context.Context, s session) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		t := time.NewTicker(max(s.ttl/3, renewAtMost)) // whoever makes up a handle can write any TTL
		defer t.Stop()
		for {
			select {
			case <-t.C:
				_, _, _ = h.renew(ctx, s) // if the session is lost, the acquire that waits is told
			case <-ctx.Done():
				return
			}
		}
	}()
	return func() {
		cancel()
		<-ended
	}
}

// giveBackTime is for what has to be done though the caller may be gone.
const giveBackTime = 10 * time.Second

// close ends a session and with it all that it has.
func (h *Handler) close(c context.Context, s session) error {
	return h.sendClose(c, s, closeRequest())
}

// sendClose sends a Close, even if the caller has gone.
func (h *Handler) sendClose(c context.Context, s session, r *dlmv1.Request) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), giveBackTime)
	defer cancel()
	_, _, err := h.send(ctx, s, r)
	return err
}

func keepAliveRequest() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
}

func closeRequest() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}
}
