package core

import (
	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

// EventKind is the type of an Event.
type EventKind uint8

// Each kind lists the fields that it sets besides Kind and Session. The events of a hold also set
// Lock, Shared and Token, and those of a waiter Lock and Shared.
const (
	_                 EventKind = iota
	EventOpened                 // a session was opened; Why is its label
	EventTakenOver              // another instance attached to the session
	EventEnded                  // a session ended: Reason, Why; Since is when it was opened
	EventQueued                 // a waiter was queued
	EventGaveUp                 // a waiter left without a grant: Reason; Since is when it was queued
	EventGranted                // a hold was granted: Queued; Since is when it was queued
	EventReleased               // a hold was released; Since is when it was granted
	EventLost                   // a hold was lost: Reason, Why, By, Label, GivenUp; Since is when it was granted
	EventUnblocked              // a hold that was revoked earlier stopped blocking its lock
	EventRevoked                // a session was revoked, and will end with its lease: By, Why
	EventRevalued               // a hold's value changed; Since is when it was granted
	EventDelayOver              // a lock-delay ended: Lock; no Session
	EventRights                 // the permissions changed: By, Why
	EventLimits                 // the limits changed: By; Why lists the changes
	EventTokenAdded             // an access token became valid: By, Who, Hash; no Session
	EventTokenRevoked           // an access token was withdrawn or removed: By, Who, Hash, Why; no Session
	EventKeepOver               // a kept hold stopped blocking its lock: By and Why if it was revoked
	EventPool                   // a pool changed: Lock, By; Why describes the change; no Session
)

// Reasons lists every Reason that an event of this kind can have, so that metrics can have a series
// for each before it occurs. It is empty for the kinds without a reason.
func (k EventKind) Reasons() []dlmv1.Reason {
	switch k {
	case EventEnded:
		return []dlmv1.Reason{
			dlmv1.Reason_REASON_SESSION_CLOSED, dlmv1.Reason_REASON_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_REVOKED,
		}
	case EventLost:
		return []dlmv1.Reason{
			dlmv1.Reason_REASON_SESSION_EXPIRED, dlmv1.Reason_REASON_SESSION_REVOKED,
			dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT, dlmv1.Reason_REASON_ABORTED,
		}
	case EventGaveUp:
		return append(EventEnded.Reasons(),
			dlmv1.Reason_REASON_WAIT_TIMEOUT, dlmv1.Reason_REASON_CANCELLED, dlmv1.Reason_REASON_INSTANCE_FENCED,
			dlmv1.Reason_REASON_DENIED, dlmv1.Reason_REASON_ALREADY_HELD, dlmv1.Reason_REASON_OTHER_PERMITS,
			// An upgrade whose shared hold has ended:
			dlmv1.Reason_REASON_STALE_TOKEN, dlmv1.Reason_REASON_LOCK_REVOKED, dlmv1.Reason_REASON_HOLD_LIMIT,
		)
	}
	return nil
}

// Event reports a state change, for logs, metrics, watches and timelines. Core never reads events.
type Event struct {
	Kind    EventKind
	Reason  dlmv1.Reason
	Shared  bool // the hold or waiter is in shared mode
	Queued  bool // the acquire had to wait
	GivenUp bool // the holder declared the loss
	Session uint64
	Lock    string
	Token   uint64
	Since   uint64 // a timestamp
	By      uint64 // the session that revoked or changed something
	ByLabel string // that session's label
	ByWho   string // the name of that session's client
	Why     string
	Label   string // the label of Session
	Who     string // the client that an access token authenticates
	Hash    string // the first digits of that token's hash
}

func (c *Core) event(e Event) {
	if e.By != 0 { // spares most events the map lookup
		if s := c.sessions.byID[e.By]; s != nil {
			e.ByLabel, e.ByWho = s.label, permission.ClientName(s.who)
		}
	}
	c.events = append(c.events, e)
}

func (c *Core) holdEvent(kind EventKind, h *hold, reason dlmv1.Reason, by uint64) {
	label := ""
	if kind == EventLost {
		label = h.session.label
	}
	c.event(Event{
		Label: label, Kind: kind, Reason: reason, Shared: h.mode == dlmv1.Mode_MODE_SHARED, Session: h.session.id,
		Lock: h.lock.name, Token: h.token, Since: h.granted, By: by, Why: h.revokeReason(),
	})
}

func (c *Core) waiterEvent(kind EventKind, w *waiter, reason dlmv1.Reason) {
	c.event(Event{
		Kind: kind, Reason: reason, Shared: w.mode == dlmv1.Mode_MODE_SHARED, Session: w.session.id,
		Lock: w.lock.name, Since: w.since,
	})
}
