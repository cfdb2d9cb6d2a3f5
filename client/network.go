package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/internal/reach"
	"dlm/wire"
)

// gRPC's flow-control windows, in bytes. They are fixed because dynamic sizing sends a ping with
// every message that follows a pause.
const (
	streamWindow = 1 << 20
	connWindow   = 4 << 20
)

// maxMessageBytes limits a message from a server. Current servers send at most 4 MiB, but early
// releases list all holds of a session in one response.
const maxMessageBytes = 512 << 20

// lookupGrace is how long a dial waits for a lookup if the name's earlier addresses are known.
const lookupGrace = 50 * time.Millisecond

// network connects to the servers: streams use the raw TCP transport unless the application has
// asked for gRPC, and administrative calls always use gRPC.
type network struct {
	routes     reach.Routes
	secure     security
	listed     []string
	customOpts bool // the application has given dial options
	grpc       grpcDialer
	rotation   atomic.Int32 // varies which of a name's addresses is dialed first
}

// newNetwork accepts HOST:PORT addresses, and targets with a scheme, which gRPC resolves. Any dial
// option makes all connections use gRPC, because it may set credentials or a route.
func newNetwork(addrs []string, opts []grpc.DialOption, secure security, via Network) (*network, error) {
	n := &network{routes: reach.System(), secure: secure, listed: addrs, customOpts: len(opts) > 0}
	if via != nil {
		n.routes = reach.Routes{Network: via}
		opts = append(dialOptionsFor(via), opts...)
	}
	creds := insecure.NewCredentials()
	if secure.tlsConfig != nil {
		creds = newReloadingCredentials(secure)
	}
	if secure.token != nil {
		opts = append([]grpc.DialOption{grpc.WithPerRPCCredentials(tokenCredentials{secure.token})}, opts...)
	}
	n.grpc.opts = append([]grpc.DialOption{
		grpc.WithTransportCredentials(creds),
		// The engine schedules retries, so gRPC's own backoff would only delay them.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, Jitter: 0.5, MaxDelay: 500 * time.Millisecond,
			},
			MinConnectTimeout: 5 * time.Second,
		}),
		grpc.WithIdleTimeout(0),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
	}, opts...)
	for _, addr := range addrs {
		if err := n.check(addr); err != nil {
			return nil, fmt.Errorf("client: server address %q: %w: %w", addr, ErrInvalid, err)
		}
	}
	return n, nil
}

// needsGRPC reports whether gRPC resolves and dials the address.
func (n *network) needsGRPC(addr string) bool { return n.customOpts || hasScheme(addr) }

// dialOptionsFor makes gRPC hand names to a Network unresolved. A custom dialer is not enough:
// gRPC's "dns" resolver would still ask the operating system.
func dialOptionsFor(via Network) []grpc.DialOption {
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return via.DialContext(ctx, "tcp", address)
	}
	return []grpc.DialOption{grpc.WithContextDialer(dial), grpc.WithResolvers(noDNS{resolver.Get("passthrough")})}
}

// noDNS registers another resolver under the scheme "dns".
type noDNS struct{ resolver.Builder }

func (noDNS) Scheme() string { return "dns" }

// hasScheme reports whether addr is a gRPC target, such as unix:PATH, unix-abstract:NAME,
// dns:HOST:PORT or dns:///HOST:PORT. dns:PORT is not one: it names a host called dns.
func hasScheme(addr string) bool {
	scheme, rest, _ := strings.Cut(addr, ":")
	_, notPort := strconv.ParseUint(rest, 10, 16)
	return strings.Contains(addr, "://") || notPort != nil && resolver.Get(scheme) != nil
}

// check rejects an address that gRPC rejects, or that has no port, for which gRPC would try 443.
func (n *network) check(addr string) error {
	if _, port, err := net.SplitHostPort(addr); !hasScheme(addr) && (err != nil || port == "") {
		return errors.New("it must be HOST:PORT, such as 127.0.0.1:50051")
	}
	if !n.needsGRPC(addr) {
		return nil
	}
	cc, err := grpc.NewClient(addr, n.grpc.opts...)
	if err != nil {
		return err
	}
	return cc.Close()
}

// resolves reports whether the client resolves addr and passes its addresses to the engine. gRPC and
// proxies resolve names themselves.
func (n *network) resolves(addr string) bool {
	proxy, err := n.routes.ProxyFor(addr)
	return reach.HasName(addr) && !n.needsGRPC(addr) && proxy == nil && err == nil
}

// dial connects. The connection ends with the context.
func (n *network) dial(ctx context.Context, d engine.Dial) (stream, error) {
	if n.needsGRPC(d.Address) {
		st, err := n.grpc.dial(ctx, d.Address)
		return st, n.withProxyHint(d.Address, err)
	}
	var raw net.Conn
	var err error
	if d.Endpoint != "" {
		raw, err = n.routes.DialContext(ctx, "tcp", d.Endpoint)
	} else {
		raw, err = n.routes.Dial(ctx, d.Address, int(uint16(n.rotation.Add(1)-1)))
	}
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	if reached, ok := ctx.Value(reachedKey{}).(func()); ok && n.secure.tlsConfig != nil {
		reached()
	}
	host, _, _ := net.SplitHostPort(d.Address)
	secure, err := n.secure.encrypt(ctx, raw, host)
	if err != nil {
		return nil, err
	}
	token, err := n.secure.token.tokenFor(ctx, d.Address, n.secure.tlsConfig != nil)
	if err != nil {
		return nil, err
	}
	conn, err := wire.Opening{Token: token, Probe: d.Probe, Resume: d.Resume}.Begin(secure, maxMessageBytes)
	return rawStream{conn}, err
}

func (n *network) close() { n.grpc.streams.Wait() }

// rawStream is a stream over the raw TCP transport.
type rawStream struct{ *wire.Conn }

func (b rawStream) Send(f *dlmv1.ClientFrame) error { return b.Conn.Send(f) }

func (b rawStream) Recv() (*dlmv1.ServerFrame, error) {
	f := dlmv1.NewServerFrame()
	switch err := b.Conn.Recv(f); {
	case errors.Is(err, wire.ErrMalformed), errors.Is(err, wire.ErrTooLarge):
		return nil, fmt.Errorf("%w: %w", errNotLockServer, err)
	case errors.Is(err, io.EOF):
		return nil, errServerClosed
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("the connection ended in the middle of a message")
	case err != nil:
		return nil, err
	}
	return f, nil
}
