package engine

import (
	"errors"
	"slices"
	"time"
)

// A connection authenticates once, so new credentials need a new connection. The link stays in use
// until the leader has answered on the new one: credentials that the server refuses cost no lock.

// ErrCredentials means that the engine closed a connection because the client's credentials have
// changed.
var ErrCredentials = errors.New("switched to a connection with the client's new credentials")

// relink is the state of replacing a link that has outdated credentials.
type relink struct {
	outdated uint64 // the last connection that was dialed before the credentials changed
	timer    timer  // until the next attempt
	due      bool
	pause    time.Duration // after the next attempt
}

// CredentialsChanged reports that new connections authenticate differently from the present ones.
// The engine moves its sessions and calls to a new connection.
func (e *Engine) CredentialsChanged(now time.Duration) {
	now = e.advance(now)
	e.relink.outdated, e.relink.pause = e.lastConn, e.cfg.AttemptTimeout
	switch {
	case e.link.to == nil:
	case e.needed():
		e.relink.due = true
	default: // the next call must not use it
		e.disconnect(now, true, ErrCredentials)
	}
}

func (r *relink) expire(*Engine, time.Duration, *timer) { r.due = true }

func (e *Engine) linkOutdated() bool { return e.link.to != nil && e.link.conn <= e.relink.outdated }

// dialRelink returns the attempt that is to replace an outdated link, if one is due.
func (e *Engine) dialRelink(now time.Duration) (Dial, bool) {
	r := &e.relink
	due := r.due && e.linkOutdated()
	if r.due = false; !due {
		return Dial{}, false
	}
	p := e.link.to
	if !slices.Contains(e.endpoints, p) { // its name no longer resolves to it
		p = e.endpoints[uniform(e.rng, 0, time.Duration(len(e.endpoints)-1))]
	}
	e.timers.arm(&r.timer, r, now+e.jittered(r.pause))
	r.pause = min(2*r.pause, recheckShare*e.cfg.BackoffMax)
	return e.dialOf(now, e.newAttempt(now, p)), true
}
