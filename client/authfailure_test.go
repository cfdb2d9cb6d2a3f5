package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/client/engine"
)

// guarded is a cluster of which some servers refuse everybody for who he is.
type guarded struct {
	*fakeCluster
	refuse func(server int) bool
}

func (g *guarded) dial(ctx context.Context, d engine.Dial) (stream, error) {
	if g.refuse(d.Server) {
		return nil, status.Error(codes.Unauthenticated, "your certificate has ended")
	}
	return g.fakeCluster.dial(ctx, d)
}

// If every server rejects the client, calls fail at once. The client keeps its locks, and recovers
// as soon as a server accepts it.
func TestAuthFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeCluster(t)
		g := &guarded{f, func(int) bool { return false }}
		c := f.client(WithServers("second"), func(o *options) { o.transport = g })
		defer c.Close()
		s, err := c.OpenSession(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		l, err := s.Lock(t.Context(), "held")
		if err != nil {
			t.Fatal(err)
		}
		refusing := func(refuse func(int) bool) {
			g.refuse = refuse
			f.cut(true)
			synctest.Wait()
		}
		refusing(func(int) bool { return true })
		began := time.Now()
		if _, err := s.Lock(t.Context(), "another"); !errors.Is(err, ErrUnauthenticated) {
			t.Errorf("refused by all: %v", err)
		}
		if took := time.Since(began); took > 3*time.Second {
			t.Errorf("it took %v to find out", took)
		}
		if !l.Held() {
			t.Error("the lock was lost")
		}
		for _, open := range []int{0, 1} {
			refusing(func(server int) bool { return server != open })
			if _, err := s.Lock(t.Context(), string(rune('a'+open))); err != nil {
				t.Errorf("refused by one of two: %v", err)
			}
		}
		if !l.Held() {
			t.Error("the lock was lost later")
		}
	})
}

// An interrupted handshake, as when a server restarts, is not an authentication failure, so the
// client retries.
func TestIsAuthFailure(t *testing.T) {
	const handshake = `connection error: desc = "transport: authentication handshake failed: `
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{status.Error(codes.Unauthenticated, "the token was withdrawn"), true},
		{status.Error(codes.Unavailable, handshake+`EOF"`), false},
		{status.Error(codes.Unavailable, handshake+`read tcp 127.0.0.1:1->127.0.0.1:2: connection reset by peer"`), false},
		{status.Error(codes.Unavailable, handshake+`context deadline exceeded"`), false},
		{status.Error(codes.Unavailable, handshake+`tls: failed to verify certificate: x509: certificate signed by unknown authority"`), true},
		{status.Error(codes.Unavailable, handshake+errNotEncrypted.Error()+`"`), true},
		{status.Error(codes.Unavailable, "connection refused"), false},
	} {
		if got := isAuthFailure(c.err); got != c.want {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}
