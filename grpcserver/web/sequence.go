package web

import (
	"context"
	"net/http"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/web/internal/numbering"
)

// This file adapts package numbering to the handlers' sessions, clock samples (mark) and errors.

func newNumbers(o Options) *numbering.Numbers {
	call := func(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) { return o.Calls.Call(ctx, r) }
	return numbering.New(numbering.Options{
		Call: call, Clock: o.Clock, AnswerOf: answerOf, Undecided: undecided,
		NotLeader: &failure{status: http.StatusServiceUnavailable, Reason: "not_leader", Message: "this server is no longer the leader"},
	})
}

// Forget discards the cached sequence numbers and the state of batch clients (mailbox.go). Call it when
// this server loses leadership, before it can lead again.
func (h *Handler) Forget() {
	h.mailboxes.endAll()
	h.numbers.Forget()
}

func (s session) identity() numbering.Session {
	return numbering.Session{ID: s.id, Instance: s.instance, Key: s.key}
}

// send sends a new request in a session, and returns a clock sample from when it was sent.
func (h *Handler) send(ctx context.Context, s session, r *dlmv1.Request) (*dlmv1.Answer, mark, error) {
	a, sent, err := h.numbers.Send(ctx, s.identity(), r)
	return a, mark{sent, a.GetStamp()}, err
}

// sendOnce makes a request under the caller's sequence number, if it has one.
func (h *Handler) sendOnce(ctx context.Context, s session, r *dlmv1.Request, n number) (*dlmv1.Answer, error) {
	return h.numbers.SendOnce(ctx, s.identity(), r, uint64(n))
}

// renew renews a session. The answer has the session's deadline and its lost locks.
func (h *Handler) renew(ctx context.Context, s session) (mark, *dlmv1.Answer, error) {
	sent, a, err := h.numbers.Renew(ctx, s.identity())
	return mark{sent, a.GetStamp()}, a, err
}

// following returns a sequence number for the caller's next request, to put in the response to a request
// that has taken effect. used is the number that this request had from the caller, or 0.
func (h *Handler) following(ctx context.Context, s session, used number) (uint64, error) {
	n, err := h.numbers.Offer(ctx, s.identity())
	if used == 0 || !undecided(err) {
		err = nil // an error would invite a repeat, which would take effect again
	}
	return n, err
}
