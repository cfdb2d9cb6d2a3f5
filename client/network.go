package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

// Windows of gRPC's flow control, in bytes. They are fixed because gRPC finds a size by sending a ping with every message that comes
// after a pause.
const (
	streamWindow = 1 << 20
	connWindow   = 4 << 20
)

// maxMessageBytes is the largest message taken from a server. No present one sends more than 4 MiB, but early ones name all holds of a
// session in one answer.
const maxMessageBytes = 512 << 20

// network reaches the servers: their streams over bare connections where nothing else was asked for, everything else over gRPC.
type network struct {
	grpc []*grpc.ClientConn // for backups from each server; each connects when it is first used
	bare []*dialer          // of servers whose streams need no gRPC; nil for the others
	over overGRPC           // makes the streams of the others
}

// newNetwork takes HOST:PORT, and targets with a scheme, which are gRPC's to resolve. With options of the caller's all goes over gRPC:
// they may be about credentials, or the way there.
func newNetwork(addrs []string, opts []grpc.DialOption, secure encryption, via Network) (*network, error) {
	n := &network{}
	own := len(opts) > 0
	way := route{via: systemNetwork{net.DefaultResolver, &net.Dialer{}}, proxy: http.ProxyFromEnvironment, secure: secure}
	if via != nil {
		way.via, way.proxy = via, http.ProxyURL(nil)
		opts = append(dialOptionsFor(via), opts...)
	}
	creds := insecure.NewCredentials()
	if secure.settings != nil {
		creds = newForGRPC(secure)
	}
	if secure.token != nil {
		opts = append([]grpc.DialOption{grpc.WithPerRPCCredentials(tokenForGRPC{secure.token})}, opts...)
	}
	opts = append([]grpc.DialOption{
		grpc.WithTransportCredentials(creds),
		// The engine decides when to try again; gRPC's own pauses would only hold it up.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, Jitter: 0.5, MaxDelay: 500 * time.Millisecond},
			MinConnectTimeout: 5 * time.Second,
		}),
		grpc.WithIdleTimeout(0),
		grpc.WithStaticStreamWindowSize(streamWindow),
		grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessageBytes)),
	}, opts...)
	n.over.opts = opts
	opts = append([]grpc.DialOption{grpc.WithKeepaliveParams(pings)}, opts...)
	for _, addr := range addrs {
		scheme := hasScheme(addr)
		var cc *grpc.ClientConn
		var err error
		if !scheme {
			err = checkAddress(addr)
		}
		if err == nil {
			cc, err = grpc.NewClient(addr, opts...)
		}
		if err != nil {
			n.close()
			return nil, fmt.Errorf("client: server address %q: %w: %w", addr, ErrInvalid, err)
		}
		n.grpc = append(n.grpc, cc)
		var bare *dialer
		if !own && !scheme {
			bare = &dialer{addr: addr, route: way}
		}
		n.bare = append(n.bare, bare)
	}
	return n, nil
}

// systemNetwork is the default Network.
type systemNetwork struct {
	*net.Resolver
	*net.Dialer
}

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

// hasScheme tells gRPC's targets, such as unix:PATH, unix-abstract:NAME, dns:HOST:PORT and dns:///HOST:PORT. A host may be called dns.
func hasScheme(addr string) bool {
	scheme, rest, _ := strings.Cut(addr, ":")
	_, notPort := strconv.ParseUint(rest, 10, 16)
	return strings.Contains(addr, "://") || notPort != nil && resolver.Get(scheme) != nil
}

// checkAddress refuses an address without a port, for which gRPC would try 443.
func checkAddress(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err != nil || port == "" {
		return errors.New("it must be HOST:PORT, such as 127.0.0.1:50051")
	}
	return nil
}

