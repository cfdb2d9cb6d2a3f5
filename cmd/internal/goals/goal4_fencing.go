package goals

import (
	"context"
	"errors"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/kit/rig"
)

// Fencing is goal 4.
var Fencing = Goal{number: 4, name: "fencing", title: "against %s", run: runFencing}

func runFencing(ctx context.Context, e *env, r *rig.Report) {
	g := fencingGoal{e}
	r.Together(ctx,
		rig.NewScenario("A holder's process is paused and resumes after another client has acquired its lock", g.process),
		rig.NewScenario("An append is delayed until another client has acquired the lock", g.lateAppend),
		rig.NewScenario("A hold limit expires while the holder is paused", g.loses("limit", fencedLimit, dlmv1.Reason_REASON_HOLD_LIMIT, client.ErrHoldLimit, g.passLimit)),
		rig.NewScenario("An operator revokes the lock", g.loses("revoked", 0, dlmv1.Reason_REASON_LOCK_REVOKED, client.ErrRevoked, g.revoke)),
	)
}

type fencingGoal struct{ *env }

const fencedTTL = time.Second

// fencedLimit is the hold limit in the scenario in which that limit expires.
const fencedLimit = time.Second

// loses returns a scenario in which the holder loses its lock but keeps its session, so that it can
// still send requests through the library.
func (g fencingGoal) loses(name string, limit time.Duration, reason dlmv1.Reason, why error, lose func(context.Context, *rig.Scenario, *pair) error) func(context.Context, *rig.Scenario) error {
	once := func(ctx context.Context, s *rig.Scenario) error {
		p, err := g.newPair(ctx, name, nextTTL, client.HoldLimit(limit))
		if err != nil {
			return err
		}
		defer p.close()
		file := p.lock + "-file"
		if g.calm {
			return nil
		}
		if err := lose(ctx, s, p); err != nil {
			return err
		}
		gr, err := p.await(ctx)
		if err != nil {
			return err
		}
		p.proxy.Silence(false, false)
		if !errors.Is(p.held.Err(), why) {
			return fmt.Errorf("the client reports %w, want: %w", p.held.Err(), why)
		}
		s.See("the holder had been notified: %v", p.held.Err())
		if _, err := gr.lock.Append(ctx, file, []byte("next\n")); err != nil {
			return err
		}
		_, appendErr := p.held.Append(ctx, file, []byte("former\n"))
		for _, tried := range []struct {
			what string
			err  error
		}{{"append", appendErr}, {"renew", p.held.Renew(ctx, 0)}} {
			a := answerOf(tried.err)
			if a.GetReason() != reason || a.GetToken() != gr.lock.Token() {
				return fmt.Errorf("%s with the old token: want %v and the current token %d, got %w (token %d)", tried.what, reason, gr.lock.Token(), tried.err, a.GetToken())
			}
			s.See("%s with token %d: %v, the current token is %d", tried.what, p.held.Token(), a.GetReason(), a.GetToken())
		}
		if err := p.held.Unlock(ctx); !errors.Is(err, why) {
			return fmt.Errorf("release with the old token: want %w, got %w", why, err)
		}
		if err := g.refused(ctx, s, p.lock, file, p.held.Token(), gr.lock.Token()); err != nil {
			return err
		}
		return g.onlyNext(ctx, s, p.next, gr.lock, file, "next\n")
	}
	return func(ctx context.Context, s *rig.Scenario) error {
		return whileAwake(ctx, s, g.addr, func(*stopwatch) error { return once(ctx, s) })
	}
}

func (g fencingGoal) passLimit(ctx context.Context, s *rig.Scenario, p *pair) error {
	// Otherwise the library would release the lock shortly before the limit, by its conservative clock.
	p.proxy.Silence(true, true)
	s.Inject(1, "partitioned the holder for its hold limit of %v; its session stayed alive (TTL %v)", fencedLimit, nextTTL)
	return p.stillHeld()
}

