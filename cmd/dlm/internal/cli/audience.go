package cli

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/githubtoken"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/internal/human"
)

// With an audience, dlm authenticates with the tokens of its GitHub Actions job. This file decides how
// long a command waits for its first token, and passes the later ones on to the job of `dlm lock`.

const (
	// issuerPatience is how long a command waits for a token without --wait and --connect-timeout.
	issuerPatience = time.Minute
	// briefPatience is how long it waits if an earlier token will do.
	briefPatience = 3 * time.Second
)

// work says whether a command can do with an expired token that its session has used.
type work bool

const (
	newWork      work = false
	existingWork work = true
)

// UsesAudience reports whether dlm authenticates with GitHub's tokens.
func (g *Globals) UsesAudience() bool { return g.Credentials.github != nil }

// SignIn waits for GitHub's token, if there is an audience. Dial does so too, so call it only to let ctx
// set the time limit. Once it has succeeded, it never waits again.
func (g *Globals) SignIn(ctx context.Context) error { return g.signIn(ctx, sessionFromEnv(), newWork) }

func (g *Globals) signIn(ctx context.Context, session uint64, w work) error {
	if !g.UsesAudience() || g.Credentials.err != nil || g.signedIn.Load() {
		return g.Credentials.err
	}
	signaled, stop := exit.UntilSignal()
	ctx, cancel := g.withIssuerTimeout(ctx)
	defer cancel()
	defer context.AfterFunc(signaled, cancel)()
	err := g.awaitToken(ctx, session, w)
	stop()
	if sig := cmp.Or(exit.SignalOf(signaled), exit.SignalOf(ctx)); sig != nil {
		return sig
	}
	g.signedIn.Store(err == nil)
	return err
}

func (g *Globals) withIssuerTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	_, limited := ctx.Deadline()
	switch {
	case g.ConnectGiven && g.Connect > 0:
		return context.WithTimeout(ctx, g.Connect)
	case g.ConnectGiven, limited:
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, issuerPatience)
}

// awaitToken waits for a token that has not expired. If the issuer fails, it settles for the last token of
// the enclosing job or of the script's session, which still works for that session.
func (g *Globals) awaitToken(ctx context.Context, session uint64, w work) error {
	source := g.Credentials.github
	earlier := cmp.Or(source.Newest(), cmp.Or(g.LastTokens(session).Load()...))
	if earlier == "" {
		return source.Await(ctx)
	}
	brief, cancel := context.WithTimeout(ctx, briefPatience)
	defer cancel()
	err := source.Await(brief)
	source.Offer(earlier)
	if err != nil && w == newWork {
		err = source.Await(ctx) // it returns at once if the earlier token is still valid
	}
	if err != nil && exit.SignalOf(ctx) == nil {
		warnOfIssuer(fmt.Errorf("continuing with the previous token: %w", err))
	}
	return nil
}

func warnOfIssuer(err error) {
	fmt.Fprintf(stdio.Stderr, "dlm: warning: %s\n", human.Inert(err.Error()))
}

// githubToken is the client library's source of tokens. Like a token file, it answers at once. It waits
// only for the first token of a command that has not signed in.
func (k *Credentials) githubToken() (string, error) {
	if token := k.github.Newest(); token != "" {
		return token, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), issuerPatience)
	defer cancel()
	err := k.github.Await(ctx)
	return k.github.Newest(), err
}

// KeepTokenFile keeps a file with GitHub's newest token for a job, and names it in this process's
// environment, which the job inherits. It returns nil without an audience. Call it after Dial.
func (g *Globals) KeepTokenFile() (*githubtoken.File, error) {
	if !g.UsesAudience() {
		return nil, nil
	}
	file, err := g.Credentials.github.Keep(warnOfIssuer)
	if err != nil {
		return nil, err
	}
	g.settings.JobTokenFile = file.Path()
	g.setEnvironment()
	return file, nil
}