// dial connects to a server that the application named, or to one that the cluster advertised,
// which is reached in the same way as the first.
func (n *network) dial(ctx context.Context, server int, address string) (stream, error) {
	var st stream
	var err error
	switch {
	case server >= len(n.bare):
		st, err = (&dialer{addr: address, route: n.bare[0].route}).dial(ctx)
	case n.bare[server] != nil:
		st, err = n.bare[server].dial(ctx)
	default:
		st, err = n.over.dial(ctx, address)
	}
	if err != nil {
		if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
			return nil, cause
		}
		return nil, err
	}
	return st, nil
}

func (n *network) close() {
	for _, cc := range n.grpc {
		_ = cc.Close()
	}
	n.over.streams.Wait()
}

// dialer makes bare connections to one server.
type dialer struct {
	route
	addr   string
	failed atomic.Uint64 // dials
}

// route is what the bare connections to all servers have in common.
type route struct {
	via    Network
	proxy  func(*http.Request) (*url.URL, error) // as of http.Transport
	secure encryption
}

// dial connects. The connection ends with the context.
func (d *dialer) dial(ctx context.Context) (stream, error) {
	raw, err := d.connect(ctx)
	if err != nil {
		d.failed.Add(1)
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	host, _, _ := net.SplitHostPort(d.addr) // it was checked
	secure, err := d.secure.encrypt(ctx, raw, host)
	if err != nil {
		d.failed.Add(1)
		return nil, err
	}
	conn, err := d.secure.token.begin(ctx, secure, d.secure.settings != nil, d.addr)
	if err != nil {
		return nil, err
	}
	return bareStream{conn}, nil
}

// connect takes the way through the proxy that is to be used, if there is one, and the straight one. Each may lead nowhere, and the
// context, which bounds an attempt, may end there: so after each failure the other comes first.
func (d *dialer) connect(ctx context.Context) (net.Conn, error) {
	proxy, err := d.proxy(&http.Request{URL: &url.URL{Scheme: "https", Host: d.addr}})
	if err != nil {
		return nil, err
	}
	if proxy == nil {
		return d.straight(ctx)
	}
	through := func(ctx context.Context) (net.Conn, error) { return dialThrough(ctx, proxy, d.addr) }
	ways := []func(context.Context) (net.Conn, error){through, d.straight}
	if d.failed.Load()%2 == 1 {
		slices.Reverse(ways)
	}
	raw, err := ways[0](ctx)
	if err == nil {
		return raw, nil
	}
	raw, other := ways[1](ctx)
	if other == nil {
		return raw, nil
	}
	return nil, fmt.Errorf("%w; %w", err, other)
}

// straight tries the addresses of a name in turn, after each failure from another one on.
func (d *dialer) straight(ctx context.Context) (net.Conn, error) {
	host, port, err := net.SplitHostPort(d.addr)
	if err != nil {
		return nil, err
	}
	hosts := []string{host}
	if host != "" { // else it is this machine
		if hosts, err = d.via.LookupHost(ctx, host); err != nil {
			return nil, err
		}
	}
	var refused error
	for i := range uint64(len(hosts)) {
		at := hosts[(d.failed.Load()+i)%uint64(len(hosts))]
		raw, err := d.via.DialContext(ctx, "tcp", net.JoinHostPort(at, port))
		if err == nil {
			return raw, nil
		}
		refused = cmp.Or(refused, err)
	}
	return nil, refused
}

// bareStream is a stream over a bare connection.
type bareStream struct{ *wire.Conn }

func (b bareStream) Send(f *dlmv1.ClientFrame) error { return b.Conn.Send(f) }

func (b bareStream) Recv() (*dlmv1.ServerFrame, error) {
	f := &dlmv1.ServerFrame{}
	switch err := b.Conn.Recv(f); {
	case errors.Is(err, wire.ErrMalformed), errors.Is(err, wire.ErrTooLarge):
		return nil, fmt.Errorf("this is not a lock server, or a proxy in between only speaks HTTP/2 (then use dns:///HOST:PORT): %w", err)
	case errors.Is(err, io.EOF):
		return nil, errors.New("the server closed the connection")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return nil, errors.New("the connection ended in the middle of a message")
	case err != nil:
		return nil, err
	}
	return f, nil
}
