package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/internal/reach"
)

// adminKeepalive detects a dead connection during a backup, when the client sends nothing. Servers
// accept one ping every five seconds. Lock streams need no pings, because the engine notices a
// missing response.
var adminKeepalive = keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}

// grpcDialer opens each stream on its own gRPC connection. The engine redials when a stream stops
// responding, and a new stream on the same dead connection would hang until TCP timed out.
type grpcDialer struct {
	opts    []grpc.DialOption
	streams sync.WaitGroup
}

// dial connects. The connection ends with the context.
func (o *grpcDialer) dial(ctx context.Context, addr string) (stream, error) {
	cc, err := grpc.NewClient(addr, o.opts...)
	if err != nil {
		return nil, err
	}
	o.streams.Add(1)
	context.AfterFunc(ctx, func() {
		defer o.streams.Done()
		_ = cc.Close()
	})
	return dlmv1grpc.NewLocksClient(cc).Stream(ctx)
}

// Connecting for an administrative call starts over after roundTime, and each further round may take
// twice as long: a load balancer may have picked a frozen server, or the network may just be slow.
const (
	roundTime     = 2 * time.Second
	maxRoundPause = time.Second
)

// connect returns a connection for administrative calls, to the first listed server that completes a
// handshake. It tries until ctx ends. Each value of attempt starts at a different server.
func (n *network) connect(ctx context.Context, attempt int) (*grpc.ClientConn, error) {
	var last error
	for limit, pause := roundTime, adminRetryPause; ; pause = min(2*pause, maxRoundPause) {
		round, cancel := context.WithTimeout(ctx, limit)
		cc, err := reach.First(round, len(n.listed), func(ctx context.Context, i int) (*grpc.ClientConn, error) {
			return n.connectTo(ctx, n.listed[(attempt+i)%len(n.listed)], attempt)
		})
		if round.Err() != nil {
			limit *= 2
		}
		cancel()
		if err == nil {
			return cc, nil
		}
		if last == nil || ctx.Err() == nil { // an interrupted round's error is less informative
			last = err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-ctx.Done():
			return nil, last
		}
	}
}

func (n *network) connectTo(ctx context.Context, addr string, attempt int) (cc *grpc.ClientConn, err error) {
	if n.needsGRPC(addr) {
		cc, err = n.grpc.handshake(ctx, addr)
		err = n.withProxyHint(addr, err)
	} else {
		handshake := func(ctx context.Context, dial reach.Dialer) (*grpc.ClientConn, error) {
			dialer := func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }
			return n.grpc.handshake(ctx, passthrough(addr), grpc.WithContextDialer(dialer))
		}
		cc, err = reach.Try(ctx, n.routes, addr, attempt, handshake)
	}
	if err != nil {
		return nil, &ServerError{addr, err}
	}
	return cc, nil
}

// atServer adds the server's address to the error of an administrative call, if that server is
// unavailable or has rejected the credentials.
func (n *network) atServer(cc *grpc.ClientConn, err error) error {
	if !errors.As(err, new(unavailableStatus)) && !errors.Is(err, ErrUnauthenticated) {
		return err
	}
	for _, addr := range n.listed {
		if cc.Target() == addr || cc.Target() == passthrough(addr) {
			return &ServerError{addr, err}
		}
	}
	return err
}

// passthrough returns the target for an address that gRPC must not resolve.
func passthrough(addr string) string {
	return (&url.URL{Scheme: "passthrough", Path: "/" + addr}).String()
}

// handshake returns a connection on which a server has answered.
func (o *grpcDialer) handshake(ctx context.Context, target string, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	opts := slices.Concat([]grpc.DialOption{grpc.WithKeepaliveParams(adminKeepalive)}, o.opts, more)
	cc, err := grpc.NewClient(target, opts...)
	if err != nil {
		return nil, err
	}
	for state := cc.GetState(); state != connectivity.Ready && err == nil; state = cc.GetState() {
		cc.Connect()
		if state == connectivity.TransientFailure { // only a call reveals the cause
			if _, err = healthpb.NewHealthClient(cc).Check(ctx, nil); status.Code(err) != codes.Unavailable {
				return cc, nil
			}
		} else if !cc.WaitForStateChange(ctx, state) {
			err = errNoResponse
		}
	}
	if err != nil {
		_ = cc.Close()
		return nil, err
	}
	return cc, nil
}
