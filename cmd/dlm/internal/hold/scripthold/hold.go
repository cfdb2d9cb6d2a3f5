package scripthold

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/lasttoken"
	"dlm/cmd/dlm/internal/hold/acquiring"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/view/explain"
)

// Flags select one of a script's holds. The defaults come from the variables that `dlm acquire
// --export` sets.
type Flags struct {
	Session, Token uint64
}

func (f *Flags) Add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.Var(cmdline.ID(&f.Session), "session", "`id` of the session that holds the lock (default: DLM_SESSION)")
	flags.Var(cmdline.ID(&f.Token), "token",
		"fencing token `number` of the hold (default: DLM_TOKEN, or else the session's current token)")
}

// Hold identifies a hold that another process has acquired.
type Hold struct {
	Lock           string
	Session, Token uint64 // token 0 matches any token
}

// Find resolves the hold from the flags and the environment. An empty name means DLM_LOCK.
func (f *Flags) Find(name string) (h Hold, err error) {
	h = Hold{Lock: name, Session: f.Session, Token: f.Token}
	ours := os.Getenv("DLM_LOCK")
	if h.Lock == "" {
		h.Lock = ours
	}
	if h.Lock == "" {
		return h, exit.Usagef("missing lock name: pass it as an argument, or set DLM_LOCK with 'dlm acquire --export'")
	}
	if h.Session == 0 {
		// If an empty variable counted as unset, the command would use a later hold of the lock, or
		// acquire one.
		if h.Lock == ours && cmdline.EmptyVariable("DLM_SESSION") {
			return h, exit.Usagef("DLM_SESSION is empty; set it with 'dlm acquire --export', or unset it")
		}
		if h.Lock == ours && h.Token == 0 && cmdline.EmptyVariable("DLM_TOKEN") {
			return h, exit.Usagef("DLM_TOKEN is empty; set it with 'dlm acquire --export', or unset it")
		}
		h.Session, err = cmdline.NumberFromEnv("DLM_SESSION")
		if err != nil {
			return h, err
		}
		if h.Token == 0 && h.Lock == ours {
			h.Token, err = cmdline.NumberFromEnv("DLM_TOKEN")
		}
	}
	return h, err
}

// FindAttachable is like Find, but requires a session that this command may attach to.
func (f *Flags) FindAttachable(name string) (Hold, error) {
	h, err := f.Find(name)
	switch {
	case err != nil:
		return h, err
	case h.Session == 0:
		return h, exit.Usagef("missing session: pass --session with the ID that 'dlm locks' shows, " +
			"or set DLM_SESSION, as 'dlm acquire --export' does")
	}
	return h, enclosing.RefuseSession(h.Session)
}

// Attachment is a command's temporary use of a script's session.
type Attachment struct {
	Client  *client.Client
	Session *client.Session
	// EndTurn lets the script's next command on this machine attach, which takes the session over from
	// this command. Until then, that command waits in takeTurn.
	EndTurn func()

	last lasttoken.Store
}

// Detach disconnects, and leaves the session open until its TTL expires.
func (a *Attachment) Detach() {
	switch why := context.Cause(a.Session.Context()); {
	case why == nil:
		a.last.Save(a.Client.AcceptedTokens(), a.Session.TTL()) // the JWT may have changed during a wait
	case errors.Is(why, client.ErrSessionClosed):
		a.last.Remove()
	}
	a.Client.Leave()
	a.EndTurn()
}

// Attach waits until no other command has the session, and takes it over. It acknowledges no
// revocation, because the script may still be working under the revoked lock.
func Attach(ctx context.Context, g *cli.Globals, session uint64) (*Attachment, error) {
	return attachWithin(ctx, g, &acquiring.Flags{}, session)
}

// AttachForWait attaches for a caller that waits for a lock, and attaches again whenever another command
// takes the session over. --wait bounds only the first attach: by the time of a later one the lock may
// have been granted, and the script must learn of that.
func AttachForWait(
	ctx context.Context, g *cli.Globals, f *acquiring.Flags, first bool, session uint64,
) (*Attachment, error) {
	if !first {
		f = &acquiring.Flags{}
	}
	signIn, cancel := f.WithWaitDeadline(ctx)
	defer cancel()
	if err := g.SignIn(signIn); err != nil {
		return nil, err
	}
	return attachWithin(ctx, g, f, session)
}

// maxTurnWait bounds the wait for another command to detach, because that command may be suspended.
const maxTurnWait = 10 * time.Second

func attachWithin(ctx context.Context, g *cli.Globals, f *acquiring.Flags, session uint64) (*Attachment, error) {
	done := takeTurn(ctx, g.Server, session)
	c, err := g.DialFor(session) // only now has the previous command saved its JWT
	if err != nil {
		done()
		return nil, err
	}
	ctx, cancelWait := f.WithWaitDeadline(ctx)
	defer cancelWait()
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	s, err := c.AttachSession(ctx, session, client.WithConfirmByHand())
	if err != nil {
		c.Leave()
		done()
		if errors.Is(err, client.ErrInvalid) { // the session forbids takeovers; the error has advice
			return nil, exit.Usagef("%s", explain.Text(err))
		}
		return nil, g.AsSessionEnd(session, err)
	}
	last := g.LastTokens(session)
	last.Save(c.AcceptedTokens(), s.TTL())
	return &Attachment{c, s, done, last}, nil
}

