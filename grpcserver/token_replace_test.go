package grpcserver

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dlm/client"
	"dlm/core"
	"dlm/wire"
)

// pipeNetwork leads every address to one server.
type pipeNetwork struct {
	client.Network
	s *running
}

func (n pipeNetwork) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	return n.s.dial(ctx, address)
}

// dialPipe returns a client of a server in virtual time.
func dialPipe(t *testing.T, s *running, address string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Dial(address, append(opts, client.WithNetwork(pipeNetwork{s: s}), client.WithClock(s.opts.Clock))...)
	check(t, err)
	return c
}

// as authenticates a client as one of the principals of withRights.
func as(who string) client.Option {
	return client.WithToken(func() (string, error) { return wire.TokenPrefix + who, nil })
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The procedure "Replace a token" of docs/security.md, while one job holds a lock and another waits.
func TestTokenReplacedUnderLoad(t *testing.T) {
	for _, address := range []string{"127.0.0.1:1", "dns:///127.0.0.1:1"} {
		inHTTPWorld(t, func(t *testing.T, s *running, u httpUser) {
			withRights(t, s, u, "ci acquire,append *\n")
			ctx, file := t.Context(), filepath.Join(t.TempDir(), "token")
			install := func(token string) {
				check(t, os.WriteFile(file, []byte(token+"\n"), 0o600))
				time.Sleep(5 * time.Second)
			}
			install(wire.TokenPrefix + "ci")
			root := dialPipe(t, s, address, as("root"))
			defer root.Close()
			var jobs []*client.Session
			for range 2 {
				c := dialPipe(t, s, address, client.WithTokenFile(file))
				defer c.Close()
				session, err := c.OpenSession(ctx, client.WithTTL(time.Hour)) // no keep-alive is due
				check(t, err)
				jobs = append(jobs, session)
			}
			held, err := jobs[0].Lock(ctx, "deploy")
			check(t, err)
			waited := make(chan error, 1)
			go func() {
				_, err := jobs[1].Lock(ctx, "deploy")
				waited <- err
			}()

			install(wire.TokenPrefix + "mistyped")
			_, err = held.Append(ctx, "log", []byte("a"))
			check(t, err)

			token, err := root.NewToken(ctx, "ci")
			check(t, err)
			install(token)
			check(t, root.WithdrawToken(ctx, core.TokenHash(wire.TokenPrefix + "ci")[:8], "replaced"))
			_, err = held.Append(ctx, "log", []byte("b"))
			check(t, errors.Join(err, held.Unlock(ctx), <-waited))
		})
	}
}
