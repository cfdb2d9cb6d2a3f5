package machine

import (
	"errors"
	"slices"

	"dlm/client/engine"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
)

// This file stands in for package client: it tracks calls, sessions and holds for the application.

type openCall struct {
	observe.Call
	done func(engine.Completion)
}

// Track registers a call that the application has just made to the engine. The application fills in
// what the call asks for, and its deadline.
func (c *Client) Track(id engine.Call, call observe.Call, done func(engine.Completion)) {
	call.Client, call.Incarnation = c, c.incarnation
	call.ID, call.Began = uint64(id), c.cluster.Now()
	open := &openCall{call, done}
	c.cluster.Trace.CallMade(&open.Call)
	for _, other := range c.calls {
		if engine.Call(other.ID).Place() == id.Place() {
			c.cluster.Fail("sim", "client %d: calls %d and %d have one place", c.id, other.ID, id)
		}
	}
	c.cluster.On.CallMade.Publish(&open.Call)
	c.calls = append(c.calls, open)
}

// OpenCalls returns how many calls have not ended, and the oldest of them.
func (c *Client) OpenCalls() (n int, oldest *observe.Call) {
	if len(c.calls) == 0 {
		return 0, nil
	}
	return len(c.calls), &c.calls[0].Call
}

func (c *Client) complete(d engine.Completion) {
	i := slices.IndexFunc(c.calls, func(call *openCall) bool { return call.ID == uint64(d.Call) })
	if i < 0 {
		c.cluster.Fail("L1", "client %d: call %d ends twice or was never made", c.id, d.Call)
		return
	}
	call := c.calls[i]
	c.calls = slices.Delete(c.calls, i, i+1)
	c.cluster.HashEvent("call ends", uint64(c.id), call.ID, digest.Bit(d.Err == nil))
	result := observe.Result{
		Call: &call.Call, Error: classify(d.Err), Answer: d.Answer, Read: d.Read, Session: d.Session, Joined: d.Again,
	}
	c.cluster.Trace.CallEnded(result)
	c.cluster.On.CallEnded.Publish(result)
	call.done(d)
}

var notificationKinds = map[engine.EventKind]observe.NotificationKind{
	engine.EventSessionLost:  observe.SessionLost,
	engine.EventLockLost:     observe.LockLost,
	engine.EventContended:    observe.Contended,
	engine.EventQueued:       observe.Queued,
	engine.EventConnected:    observe.Connected,
	engine.EventDisconnected: observe.Disconnected,
	engine.EventChanged:      observe.ModeChanged,
}

func (c *Client) notify(e *engine.Event) {
	c.cluster.HashEvent("event", uint64(c.id), uint64(e.Kind), e.Token)
	n := observe.Notification{
		Client: c, Kind: notificationKinds[e.Kind], Error: classify(e.Err),
		Session: e.Session, Lock: e.Lock, Token: e.Token, Call: uint64(e.Call), NewToken: e.To, Shared: e.Shared,
	}
	c.cluster.Trace.Notified(n)
	c.cluster.On.Notified.Publish(n)
	switch e.Kind {
	case engine.EventSessionLost:
		c.ended[e.Session] = c.instances[e.Session]
	case engine.EventChanged:
		c.successors[e.Token] = Mode{e.To, e.Shared}
		c.cluster.Count("mode changed")
		c.Claim(c.Hold(e.Session, e.Lock, Mode{e.To, e.Shared}))
	}
}

var causes = []struct {
	err   error
	cause observe.Cause
}{
	{engine.ErrExpired, observe.Expired},
	{engine.ErrHoldLimit, observe.HoldLimit},
	{engine.ErrRevoked, observe.Revoked},
	{engine.ErrStaleToken, observe.StaleToken},
	{engine.ErrAlreadyHeld, observe.AlreadyHeld},
	{engine.ErrTooOld, observe.TooOld},
	{engine.ErrDetour, observe.Detour},
	{engine.ErrCredentials, observe.Credentials},
	{engine.ErrRenamed, observe.Renamed},
}

// classify translates an error for observers, which cannot import the engine.
func classify(err error) observe.Error {
	e := observe.Error{Err: err}
	if err == nil {
		return e
	}
	for _, c := range causes {
		if errors.Is(err, c.err) {
			e.Causes |= c.cause
		}
	}
	if _, ok := errors.AsType[*engine.Error](err); ok {
		e.Causes |= observe.FromServer
	}
	return e
}

// Instance implements observe.Client.
func (c *Client) Instance(session uint64) uint64 { return c.instances[session] }

// SessionAdopted records the instance that an open or an attach has returned.
func (c *Client) SessionAdopted(session, instance uint64) { c.instances[session] = instance }

// SessionClosed records that the application is closing an instance.
func (c *Client) SessionClosed(session, instance uint64) {
	c.ended[session] = max(c.ended[session], instance)
}

// Superseded reports whether an instance has ended and the engine has a later one of the same session.
// Package client then lets no call of the earlier instance through.
func (c *Client) Superseded(session, instance uint64) bool {
	if instance > c.ended[session] {
		return false
	}
	_, live := c.Engine.SessionEnd(session)
	return live
}

// Mode is the part of a hold that an upgrade or a downgrade changes.
type Mode struct {
	Token  uint64
	Shared bool
}

// CurrentMode follows a hold through its upgrades and downgrades.
func (c *Client) CurrentMode(m Mode) Mode {
	for {
		next, changed := c.successors[m.Token]
		if !changed {
			return m
		}
		m = next
	}
}

// CurrentToken implements observe.Client.
func (c *Client) CurrentToken(token uint64) uint64 { return c.CurrentMode(Mode{Token: token}).Token }

// Hold describes a hold of a session's newest instance.
func (c *Client) Hold(session uint64, lock string, m Mode) observe.Hold {
	return observe.Hold{
		Client: c, Session: session, Instance: c.instances[session], Lock: lock, Token: m.Token, Shared: m.Shared,
	}
}

// Claim announces that the application relies on a hold, for as long as the engine reports it as held.
func (c *Client) Claim(h observe.Hold) {
	c.cluster.Trace.Claimed(h)
	c.cluster.On.Claimed.Publish(h)
}