func (g fencingGoal) revoke(ctx context.Context, s *rig.Scenario, p *pair) error {
	losses, err := p.next.Revoke(ctx, p.lock, client.RevokeWhy("goal 4"))
	s.Inject(len(losses), "an operator revoked token %d", p.held.Token())
	if err != nil {
		return err
	}
	select {
	case <-p.held.Context().Done():
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	_ = p.held.Unlock(ctx) // it reports the loss, and lets the next holder in
	return nil
}

// answerOf returns the service's answer in an error, or nil if the error did not come from the service.
func answerOf(err error) *dlmv1.Answer {
	var e *client.Error
	if errors.As(err, &e) {
		return e.Answer
	}
	return nil
}

// refused checks that the server rejects the old token. It bypasses the library and uses a live
// session, like an application that ignores the loss of its lock.
func (g fencingGoal) refused(ctx context.Context, s *rig.Scenario, lock, file string, old, current uint64) error {
	raw, err := rig.NewRaw(g.addr)
	if err != nil {
		return err
	}
	defer raw.Close()
	session, err := raw.Open(ctx, nextTTL)
	if err != nil {
		return err
	}
	for _, op := range rig.Fenced(lock, file, old, []byte("former\n")) {
		a, err := session.Call(ctx, op.Request)
		if err != nil {
			return err
		}
		if a.GetReason() != dlmv1.Reason_REASON_STALE_TOKEN || a.GetToken() != current {
			return fmt.Errorf("%s with token %d from another session: want %v and the current token %d, got %v and token %d",
				op.Name, old, dlmv1.Reason_REASON_STALE_TOKEN, current, a.GetReason(), a.GetToken())
		}
	}
	s.See("append, renew and release with token %d as raw calls from another session: %v, the current token is %d", old, dlmv1.Reason_REASON_STALE_TOKEN, current)
	_, err = session.Call(ctx, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
	return err
}

// onlyNext checks that the file has exactly the given content, and that the next holder still holds the
// lock.
func (g fencingGoal) onlyNext(ctx context.Context, s *rig.Scenario, c *client.Client, lk *client.Lock, file, want string) error {
	content, err := c.ReadFile(ctx, file)
	if err != nil {
		return err
	}
	if string(content) != want {
		return fmt.Errorf("the file contains %q, want %q", content, want)
	}
	current, _, err := c.CheckToken(ctx, lk.Name(), lk.Token())
	if err != nil {
		return err
	}
	if !current || !lk.Held() {
		return fmt.Errorf("the new holder lost token %d: %w", lk.Token(), lk.Err())
	}
	s.See("the file has exactly the expected bytes and no stale write; token %d still holds the lock", lk.Token())
	return nil
}

// lateAppend delays the holder's append in the network until the lock has a new holder.
func (g fencingGoal) lateAppend(ctx context.Context, s *rig.Scenario) error {
	return whileAwake(ctx, s, g.addr, func(*stopwatch) error { return g.lateAppendOnce(ctx, s) })
}

func (g fencingGoal) lateAppendOnce(ctx context.Context, s *rig.Scenario) error {
	p, err := g.newPair(ctx, "late", fencedTTL)
	if err != nil {
		return err
	}
	defer p.close()
	file := p.lock + "-file"
	if g.calm {
		return nil
	}
	if _, err := p.held.Append(ctx, file, []byte("before\n")); err != nil {
		return ifLate(err)
	}
	p.proxy.Silence(true, false)
	if _, err = p.held.Append(ctx, file, []byte("late\n")); !errors.Is(err, client.ErrExpired) {
		return fmt.Errorf("an append without a response: want %w, got %w", client.ErrExpired, err)
	}
	gr, err := p.await(ctx)
	if err != nil {
		return err
	}
	if _, err := gr.lock.Append(ctx, file, []byte("next\n")); err != nil {
		return err
	}
	held := p.proxy.Stats().Held[rig.Up]
	p.proxy.Silence(false, false)
	s.Inject(held, "delayed an append with token %d until token %d held the lock", p.held.Token(), gr.lock.Token())
	s.See("the holder had been notified: %v", p.held.Err())
	if err := g.replayed(ctx, s, p); err != nil {
		return err
	}
	if err := g.refused(ctx, s, p.lock, file, p.held.Token(), gr.lock.Token()); err != nil {
		return err
	}
	return g.onlyNext(ctx, s, p.next, gr.lock, file, "before\nnext\n")
}

// replayed resends the delayed append unchanged. The answer to the original is lost, because its stream
// has ended.
func (g fencingGoal) replayed(ctx context.Context, s *rig.Scenario, p *pair) error {
	raw, err := rig.NewRaw(g.addr)
	if err != nil {
		return err
	}
	defer raw.Close()
	for _, r := range p.holderTap.Records() {
		if string(r.Request.GetAppend().GetData()) != "late\n" {
			continue
		}
		a, err := raw.Call(ctx, r.Request)
		if err != nil {
			return err
		}
		if a.GetReason() != dlmv1.Reason_REASON_SESSION_EXPIRED {
			return fmt.Errorf("the delayed append got %v, want %v", a.GetReason(), dlmv1.Reason_REASON_SESSION_EXPIRED)
		}
		s.See("the same append, replayed as a raw call: %v", a.GetReason())
		return nil
	}
	return ifLate(errors.New("the delayed append was never sent"))
}
