package web

import (
	"context"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

type acquireIn struct {
	Session   string `json:"session" doc:"Session handle. Without one, the server opens a session for this lock and closes it on release."`
	TTL       *span  `json:"ttl" doc:"How long the lock survives after its last renewal. Defaults to the cluster's TTL. Not allowed with session, which has its own TTL."`
	Wait      *span  `json:"wait" doc:"Maximum time to wait; 0 means do not wait. By default, the request waits as long as the caller stays connected."`
	Mode      mode   `json:"mode" doc:"Lock mode: exclusive (default) or shared."`
	Value     string `json:"value" doc:"Value that lookups and watches show for this hold."`
	Permits   number `json:"permits" doc:"Use the lock as a counting semaphore with this many permits. Requires mode shared. All holders and waiters must use the same number."`
	Weight    number `json:"weight" doc:"Number of permits to take. Default 1."`
	HoldLimit span   `json:"hold_limit" doc:"Time after which the hold expires even if the session is renewed. By default, there is no limit."`
	LockDelay span   `json:"lock_delay" doc:"How long no client can acquire the lock after this hold is lost. Default 0."`
	Label     string `json:"label" doc:"Label that identifies the new session to operators. Not allowed with session."`

	Also     []string `json:"also" doc:"Additional locks to acquire with the same options. Either all are granted or none is."`
	Replaces number   `json:"replaces" doc:"Token of the session's hold of this lock, to upgrade or downgrade it. The change does not wait: an upgrade fails if the lock has other holders."`
}

// alsoOut is a lock that was granted together with another.
type alsoOut struct {
	Lock  string `json:"lock" doc:"Lock name."`
	Token uint64 `json:"token" doc:"Fencing token of this lock."`
}

type heldOut struct {
	Lock     string `json:"lock" doc:"Lock name."`
	Token    uint64 `json:"token" doc:"Fencing token, greater than every earlier one. Pass it to the resources that the lock protects."`
	Session  string `json:"session" doc:"Session handle for renew and release. Anyone who knows it can do both."`
	HeldMS   int64  `json:"held_ms" doc:"The caller is guaranteed to hold the lock for this many milliseconds, counted from when it sent this request."`
	Sequence uint64 `json:"sequence" doc:"Sequence number that makes one append safe to retry."`

	Also []alsoOut `json:"also,omitempty" doc:"The additional locks that were granted. Release each one separately."`
}

func (h *Handler) acquire(c *call, in *acquireIn) (*heldOut, error) {
	s, err := h.sessionOf(c, in)
	if err != nil {
		return nil, err
	}
	out, err := h.acquireIn(c, s, in)
	if gone := c.Err(); err == nil && gone != nil {
		err = gone
	}
	if err != nil && in.Session == "" {
		_ = h.close(c, s) // if it cannot be, it ends by itself
	} else if err != nil && out != nil && in.Replaces == 0 {
		h.giveBack(c, s, out)
	}
	return out, err
}

func (h *Handler) sessionOf(c *call, in *acquireIn) (session, error) {
	if in.Session == "" {
		s, _, err := h.open(c, in.TTL, in.Label, true)
		return s, err
	}
	if in.TTL != nil || in.Label != "" {
		return session{}, invalid("ttl and label apply only to a new session and cannot be combined with session")
	}
	return parseHandle(in.Session)
}

// acquireIn waits for a lock and meanwhile renews the session. The answer is not nil if the lock was granted, even if there is an error.
func (h *Handler) acquireIn(c *call, s session, in *acquireIn) (*heldOut, error) {
	op := &dlmv1.Acquire{
		Lock: c.name, Mode: dlmv1.Mode(in.Mode), Value: []byte(in.Value), CancelWithCall: true,
		Permits: uint64(in.Permits), Weight: uint64(in.Weight),
		HoldLimitNanos: uint64(in.HoldLimit), LockDelayNanos: uint64(in.LockDelay), Also: in.Also, Replaces: uint64(in.Replaces),
	}
	if in.Wait != nil {
		op.WaitNanos = new(in.Wait.nanos())
	}
	if in.Replaces != 0 {
		if in.Session == "" || in.Wait.nanos() != 0 {
			return nil, invalid("replaces requires the session that holds the lock and cannot be combined with wait; retry if the response is 423")
		}
		op.CancelWithCall, op.WaitNanos = false, new(uint64)
	}
	stop := h.renewing(c, s)
	a, m, err := h.send(c, s, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}})
	if because(err, dlmv1.Reason_REASON_ALREADY_WAITING) {
		a, m, err = h.takePlace(c, s, op)
	}
	stop()
	if err != nil {
		return nil, err
	}
	out := &heldOut{Lock: c.name, Token: a.GetToken(), Session: s.handle()}
	held := []alsoOut{{c.name, out.Token}}
	for _, x := range a.GetHolds() {
		if x.GetLock() != c.name {
			out.Also = append(out.Also, alsoOut{x.GetLock(), x.GetToken()})
		}
	}
	held = append(held, out.Also...)
	until := leaseOf(m, a.GetSessionDeadline(), a.GetHoldDeadline())
	if time.Duration(until) < h.Clock()+s.ttl*9/10 { // it has waited, or the answer tells less than there is
		// Begins the hold limit anew, which is as good here, and unlike a keep-alive does not wait for company.
		for i, x := range held {
			renewed, m, err := h.send(c, s, &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: &dlmv1.Renew{Lock: x.Lock, Token: x.Token}}})
			if err != nil {
				return out, err
			}
			if end := leaseOf(m, renewed.GetSessionDeadline(), renewed.GetHoldDeadline()); i == 0 || end < until {
				until = end
			}
		}
	}
	out.HeldMS, err = h.left(c, until)
	if err == nil {
		out.Sequence, _, err = h.numbers.next(c, h, s)
	}
	return out, err
}

