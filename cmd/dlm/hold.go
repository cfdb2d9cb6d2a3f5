package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// holdFlags say which hold of a script is meant. What is not given comes from the environment, as `acquire --export` set it.
type holdFlags struct {
	session, token uint64
}

func (f *holdFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Var(number{&f.session}, "session", "`id` of the session that holds the lock (default: DLM_SESSION)")
	flags.Var(number{&f.token}, "token", "fencing token `number` of the hold (default: DLM_TOKEN, or else the session's current token)")
}

// hold is one that another process has acquired.
type hold struct {
	lock           string
	session, token uint64 // token 0 = whichever it is
}

// numberFromEnv is a variable's value; 0 if it is not set.
func numberFromEnv(name string) (uint64, error) {
	text := os.Getenv(name)
	if text == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, usagef("invalid %s %q: must be a number", name, text)
	}
	return n, nil
}

// find says which hold is meant; name is "" if it was not given.
func (f *holdFlags) find(name string) (h hold, err error) {
	h = hold{lock: name, session: f.session, token: f.token}
	ours := os.Getenv("DLM_LOCK")
	if h.lock == "" {
		h.lock = ours
	}
	if h.lock == "" {
		return h, usagef("missing lock name: pass it as an argument, or set DLM_LOCK with 'dlm acquire --export'")
	}
	if h.session == 0 {
		// Without these, a command would use a later hold of the lock, or acquire one.
		if h.lock == ours && emptyVariable("DLM_SESSION") {
			return h, usagef("DLM_SESSION is empty; set it with 'dlm acquire --export', or unset it")
		}
		if h.lock == ours && h.token == 0 && emptyVariable("DLM_TOKEN") {
			return h, usagef("DLM_TOKEN is empty; set it with 'dlm acquire --export', or unset it")
		}
		if h.session, err = numberFromEnv("DLM_SESSION"); err != nil {
			return h, err
		}
		if h.token == 0 && h.lock == ours {
			h.token, err = numberFromEnv("DLM_TOKEN")
		}
	}
	return h, err
}

// mustFind is find for what needs a session.
func (f *holdFlags) mustFind(name string) (hold, error) {
	h, err := f.find(name)
	switch {
	case err != nil:
		return h, err
	case h.session == 0:
		return h, usagef("missing session: pass --session, or set DLM_SESSION with 'dlm acquire --export'")
	}
	return h, refuseOwn(h.session)
}

// refuseOwn refuses to take over the session of the `dlm lock` that this process runs under.
func refuseOwn(session uint64) error {
	own, _ := numberFromEnv("DLM_SESSION")
	isOwn := func(a above) bool { return a.session == session }
	if session != 0 && (session == own && os.Getenv(envControl) != "" || slices.ContainsFunc(allAbove(), isOwn)) {
		return usagef("session %d belongs to the enclosing 'dlm lock'; attaching to it would terminate the command", session)
	}
	return nil
}

// loan is a script's session that a command has taken over for a moment.
type loan struct {
	c *client.Client
	s *client.Session
	// done lets the next command of the script have the session: it fences this one off.
	done func()
}

// leave gives the session back for its TTL.
func (l *loan) leave() {
	l.c.Leave()
	l.done()
}

// attach waits until no other command has the session, and takes it over. It acknowledges no
// revocation, because the script may still be working under the revoked lock.
func (g *globals) attach(ctx context.Context, session uint64) (*loan, error) {
	return g.attachWithin(ctx, &lockFlags{}, session)
}

// attachFor is attach for a wait that f describes, whose --wait bounds it at first. What was granted meanwhile has to be told later, too.
func (g *globals) attachFor(ctx context.Context, f *lockFlags, first bool, session uint64) (*loan, error) {
	if !first {
		f = &lockFlags{}
	}
	return g.attachWithin(ctx, f, session)
}

// mostTurn is how long a command waits for its turn at most: another one may have been stopped while it had it.
const mostTurn = 10 * time.Second

