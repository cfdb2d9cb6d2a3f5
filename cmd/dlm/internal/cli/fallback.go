package cli

import (
	"errors"
	"slices"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/lasttoken"
	"dlm/internal/jwttext"
	"dlm/internal/refusal"
)

// A token file may get a new JWT that the cluster cannot verify yet. This file finds the earlier JWTs
// with which a session can continue meanwhile. Here, "token" always means a JWT.

// LastTokens returns the store in which a script's commands save the JWTs that a session last used.
func (g *Globals) LastTokens(session uint64) lasttoken.Store {
	if github := g.Credentials.github; github != nil {
		return lasttoken.Store{Source: github.Name(), Session: session}
	}
	return lasttoken.Store{Source: g.Credentials.token, Session: session}
}

// fallbackTokens returns the earlier JWTs of the token file that the session of a script, or that of
// an enclosing `dlm lock`, may still depend on.
func (g *Globals) fallbackTokens(session uint64) []string {
	current := g.Credentials.Token()
	if !jwttext.Contains(current) {
		return nil
	}
	tokens := g.LastTokens(session).Load()
	if len(tokens) == 0 && g.EnclosingTokens != nil {
		tokens = g.EnclosingTokens(current)
	}
	return slices.DeleteFunc(tokens, func(token string) bool { return token == current })
}

// AsSessionEnd turns a failed authentication into the loss of a script's session, if the leader says that
// no session uses the expired token. By then the client has also tried the session's saved tokens. If
// there are no saved tokens, AsSessionEnd returns err unchanged: the session is then probably alive under
// a token that this machine has never seen.
func (g *Globals) AsSessionEnd(session uint64, err error) error {
	unused := func(e *client.ServerError) bool {
		_, marked := refusal.Unused(e)
		return marked
	}
	if !errors.Is(err, client.ErrUnauthenticated) || !slices.ContainsFunc(client.ServerErrors(err), unused) {
		return err
	}
	if len(g.LastTokens(session).Load()) == 0 {
		return err
	}
	return exit.Errorf(exit.Lost, "session %d has ended, or now uses another token; "+
		"the server does not tell an expired token which, so retry with a current one", session)
}