// takePlace ends the session's acquire of the lock that waits already: its caller has gone without having been heard to, or its server
// has stopped. The lock may have been granted to it by now.
func (h *Handler) takePlace(c *call, s session, op *dlmv1.Acquire) (*dlmv1.Answer, mark, error) {
	sequence, err := h.waiting(c, s)
	if err != nil {
		return nil, mark{}, err
	}
	if sequence != 0 {
		a, m, err := h.send(c, s, &dlmv1.Request{Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: sequence}}})
		if err != nil {
			return nil, m, err
		}
		if a.GetCancelled() == dlmv1.Reason_REASON_OK {
			return nil, m, told(dlmv1.Reason_REASON_ALREADY_HELD, "an earlier request from this session has already acquired the lock", a.GetToken(), 0)
		}
	}
	return h.send(c, s, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}})
}

// waiting is the sequence of the session's acquire that waits for the lock, 0 if none does.
func (h *Handler) waiting(c *call, s session) (uint64, error) {
	from := &dlmv1.GetLock{Lock: c.name}
	for {
		a, err := h.Bookkeeping(c, &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: from}})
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

// giveBack releases a lock whose token nobody was told.
func (h *Handler) giveBack(c *call, s session, held *heldOut) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c), giveBackTime)
	defer cancel()
	for _, x := range append([]alsoOut{{held.Lock, held.Token}}, held.Also...) {
		_, _, _ = h.send(ctx, s, releaseOf(x.Lock, x.Token)) // if it cannot be, it ends with the session
	}
}

func releaseOf(lock string, token uint64) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: lock, Token: token}}}
}

type renewIn struct {
	Session   string `json:"session" required:"true" doc:"Session handle."`
	Token     number `json:"token" required:"true" doc:"Fencing token of the hold."`
	HoldLimit span   `json:"hold_limit" doc:"Restart the hold limit with this duration. By default, the current limit keeps running."`
}

func (h *Handler) renewLock(c *call, in *renewIn) (*heldOut, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	m, renewed, err := h.renew(c, s)
	if err != nil {
		return nil, err
	}
	limit, err := h.holdLimit(c, s, in)
	if err != nil {
		return nil, err
	}
	out := &heldOut{Lock: c.name, Token: uint64(in.Token), Session: in.Session}
	if out.HeldMS, err = h.left(c, min(leaseOf(m, renewed.GetSessionDeadline(), 0), limit)); err == nil {
		out.Sequence, _, err = h.numbers.next(c, h, s)
	}
	return out, err
}

// holdLimit is when the hold ends by its own limit; or the error says how it was lost. It comes after the session was renewed: a
// revoke that comes later still lets the lease run out that this renewal has told of.
func (h *Handler) holdLimit(c *call, s session, in *renewIn) (lease, error) {
	if in.HoldLimit == 0 && in.Token != 0 {
		began := h.Clock()
		a, err := h.Bookkeeping(c, &dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{
			Session: s.id, After: &dlmv1.Hold{Lock: c.name, Token: uint64(in.Token) - 1},
		}}})
		if err != nil {
			return 0, err
		}
		if holds := a.GetHolds(); len(holds) > 0 && holds[0].GetToken() == uint64(in.Token) && holds[0].GetLock() == c.name {
			return limitOf(mark{began, a.GetStamp()}, holds[0].GetHoldDeadline()), nil
		}
	}
	// Of a hold that is lost this only says why.
	a, m, err := h.send(c, s, &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: &dlmv1.Renew{
		Lock: c.name, Token: uint64(in.Token), HoldLimitNanos: uint64(in.HoldLimit),
	}}})
	return limitOf(m, a.GetHoldDeadline()), err
}

