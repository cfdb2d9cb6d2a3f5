package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/config"
	"dlm/cmd/internal/human"
	"dlm/internal/steady"
)

// Globals holds the global flags, and dials and calls the cluster that they name.
type Globals struct {
	Server      string
	Connect     time.Duration
	verbose     bool
	Quiet       bool
	Credentials Credentials
	// ConnectGiven is set if the user passed --connect-timeout. The timeout then also bounds
	// operations that otherwise wait out an outage until the lease expires: waits for a lock, and
	// requests under a hold.
	ConnectGiven bool
	// DiskShortage is set while the leader is known to reject our request for lack of disk space.
	DiskShortage atomic.Pointer[string]
	// EnclosingTokens returns the JWTs that keep the session of an enclosing `dlm lock` alive. It is set
	// to enclosing.AcceptedTokens, which cannot be called directly because of an import cycle.
	EnclosingTokens func(current string) []string

	sources  sources
	settings config.Settings
	signedIn atomic.Bool // see SignIn
}

// Add registers the global flags on the root command.
func (g *Globals) Add(root *cobra.Command) {
	g.Server = config.DefaultServer
	if server, set := os.LookupEnv("DLM_SERVER"); set {
		g.Server = server // if it is empty, the default could be another cluster
	}
	g.Connect = 5 * time.Second
	flags := root.PersistentFlags()
	g.sources = newSources(flags)
	flags.String("cluster", "", "`name` of a cluster in the configuration files (DLM_CLUSTER)")
	flags.StringVar(&g.Server, "server", g.Server,
		"server `address`, or a comma-separated list; https:// enables TLS (DLM_SERVER)")
	g.Credentials.add(flags)
	flags.Var(cmdline.ConnectTimeout(&g.Connect, &g.ConnectGiven), "connect-timeout",
		"how long to wait for a server to respond; 0 means no limit")
	flags.BoolVarP(&g.verbose, "verbose", "v", false, "log connections and keep-alives to standard error")
}

// Dial creates a client without waiting for a connection. With an audience, it waits for a token.
func (g *Globals) Dial() (*client.Client, error) {
	if err := g.SignIn(context.Background()); err != nil {
		return nil, err
	}
	return g.DialFor(sessionFromEnv())
}

func sessionFromEnv() uint64 {
	session, _ := cmdline.NumberFromEnv("DLM_SESSION") // a command that needs it reports an error
	return session
}

// DialFor creates a client for a command that works in a script's session. The client can fall back on
// the JWTs that this session used earlier.
func (g *Globals) DialFor(session uint64) (*client.Client, error) {
	if g.Credentials.err != nil {
		return nil, g.Credentials.err
	}
	if err := CheckServers(g.Server); err != nil {
		return nil, exit.Usagef("--server (or DLM_SERVER): %w", err)
	}
	level := slog.LevelError
	if g.verbose {
		level = slog.LevelDebug
	}
	opts, err := g.Credentials.Options()
	if err != nil {
		return nil, err
	}
	if err := g.signIn(context.Background(), session, existingWork); err != nil {
		return nil, err
	}
	c, err := client.Dial(g.Server, append(opts,
		client.WithLogger(slog.New(slog.NewTextHandler(stdio.Stderr, &slog.HandlerOptions{Level: level}))),
		// This is the default clock. Passing it makes LeaseEnd exact, which supervise relies on.
		client.WithClock(steady.Now),
		client.WithWaitGrace(0), // --wait and --connect-timeout set the limits
		client.WithFallbackTokens(g.fallbackTokens(session)...),
	)...)
	if errors.Is(err, client.ErrTokenFile) {
		return nil, exit.Usagef("--token-file (or DLM_TOKEN_FILE): %w", err)
	}
	if errors.Is(err, client.ErrInvalid) {
		return nil, exit.Usagef("--server (or DLM_SERVER): %w", err)
	}
	return c, err
}

// WithTimeout applies --connect-timeout to a call that a server answers immediately. A terminal shows
// a notice if the answer is late.
func (g *Globals) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	cancel := context.CancelFunc(nil)
	if g.Connect == 0 {
		ctx, cancel = context.WithCancel(ctx)
	} else {
		ctx, cancel = context.WithTimeout(ctx, g.Connect)
	}
	stop := g.showNoResponse(ctx)
	return ctx, func() { cancel(); stop() }
}

// WithExplicitTimeout applies --connect-timeout only if the user passed it. By default, the call waits
// out an outage.
func (g *Globals) WithExplicitTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if !g.ConnectGiven || g.Connect == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, g.Connect)
}

// WithClient runs f with a client, and a context that a termination signal cancels.
func (g *Globals) WithClient(f func(ctx context.Context, c *client.Client) error) error {
	c, err := g.Dial()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	ctx, stop := exit.UntilSignal()
	defer stop()
	return f(ctx, c)
}

// WithDetailTimeout bounds a read that only adds detail to a command's result. The caller may lack the
// permission or the quota for that read, so its failure must not fail the command.
func WithDetailTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, giveup.OnServer(2*time.Second))
}

// Call runs f like WithClient, but within --connect-timeout.
func (g *Globals) Call(f func(ctx context.Context, c *client.Client) error) error {
	return g.WithClient(func(ctx context.Context, c *client.Client) error {
		ctx, cancel := g.WithTimeout(ctx)
		defer cancel()
		return f(ctx, c)
	})
}

// showNoResponse shows on a terminal that no server has answered yet, until ctx ends.
func (g *Globals) showNoResponse(ctx context.Context) (stop func()) {
	line := &stdio.StatusLine{}
	if !line.OnTerminal() {
		return func() {}
	}
	done := make(chan struct{})
	began := time.Now()
	go func() {
		defer close(done)
		defer line.Clear()
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(stdio.ProgressDelay):
			}
			if g.DiskShortage.Load() != nil {
				line.Clear() // package acquiring already reports the full disk
			} else if ctx.Err() == nil {
				line.Set(fmt.Sprintf("dlm: no response from %s for %s", g.Server, human.Span(time.Since(began))))
			}
		}
	}()
	return func() { <-done }
}
