package grpcserver

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
)

// unusedRefusals signals each line of a client's log that says that no session uses its token.
type unusedRefusals chan struct{}

func (r unusedRefusals) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "joining again") && strings.Contains(string(line), "no open session uses it") {
		select {
		case r <- struct{}{}:
		default:
		}
	}
	return len(line), nil
}

func TestDivideOutlastsAnExpiredJWTWithoutASession(t *testing.T) {
	c := startOIDC(t)
	expired := c.token(map[string]any{"exp": time.Now().Add(-time.Hour).Unix()})
	var token atomic.Value
	token.Store(expired)
	refused := make(unusedRefusals)
	job, err := client.Dial(strings.Join(c.addresses, ","), client.WithTLSConfig(c.tlsAs("")),
		client.WithLogger(slog.New(slog.NewTextHandler(refused, nil))),
		client.WithToken(func() (string, error) { return token.Load().(string), nil }))
	c.check(err)
	defer job.Close()

	worked := errors.New("the work has started")
	ctx, leave := context.WithCancelCause(timeout(t))
	defer leave(nil)
	work := func(context.Context, int, *client.Lock) error {
		leave(worked)
		return nil
	}
	ended := make(chan error, 1)
	go func() { ended <- job.Divide(ctx, "job/fleet", 1, work) }()
	select {
	case <-refused:
	case err := <-ended:
		t.Fatalf("with an expired token, Divide returns %v", err)
	}
	token.Store(c.token(nil))
	if err := <-ended; !errors.Is(err, worked) {
		t.Fatalf("with a new token, Divide returns %v", err)
	}

	token.Store(c.token(map[string]any{"sub": "stranger"}))
	stranger, err := client.Dial(c.addresses[0], client.WithTLSConfig(c.tlsAs("")),
		client.WithToken(func() (string, error) { return token.Load().(string), nil }))
	c.check(err)
	defer stranger.Close()
	if err := stranger.Divide(timeout(t), "job/fleet", 1, work); !errors.Is(err, client.ErrUnauthenticated) {
		t.Fatalf("without permissions, Divide returns %v", err)
	}
}
