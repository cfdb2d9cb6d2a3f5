package client

import (
	"context"
	"fmt"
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

// pings find a connection dead while a backup is on its way, on which the client has nothing to say. A server takes one every five
// seconds. Streams need none: the engine notices when an answer is missing.
var pings = keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}

// overGRPC makes streams over gRPC, each on a connection of its own. The engine asks for another one when the last fell silent: over
// the same connection it would be as silent, for as long as the system believes in it.
type overGRPC struct {
	opts    []grpc.DialOption
	streams sync.WaitGroup
}

// dial connects. The connection ends with the context.
func (o *overGRPC) dial(ctx context.Context, addr string) (stream, error) {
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

// Administrative calls start over after roundTime, and allow twice as long each time: a load
// balancer may have picked a frozen server, or the network may just be slow.
const (
	roundTime     = 2 * time.Second
	maxRoundPause = time.Second
)

// connect returns a connection for administrative calls, to the first listed server that completes
// a handshake. It tries until ctx ends. Callers that were turned away raise turn to start elsewhere.
func (n *network) connect(ctx context.Context, turn int) (*grpc.ClientConn, error) {
	var last error
	for limit, pause := roundTime, changeEvery; ; pause = min(2*pause, maxRoundPause) {
		round, cancel := context.WithTimeout(ctx, limit)
		cc, err := reach.First(round, len(n.listed), func(ctx context.Context, i int) (*grpc.ClientConn, error) {
			return n.connectTo(ctx, n.listed[(turn+i)%len(n.listed)], turn)
		})
		if round.Err() != nil {
			limit *= 2
		}
		if cancel(); err == nil {
			return cc, nil
		}
		if last == nil || ctx.Err() == nil { // a round that was cut short says less
			last = err
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2)):
		case <-ctx.Done():
			return nil, last
		}
	}
}

func (n *network) connectTo(ctx context.Context, addr string, turn int) (cc *grpc.ClientConn, err error) {
	if n.needsGRPC(addr) {
		cc, err = n.over.handshake(ctx, addr)
		err = n.blameProxy(addr, err)
	} else {
		target := (&url.URL{Scheme: "passthrough", Path: "/" + addr}).String()
		cc, err = reach.Try(ctx, n.routes, addr, turn, func(ctx context.Context, dial reach.Dialer) (*grpc.ClientConn, error) {
			return n.over.handshake(ctx, target, grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }))
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	return cc, nil
}

// handshake returns a connection on which a server has answered.
func (o *overGRPC) handshake(ctx context.Context, target string, more ...grpc.DialOption) (*grpc.ClientConn, error) {
	cc, err := grpc.NewClient(target, slices.Concat([]grpc.DialOption{grpc.WithKeepaliveParams(pings)}, o.opts, more)...)
	if err != nil {
		return nil, err
	}
	for state := cc.GetState(); state != connectivity.Ready && err == nil; state = cc.GetState() {
		if cc.Connect(); state == connectivity.TransientFailure { // only a call reveals the cause
			if _, err = healthpb.NewHealthClient(cc).Check(ctx, nil); status.Code(err) != codes.Unavailable {
				return cc, nil
			}
		} else if !cc.WaitForStateChange(ctx, state) {
			err = errSilent
		}
	}
	if err != nil {
		_ = cc.Close()
		return nil, err
	}
	return cc, nil
}