type releaseIn struct {
	Session string `json:"session" required:"true" doc:"Session handle."`
	Token   number `json:"token" required:"true" doc:"Fencing token of the hold."`
}

type releaseOut struct {
	Lock          string `json:"lock" doc:"Name of the released lock."`
	Token         uint64 `json:"token" doc:"Token of the released hold."`
	SessionClosed bool   `json:"session_closed" doc:"True if the session was opened for this lock and has been closed with it."`
}

func (h *Handler) release(c *call, in *releaseIn) (*releaseOut, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	out := &releaseOut{Lock: c.name, Token: uint64(in.Token)}
	_, _, err = h.send(c, s, releaseOf(c.name, uint64(in.Token)))
	if !s.lone || because(err, dlmv1.Reason_REASON_DENIED) {
		return out, err
	}
	if because(err, dlmv1.Reason_REASON_SESSION_CLOSED) { // the answer to an earlier release was lost
		out.SessionClosed = true
		return out, nil
	}
	if idle, e := h.idle(c, s); e == nil && idle {
		out.SessionClosed = h.close(c, s) == nil
	}
	return out, err
}

// idle says whether a session has nothing and waits for nothing.
func (h *Handler) idle(c *call, s session) (bool, error) {
	a, err := h.Bookkeeping(c, &dlmv1.Read{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{After: s.id - 1, Limit: 1}}})
	if err != nil || len(a.GetSessions()) == 0 {
		return false, err
	}
	x := a.GetSessions()[0]
	return x.GetSession() == s.id && x.GetHolds()+x.GetWaits() == 0, nil
}

type checkIn struct {
	Token number `json:"token" required:"true" doc:"Fencing token to check."`
}

type checkOut struct {
	Lock    string  `json:"lock" doc:"Lock name."`
	Token   uint64  `json:"token" doc:"The token that was checked."`
	Current bool    `json:"current" doc:"True if the token belongs to a current hold of the lock."`
	Holders []party `json:"holders" doc:"The lock's holders, if the token is not current."`
}

func (h *Handler) check(c *call, in *checkIn) (*checkOut, error) {
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_CheckToken{CheckToken: &dlmv1.CheckToken{Lock: c.name, Token: uint64(in.Token)}}})
	if err != nil {
		return nil, err
	}
	return &checkOut{
		Lock: c.name, Token: uint64(in.Token), Current: a.GetCurrent(), Holders: lockOf(a.GetLock(), a.GetStamp()).Holders,
	}, nil
}

type revokeIn struct {
	Token number `json:"token" doc:"Token of the hold to revoke. By default, all holds of the lock are revoked."`
	Why   string `json:"why" doc:"Explanation that the holder receives."`
	By    string `json:"by" doc:"Requester's name for the server's log. Defaults to the caller's user agent and address."`
	Now   bool   `json:"now" doc:"Free the lock without waiting for the holder to acknowledge or for its lease to expire. Two clients may then both believe that they hold it."`
}

type revokeOut struct {
	Tokens []uint64 `json:"tokens" doc:"Tokens of the revoked holds."`
}

func (h *Handler) revoke(c *call, in *revokeIn) (*revokeOut, error) {
	return h.asOperator(c, in.By, &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: c.name, Token: uint64(in.Token), Why: in.Why, Now: in.Now}}})
}

type revokeSessionIn struct {
	Why string `json:"why" doc:"Explanation that the session's client receives."`
	By  string `json:"by" doc:"Requester's name for the server's log. Defaults to the caller's user agent and address."`
	Now bool   `json:"now" doc:"Free the session's locks without waiting for it to close or expire. Two clients may then both believe that they hold a lock."`
}

func (h *Handler) revokeSession(c *call, in *revokeSessionIn) (*revokeOut, error) {
	var id number
	if err := id.UnmarshalJSON([]byte(c.name)); err != nil {
		return nil, invalid("%v", fmt.Errorf("session ID: %w", err))
	}
	return h.asOperator(c, in.By, &dlmv1.Request{Op: &dlmv1.Request_RevokeSession{RevokeSession: &dlmv1.RevokeSession{Session: uint64(id), Why: in.Why, Now: in.Now}}})
}

// asOperator makes a request in a session of its own, whose label the log of the server names.
func (h *Handler) asOperator(c *call, by string, r *dlmv1.Request) (*revokeOut, error) {
	s, _, err := h.open(c, nil, by, false)
	if err != nil {
		return nil, err
	}
	defer func() { _ = h.close(c, s) }()
	a, _, err := h.send(c, s, r)
	if err != nil {
		return nil, err
	}
	out := &revokeOut{Tokens: []uint64{}}
	for _, l := range a.GetLosses() {
		out.Tokens = append(out.Tokens, l.GetToken())
	}
	return out, nil
}