// FindIn returns the session's lock for h, and fills in h.Token. It returns nil if there is no such hold.
func (h *Hold) FindIn(s *client.Session) *client.Lock {
	for _, l := range s.Locks() {
		if l.Name() == h.Lock && (h.Token == 0 || h.Token == l.Token()) {
			h.Token = l.Token()
			return l
		}
	}
	return nil
}

// LossError asks the server why the session no longer has the hold.
func (h Hold) LossError(ctx context.Context, g *cli.Globals, s *client.Session) error {
	ctx, cancel := g.WithTimeout(ctx)
	defer cancel()
	if h.Token == 0 {
		h.Token = h.revokedToken(ctx, s)
	}
	if h.Token == 0 {
		return exit.Errorf(exit.Lost, "session %d does not hold %q\n"+
			"To find out why, pass the token that it had with --token or DLM_TOKEN", h.Session, h.Lock)
	}
	_, err := s.Request(ctx, fmt.Sprintf("lock %q (token %d)", h.Lock, h.Token), renewal(h.Lock, h.Token, 0))
	if now := h.ReplacedError(s, err); now != nil {
		return now
	}
	if err == nil {
		err = fmt.Errorf("lock %q (token %d) is held, but is missing from the list of session %d",
			h.Lock, h.Token, h.Session)
	}
	return h.AdviseRelease(err)
}

// revokedToken returns the token of the session's revoked hold of the lock, or 0.
func (h Hold) revokedToken(ctx context.Context, s *client.Session) uint64 {
	a, _ := s.Request(ctx, "renew", KeepAlive())
	for _, loss := range a.GetLosses() {
		if loss.GetLock() == h.Lock {
			return loss.GetToken()
		}
	}
	return 0
}

// AdviseRelease adds advice on how to acknowledge the revocation, if err says that the hold was revoked.
func (h Hold) AdviseRelease(err error) error {
	refusal, ok := errors.AsType[*client.Error](err)
	if !ok || refusal.Reason != dlmv1.Reason_REASON_LOCK_REVOKED {
		return err
	}
	return explain.WithHint(err, ReleaseAdvice(h))
}

// ReleaseAdvice says how to acknowledge the revocation of holds. A bare 'dlm release' would release
// DLM_LOCK, which may be another lock, and still in use.
func ReleaseAdvice(revoked ...Hold) string {
	advice := "Stop the work that the lock protects. The next holder waits until you then run:"
	if len(revoked) > 1 {
		advice = "Stop the work that these locks protect. Then run the command for each:"
	}
	for _, h := range revoked {
		advice += "\n  " + cli.ReleaseCommand(h.Lock, h.Token, h.Session)
	}
	return advice
}

// ReplacedError explains a stale-token error if the session now holds the lock under another token.
// Otherwise it returns nil.
//
// dlm does not adopt the new token. Another command of the script may have reacquired the lock after a
// loss, and this command must not release that hold or write under it.
func (h *Hold) ReplacedError(s *client.Session, err error) error {
	if !errors.Is(err, client.ErrStaleToken) {
		return nil
	}
	for _, l := range s.Locks() {
		if l.Name() == h.Lock && l.Token() != h.Token {
			return exit.Errorf(exit.Lost,
				"session %d now holds %q with token %d, not %d; the token changes with 'dlm change' and with every "+
					"new acquire\nIf this is your hold, continue with --token %d or 'export DLM_TOKEN=%d'",
				h.Session, h.Lock, l.Token(), h.Token, l.Token(), l.Token())
		}
	}
	return nil
}

func renewal(lock string, token uint64, limit time.Duration) *dlmv1.Request {
	op := &dlmv1.Renew{Lock: lock, Token: token, HoldLimitNanos: uint64(limit)}
	return &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: op}}
}

// Acknowledge acknowledges the revocation of h, if there is one. It reports whether the session has
// other revoked holds. The script may still work under those, so their next holders must wait.
func (h Hold) Acknowledge(ctx context.Context, s *client.Session) (others bool, err error) {
	a, err := s.Request(ctx, "renew", KeepAlive())
	if err != nil {
		return false, err
	}
	others = a.GetMoreLosses()
	for _, loss := range a.GetLosses() {
		named := loss.GetLock() == h.Lock && (h.Token == 0 || h.Token == loss.GetToken())
		if !named {
			others = true
			continue
		}
		if err := s.Acknowledge(ctx, loss.GetLock(), loss.GetToken()); err != nil {
			return false, err
		}
	}
	return others, nil
}

func KeepAlive() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
}

// LeavesEnvTokenStale reports whether `dlm change` has replaced a token that came from DLM_TOKEN.
func (f *Flags) LeavesEnvTokenStale(before, after uint64) bool {
	env, _ := cmdline.NumberFromEnv("DLM_TOKEN")
	fromEnv := f.Token == 0 && env != 0 && env == before
	return fromEnv && after != before
}
