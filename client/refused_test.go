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

// A client that no server lets in is told at once, and goes on as soon as one does. What it holds it keeps meanwhile.
func TestRefused(t *testing.T) {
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

// A handshake that was cut off, as by a server that restarts, is no refusal: the client tries again.
func TestIsRefusal(t *testing.T) {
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
		if got := isRefusal(c.err); got != c.want {
			t.Errorf("%v: %v", c.err, got)
		}
	}
}
