package web

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// session is a decoded session handle. The handle contains all that a server needs to use the session.
// So it is valid on every member and after a restart, and servers need not store it.
type session struct {
	id, instance uint64
	ttl          time.Duration
	key          [16]byte
	lone         bool // it was opened for one lock, and ends with it
}

const (
	handleShared = 1 // opened explicitly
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

// opened is what the answer to an Open says besides the session's identity.
type opened struct {
	until   lease
	mayIdle bool
}

// open begins a session.
func (h *Handler) open(c *call, ttl *span, label string, p purpose) (session, opened, error) {
	s := session{lone: p == forOneLock}
	if ttl != nil && *ttl == 0 {
		return s, opened{}, invalid("ttl must be greater than 0; omit it to use the cluster's default")
	}
	_, _ = rand.Read(s.key[:]) // never fails
	if p == forOperator {
		copy(s.key[:], dlmv1.OperatorKey)
	}
	epoch, began := h.numbers.Epoch(), h.Clock()
	a, err := h.sendOpen(c, s.key[:], ttl, label)
	if err != nil {
		return s, opened{}, err
	}
	s.id, s.instance, s.ttl = a.GetSession(), a.GetInstance(), time.Duration(a.GetTtlNanos())
	h.numbers.Opened(s.identity(), a, epoch, began)
	until := leaseOf(mark{began, a.GetStamp()}, a.GetSessionDeadline(), 0)
	return s, opened{until: until, mayIdle: a.GetMayIdle()}, nil
}

// sendOpen opens a session. If the caller has given no label, the default one is cut to the cluster's
// limit, so that its length cannot make the request fail.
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

// renewAtMost is the shortest interval between renewals of a session.
const renewAtMost = 100 * time.Millisecond

// renewing renews a session in the background until stop is called.
func (h *Handler) renewing(ctx context.Context, s session) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		t := time.NewTicker(max(s.ttl/3, renewAtMost)) // a forged handle can contain any TTL
		defer t.Stop()
		for {
			select {
			case <-t.C:
				_, _, _ = h.renew(ctx, s) // if the session is lost, the waiting acquire gets the error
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

// giveBackTime is the timeout for cleanup that must run even if the caller has left.
const giveBackTime = 10 * time.Second

// close closes a session, which releases its locks.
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

func closeRequest() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}
}