func (g *globals) attachWithin(ctx context.Context, f *lockFlags, session uint64) (*loan, error) {
	c, err := g.dial()
	if err != nil {
		return nil, err
	}
	done := takeTurn(ctx, g.server, session)
	ctx, enough := f.reach(ctx)
	defer enough()
	ctx, cancel := g.bounded(ctx)
	defer cancel()
	s, err := c.AttachSession(ctx, session, client.WithConfirmByHand())
	if err != nil {
		c.Leave()
		done()
		return nil, err
	}
	return &loan{c, s, done}, nil
}

// in finds the hold among those of its session, and fills in the token. nil: it is not there.
func (h *hold) in(s *client.Session) *client.Lock {
	for _, l := range s.Locks() {
		if l.Name() == h.lock && (h.token == 0 || h.token == l.Token()) {
			h.token = l.Token()
			return l
		}
	}
	return nil
}

// lost is why the hold is not there.
func (h *hold) lost(ctx context.Context, g *globals, s *client.Session) error {
	if h.token == 0 {
		return &exitError{exitLost, fmt.Errorf("session %d does not hold %q\nTo find out why, pass the token that it had with --token or DLM_TOKEN", h.session, h.lock)}
	}
	ctx, cancel := g.bounded(ctx)
	defer cancel()
	_, err := s.Request(ctx, fmt.Sprintf("lock %q (token %d)", h.lock, h.token), renewal(h.lock, h.token, 0))
	if now := h.replaced(s, err); now != nil {
		return now
	}
	if err == nil {
		err = fmt.Errorf("lock %q (token %d) is held, but is missing from the list of session %d", h.lock, h.token, h.session)
	}
	return err
}

// replaced says that the session has the lock, and under which token, if err only knows that it has it no more under ours. That token is not taken
// instead: another command of the script may have acquired the lock anew after it was lost, and then it is not ours to release or to write under.
func (h *hold) replaced(s *client.Session, err error) error {
	if !errors.Is(err, client.ErrStaleToken) {
		return nil
	}
	for _, l := range s.Locks() {
		if l.Name() == h.lock && l.Token() != h.token {
			return &exitError{exitLost, fmt.Errorf("session %d now holds %q with token %d, not %d; the token changes with 'dlm change' and with every "+
				"new acquire\nIf this is your hold, continue with --token %d or 'export DLM_TOKEN=%d'", h.session, h.lock, l.Token(), h.token, l.Token(), l.Token())}
		}
	}
	return nil
}

func renewal(lock string, token uint64, limit time.Duration) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: &dlmv1.Renew{Lock: lock, Token: token, HoldLimitNanos: uint64(limit)}}}
}

// holdView is a hold as printed.
type holdView struct {
	Lock     string   `json:"lock" doc:"lock name"`
	Token    uint64   `json:"token" doc:"fencing token"`
	Session  uint64   `json:"session" doc:"ID of the holding session"`
	Mode     string   `json:"mode" doc:"exclusive or shared"`
	LeftSecs float64  `json:"lease_seconds" doc:"time until the hold expires unless renewed"`
	Slots    []uint64 `json:"slots,omitempty" doc:"semaphores only: the hold's slots, if its weight is at most 1024"`

	left    time.Duration
	limited bool
}

// localView describes a hold from what its client knows, for when look fails.
func localView(lock string, token, session uint64, shared bool, left time.Duration) holdView {
	mode := dlmv1.Mode_MODE_EXCLUSIVE
	if shared {
		mode = dlmv1.Mode_MODE_SHARED
	}
	return holdView{Lock: lock, Token: token, Session: session, Mode: modeName(mode), LeftSecs: left.Seconds(), left: left}
}

// look reads how long a hold will last; not there: false. The read is optional.
func look(ctx context.Context, c *client.Client, lock string, token uint64) (v holdView, ok bool, err error) {
	ctx, cancel := optional(ctx)
	defer cancel()
	info, err := c.GetLock(ctx, lock)
	if err != nil {
		return v, false, err
	}
	for _, h := range info.GetHolders() {
		if h.GetToken() == token && !h.GetRevoked() && !h.GetKept() {
			p := viewHolder(h, info.Stamp)
			return holdView{lock, token, p.Session, p.Mode, p.LeftSecs, p.Slots, p.left, p.limited}, true, nil
		}
	}
	return v, false, nil
}
